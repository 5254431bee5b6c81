package project

import (
	"crypto/sha256"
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

// rule says which files an import makes a string, bytes or a module of.
type rule struct {
	Type        string   `json:"type"`
	Globs       []string `json:"globs"`
	Fallthrough bool     `json:"fallthrough"`
}

// defaultRules come after the project's own.
func defaultRules() []rule {
	return []rule{
		{Type: "Text", Globs: []string{"**/*.txt", "**/*.html", "**/*.sql"}},
		{Type: "Data", Globs: []string{"**/*.bin"}},
		{Type: "CompiledWasm", Globs: []string{"**/*.wasm", "**/*.wasm?module"}},
	}
}

// kindOf returns what an import of a file gets. "" is a source, which esbuild takes.
func (p *Project) kindOf(file string) (bundle.ModuleKind, error) {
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
			return "", fmt.Errorf("%s: the engine has no WebAssembly", file)
		default:
			return "", fmt.Errorf("%s: rules: unknown type %q", file, r.Type)
		}
	}
	return "", nil
}

// missing are modules of the original that a node does not have. Their import succeeds,
// since many libraries import what they use only elsewhere; the first use throws.
const missing = "missing"

// imports decides about what the sources import besides other sources.
type imports struct {
	project *Project

	mu    sync.Mutex // esbuild resolves several imports at a time
	built *Built
	hooks bool // one is of node:async_hooks
}

func (i *imports) plugin() api.Plugin {
	return api.Plugin{Name: "holdfast", Setup: func(build api.PluginBuild) {
		build.OnResolve(api.OnResolveOptions{Filter: `^cloudflare:`}, i.platform)
		build.OnResolve(api.OnResolveOptions{Filter: "^" + nodeGlobals + "$"}, resolveGlobals)
		builtins := api.OnResolveOptions{Filter: `^node:|^[a-z_]+(/promises)?$`}
		build.OnResolve(builtins, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			return i.node(build, args), nil
		})
		files := api.OnResolveOptions{Filter: `\.[A-Za-z0-9]+(\?module|\?raw)?$`}
		build.OnResolve(files, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			return i.file(build, args)
		})
		build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: missing}, loadMissing)
		build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: provided}, loadProvided)
	}}
}

// platform leaves to the runtime what it has, and replaces the rest.
func (i *imports) platform(args api.OnResolveArgs) (api.OnResolveResult, error) {
	if args.Path == "cloudflare:workers" {
		return api.OnResolveResult{Path: args.Path, External: true}, nil
	}
	return i.missing(args), nil
}

// node replaces what only Node.js has. A package of the same name comes first.
func (i *imports) node(build api.PluginBuild, args api.OnResolveArgs) api.OnResolveResult {
	name := strings.TrimPrefix(args.Path, "node:")
	if !slices.Contains(nodeModules(), name) || (name == args.Path && i.installed(args.ResolveDir, name)) {
		return api.OnResolveResult{}
	}
	if hasPolyfill(name) {
		return i.resolvePolyfill(build, args, name)
	}
	if _, ok := nodeSource(name); ok {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.hooks = i.hooks || name == "async_hooks"
		return api.OnResolveResult{Path: "node:" + name, Namespace: provided}
	}
	return i.missing(args)
}

func (i *imports) installed(from, name string) bool {
	for dir := from; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "node_modules", name)); err == nil {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
}

func (i *imports) missing(args api.OnResolveArgs) api.OnResolveResult {
	importer, err := filepath.Rel(i.project.dir, args.Importer)
	if err != nil {
		importer = args.Importer
	}
	note := fmt.Sprintf("%s imports %s, which Holdfast does not have: its first use will throw", filepath.ToSlash(importer), args.Path)
	i.mu.Lock()
	defer i.mu.Unlock()
	if !slices.Contains(i.built.Notes, note) {
		i.built.Notes = append(i.built.Notes, note)
	}
	return api.OnResolveResult{Path: args.Path, Namespace: missing}
}

// loadMissing returns a module of which every property throws. It is CommonJS, whose
// names esbuild does not check; they are looked up in a prototype, which esbuild's
// copies of the module share.
func loadMissing(args api.OnLoadArgs) (api.OnLoadResult, error) {
	source := fmt.Sprintf(`const name = %q;
module.exports = Object.create(new Proxy({}, { get(_, key) {
	if (typeof key === "symbol" || key === "__esModule" || key === "then") return undefined;
	throw new Error(name + " is not available in Holdfast, and this code uses its " + key + ": see docs/javascript.md");
} }));`, args.Path)
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
}

// file makes a module of its own of what is no source.
func (i *imports) file(build api.PluginBuild, args api.OnResolveArgs) (api.OnResolveResult, error) {
	if args.PluginData == i || args.Kind == api.ResolveEntryPoint {
		return api.OnResolveResult{}, nil
	}
	name, raw := strings.CutSuffix(args.Path, "?raw") // by which Vite means the text of a file
	kind := bundle.ModuleText
	if !raw {
		var err error
		if kind, err = i.project.kindOf(strings.TrimPrefix(path.Clean(name), "../")); err != nil || kind == "" {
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

// nodeModules are those that Node.js has without a package.
func nodeModules() []string {
	return []string{
		"assert", "assert/strict", "async_hooks", "buffer", "child_process", "cluster", "console", "constants", "crypto", "dgram",
		"diagnostics_channel", "dns", "dns/promises", "domain", "events", "fs", "fs/promises", "http", "http2", "https", "inspector",
		"module", "net", "os", "path", "path/posix", "path/win32", "perf_hooks", "process", "punycode", "querystring", "readline",
		"readline/promises", "repl", "sqlite", "stream", "stream/promises", "stream/web", "string_decoder", "sys", "test", "timers",
		"timers/promises", "tls", "trace_events", "tty", "url", "util", "util/types", "v8", "vm", "wasi", "worker_threads", "zlib",
	}
}
