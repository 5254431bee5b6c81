package project

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"os"
	"path"
	"path/filepath"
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
			return "", fmt.Errorf("%s: WebAssembly is not supported", file)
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
	project *Project

	mu    sync.Mutex // esbuild resolves imports concurrently
	built *BuildResult
}

func (i *importResolver) plugin() api.Plugin {
	return api.Plugin{Name: "holdfast", Setup: func(build api.PluginBuild) {
		build.OnResolve(api.OnResolveOptions{Filter: `^cloudflare:`}, i.resolveCloudflare)
		build.OnResolve(api.OnResolveOptions{Filter: "^" + nodeGlobals + "$"}, resolveGlobals)
		builtins := api.OnResolveOptions{Filter: `^node:|^[a-z_]+(/promises)?$`}
		build.OnResolve(builtins, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			return i.resolveNode(build, args), nil
		})
		files := api.OnResolveOptions{Filter: `\.[A-Za-z0-9]+(\?module|\?raw)?$`}
		build.OnResolve(files, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			return i.resolveFile(build, args)
		})
		build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: unsupportedNamespace}, loadUnsupported)
		build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: builtinNamespace}, loadBuiltin)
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

// resolveNode resolves Node.js built-in modules. If the import has no "node:" prefix and an npm
// package of the same name is installed, that package is used instead.
func (i *importResolver) resolveNode(build api.PluginBuild, args api.OnResolveArgs) api.OnResolveResult {
	name := strings.TrimPrefix(args.Path, "node:")
	if !slices.Contains(nodeModules(), name) || (name == args.Path && i.installed(args.ResolveDir, name)) {
		return api.OnResolveResult{}
	}
	if hasPolyfill(name) {
		return i.resolvePolyfill(build, args, name)
	}
	if _, ok := nodeSource(name); ok {
		return api.OnResolveResult{Path: "node:" + name, Namespace: builtinNamespace}
	}
	return i.resolveUnsupported(args)
}

func (i *importResolver) installed(from, name string) bool {
	for dir := from; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "node_modules", name)); err == nil {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
}

func (i *importResolver) resolveUnsupported(args api.OnResolveArgs) api.OnResolveResult {
	importer, err := filepath.Rel(i.project.dir, args.Importer)
	if err != nil {
		importer = args.Importer
	}
	warning := fmt.Sprintf("%s imports %s, which Holdfast does not support: its first use will throw", filepath.ToSlash(importer), args.Path)
	i.mu.Lock()
	defer i.mu.Unlock()
	if !slices.Contains(i.built.Warnings, warning) {
		i.built.Warnings = append(i.built.Warnings, warning)
	}
	return api.OnResolveResult{Path: args.Path, Namespace: unsupportedNamespace}
}

// loadUnsupported returns a module that throws on any property access. It is CommonJS, so that
// esbuild does not check the imported names. The Proxy that throws is the prototype of the exports
// object, because esbuild copies that object but keeps its prototype.
func loadUnsupported(args api.OnLoadArgs) (api.OnLoadResult, error) {
	source := fmt.Sprintf(`const name = %q;
module.exports = Object.create(new Proxy({}, { get(_, key) {
	if (typeof key === "symbol" || key === "__esModule" || key === "then") return undefined;
	throw new Error(name + " is not available in Holdfast, and this code uses its " + key + ": see docs/reference/compatibility.md");
} }));`, args.Path)
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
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
		if kind, err = i.project.moduleKind(strings.TrimPrefix(path.Clean(name), "../")); err != nil || kind == "" {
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

func nodeModules() []string {
	return []string{
		"assert", "assert/strict", "async_hooks", "buffer", "child_process", "cluster", "console", "constants", "crypto", "dgram",
		"diagnostics_channel", "dns", "dns/promises", "domain", "events", "fs", "fs/promises", "http", "http2", "https", "inspector",
		"module", "net", "os", "path", "path/posix", "path/win32", "perf_hooks", "process", "punycode", "querystring", "readline",
		"readline/promises", "repl", "sqlite", "stream", "stream/promises", "stream/web", "string_decoder", "sys", "test", "timers",
		"timers/promises", "tls", "trace_events", "tty", "url", "util", "util/types", "v8", "vm", "wasi", "worker_threads", "zlib",
	}
}

// nodeFiles holds the Node.js modules that Holdfast implements itself.
//
//go:embed node
var nodeFiles embed.FS

const (
	// builtinNamespace is the esbuild namespace of the modules in nodeFiles.
	builtinNamespace = "node"
	// nodeGlobals is the injected module that defines the globals of nodejs_compat.
	nodeGlobals = "holdfast:globals"
	// bufferPlaceholder replaces the global Buffer if its npm package is not installed. Whether the
	// sources use the global is known only after tree shaking; see metafile.checkBuffer.
	bufferPlaceholder = "buffer-placeholder"
)

// nodeSource returns the source of a module in nodeFiles. The name has no "node:" prefix.
func nodeSource(name string) (string, bool) {
	source, err := nodeFiles.ReadFile("node/" + name + ".js")
	return string(source), err == nil
}

func resolveGlobals(api.OnResolveArgs) (api.OnResolveResult, error) {
	return api.OnResolveResult{Path: "node:globals", Namespace: builtinNamespace, SideEffects: api.SideEffectsFalse}, nil
}

func loadBuiltin(args api.OnLoadArgs) (api.OnLoadResult, error) {
	source, _ := nodeSource(strings.TrimPrefix(args.Path, "node:")) // only existing modules are resolved
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
}

// hasPolyfill reports whether a Node.js module is provided by the npm package of the same name.
func hasPolyfill(name string) bool { return name == "buffer" || name == "events" }

// resolvePolyfill resolves a Node.js module to its npm package. The search starts in the project's
// directory, not the importer's, so that all importers share one copy.
func (i *importResolver) resolvePolyfill(build api.PluginBuild, args api.OnResolveArgs, name string) api.OnResolveResult {
	// The trailing slash selects the package instead of the built-in module.
	found := build.Resolve(name+"/", api.ResolveOptions{ResolveDir: i.project.dir, Kind: args.Kind})
	switch {
	case len(found.Errors) == 0:
		return api.OnResolveResult{Path: found.Path, SideEffects: api.SideEffectsFalse}
	case args.Namespace == builtinNamespace:
		return api.OnResolveResult{Path: bufferPlaceholder, Namespace: unsupportedNamespace, SideEffects: api.SideEffectsFalse}
	default:
		return api.OnResolveResult{Errors: []api.Message{polyfillNotInstalled("The module "+args.Path, name)}}
	}
}

func polyfillNotInstalled(feature, name string) api.Message {
	return api.Message{Text: fmt.Sprintf(`%s needs a polyfill that is not installed: run "npm install %s" in the project`, feature, name)}
}
