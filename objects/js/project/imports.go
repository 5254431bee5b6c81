package project

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/evanw/esbuild/pkg/api"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// moduleRule assigns a module type to the files that match its globs.
type moduleRule struct {
	Type        string   `json:"type"`
	Globs       []string `json:"globs"`
	Fallthrough bool     `json:"fallthrough"`
}

// defaultRules returns the rules that apply after the project's own.
func defaultRules() []moduleRule {
	return []moduleRule{
		{Type: "Text", Globs: []string{"**/*.txt", "**/*.html", "**/*.sql"}},
		{Type: "Data", Globs: []string{"**/*.bin"}},
		{Type: "CompiledWasm", Globs: []string{"**/*.wasm", "**/*.wasm?module"}},
	}
}

var errWebAssembly = errors.New("WebAssembly is not supported")

// moduleKind returns the kind of module for a file, or "" for source code that esbuild bundles.
func (p *Project) moduleKind(file string) (bundle.ModuleKind, error) {
	for _, r := range append(slices.Clone(p.settings.Rules), defaultRules()...) {
		if !slices.ContainsFunc(r.Globs, func(glob string) bool { return doublestar.MatchUnvalidated(glob, file) }) {
			continue
		}
		switch r.Type {
		case "Text":
			return bundle.ModuleText, nil
		case "Data":
			return bundle.ModuleData, nil
		case "ESModule", "CommonJS":
			return "", nil
		case "CompiledWasm":
			return "", errWebAssembly
		default:
			return "", fmt.Errorf("%s: rules: unknown type %q", file, r.Type)
		}
	}
	return "", nil
}

// unsupportedNamespace is the esbuild namespace of Cloudflare and Node.js modules that Holdfast
// lacks. Importing such a module succeeds, because libraries often import modules that they never
// call. Using the module throws an error.
const unsupportedNamespace = "missing"

// importResolver is the esbuild plugin for built-in modules and for text and data files.
type importResolver struct {
	project  *Project
	builtins []string // the modules that process.getBuiltinModule can return

	mu       sync.Mutex // esbuild resolves imports concurrently
	built    *BuildResult
	noBuffer bool // the global Buffer is undefined, because its polyfill is not installed
}

func (i *importResolver) plugin() api.Plugin {
	return api.Plugin{Name: "holdfast", Setup: func(build api.PluginBuild) {
		build.OnResolve(api.OnResolveOptions{Filter: `^cloudflare:`}, i.resolveCloudflare)
		i.setupNode(build)
		files := api.OnResolveOptions{Filter: `\.[A-Za-z0-9]+(\?module|\?raw)?$`}
		build.OnResolve(files, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			return i.resolveFile(build, args)
		})
		build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: unsupportedNamespace}, loadUnsupported)
	}}
}

// resolveCloudflare leaves cloudflare:workers to the runtime. Other cloudflare: modules are
// unsupported.
func (i *importResolver) resolveCloudflare(args api.OnResolveArgs) (api.OnResolveResult, error) {
	if args.Path == "cloudflare:workers" {
		return api.OnResolveResult{Path: args.Path, External: true}, nil
	}
	return i.resolveUnsupported(args), nil
}

// placeholder replaces an import with a module that throws when it is used, and adds a warning.
func (i *importResolver) placeholder(args api.OnResolveArgs, name, problem string) api.OnResolveResult {
	importer, err := filepath.Rel(i.project.dir, args.Importer)
	if err != nil {
		importer = args.Importer
	}
	warning := fmt.Sprintf("%s imports %s, which %s", filepath.ToSlash(importer), name, problem)
	i.mu.Lock()
	defer i.mu.Unlock()
	if !slices.Contains(i.built.Warnings, warning) {
		i.built.Warnings = append(i.built.Warnings, warning)
		if isWebAssembly(name) {
			i.built.Unsupported = append(i.built.Unsupported, warning)
		}
	}
	return api.OnResolveResult{Path: name, Namespace: unsupportedNamespace}
}

func (i *importResolver) resolveUnsupported(args api.OnResolveArgs) api.OnResolveResult {
	return i.placeholder(args, args.Path, "Holdfast does not support: its first use will throw")
}

// loadUnsupported returns a placeholder for a module. It is CommonJS, so that esbuild does not check
// the imported names.
func loadUnsupported(args api.OnLoadArgs) (api.OnLoadResult, error) {
	reason := "the module is not supported"
	if advice := installAdvice(strings.TrimPrefix(args.Path, "node:")); advice != "" {
		reason = advice
	}
	source := unavailableSource + fmt.Sprintf("module.exports = unavailable(%q, %q);", args.Path, reason)
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
}

func isWebAssembly(specifier string) bool {
	return path.Ext(strings.TrimSuffix(specifier, "?module")) == ".wasm"
}

// importsBuiltin reports whether a module appears to import something that only importResolver can
// provide.
func importsBuiltin(m bundle.Module) bool {
	if m.Kind != bundle.ModuleJS {
		return false
	}
	imports := regexp.MustCompile(`(?:from|import) ?\(?["']([^"'\s]+)["']`).FindAllSubmatch(m.Body, -1)
	return slices.ContainsFunc(imports, func(match [][]byte) bool {
		name := string(match[1])
		return slices.Contains(nodeModules(), strings.TrimPrefix(name, "node:")) || isWebAssembly(name) ||
			strings.HasPrefix(name, "cloudflare:") && name != "cloudflare:workers"
	})
}

// usesNodeGlobal reports whether a module appears to use a global of the flag nodejs_compat.
func usesNodeGlobal(m bundle.Module) bool {
	return m.Kind == bundle.ModuleJS && regexp.MustCompile(`\b(process|Buffer|global)\??\.\w`).Match(m.Body)
}

// resolveFile adds an imported text or data file to the bundle as a separate module.
func (i *importResolver) resolveFile(build api.PluginBuild, args api.OnResolveArgs) (api.OnResolveResult, error) {
	if args.PluginData == i || args.Kind == api.ResolveEntryPoint {
		return api.OnResolveResult{}, nil
	}
	name, raw := strings.CutSuffix(args.Path, "?raw") // Vite's syntax for importing a file as text
	kind := bundle.ModuleText
	if !raw {
		var err error
		kind, err = i.project.moduleKind(strings.TrimPrefix(path.Clean(name), "../"))
		if errors.Is(err, errWebAssembly) {
			return i.resolveUnsupported(args), nil
		}
		if err != nil || kind == "" {
			return api.OnResolveResult{}, err
		}
	}
	found := build.Resolve(name, api.ResolveOptions{
		ResolveDir: args.ResolveDir, Importer: args.Importer, Kind: args.Kind, PluginData: i,
	})
	if len(found.Errors) > 0 {
		return api.OnResolveResult{Errors: found.Errors}, nil
	}
	body, err := os.ReadFile(found.Path)
	if err != nil {
		return api.OnResolveResult{}, err
	}
	sum := sha256.Sum256(body)
	name = "./" + hex.EncodeToString(sum[:8]) + "-" + filepath.Base(found.Path)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.built.Files = append(i.built.Files, found.Path)
	modules := &i.built.Bundle.Modules
	if !slices.ContainsFunc(*modules, func(m bundle.Module) bool { return m.Name == name }) {
		*modules = append(*modules, bundle.Module{Name: name, Kind: kind, Body: body})
	}
	return api.OnResolveResult{Path: name, External: true}, nil
}
