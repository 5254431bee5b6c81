package project

import (
	"bytes"
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// A Node.js module is a file in nodeFiles, a polyfill from the project's npm packages, or a file in
// nodeFiles that extends a polyfill. All are CommonJS, so that require and import both work.

// nodeFiles holds the Node.js modules that Holdfast implements or extends.
//
//go:embed node
var nodeFiles embed.FS

// Prefixes of the import paths that connect these modules.
const (
	ownPrefix      = "holdfast:own/"      // a file in nodeFiles
	polyfillPrefix = "holdfast:polyfill/" // a module's polyfill as CommonJS, or a placeholder if it is not installed
	packagePrefix  = "holdfast:package/"  // the file of the polyfill's package
)

// builtinsModule is the generated module that implements process.getBuiltinModule.
const builtinsModule = "holdfast:builtins"

// generatedNamespace is the esbuild namespace of the paths with ownPrefix and polyfillPrefix.
const generatedNamespace = "node"

func nodeModules() []string {
	return []string{
		"assert", "assert/strict", "async_hooks", "buffer", "child_process", "cluster", "console", "constants", "crypto", "dgram",
		"diagnostics_channel", "dns", "dns/promises", "domain", "events", "fs", "fs/promises", "http", "http2", "https", "inspector",
		"module", "net", "os", "path", "path/posix", "path/win32", "perf_hooks", "process", "punycode", "querystring", "readline",
		"readline/promises", "repl", "sqlite", "stream", "stream/consumers", "stream/promises", "stream/web", "string_decoder", "sys",
		"test", "timers", "timers/promises", "tls", "trace_events", "tty", "url", "util", "util/types", "v8", "vm", "wasi",
		"worker_threads", "zlib",
	}
}

// polyfills returns the import paths of a module's polyfills, in order of preference. A trailing
// slash selects a package instead of the built-in module of the same name.
//
// Most projects have unenv, because Wrangler depends on it. Many of its other modules, such as
// assert, stream and timers/promises, silently give wrong results, and must not be listed here.
func polyfills(name string) []string {
	unenv := "unenv/node/" + name
	earlierUnenv := "unenv/runtime/node/" + name + "/index" // the layout of the release that Wrangler 3.96 installs
	switch name {
	case "buffer", "events":
		return []string{unenv, name + "/", earlierUnenv}
	case "module", "os", "path", "path/posix", "punycode", "querystring", "tty", "url", "util":
		return []string{unenv, earlierUnenv}
	case "stream":
		return []string{"readable-stream"}
	case "string_decoder":
		return []string{"string_decoder/"}
	}
	return nil
}

// installAdvice tells the user how to install a module's polyfill. It returns "" if there is none.
func installAdvice(name string) string {
	paths := polyfills(name)
	if len(paths) == 0 {
		return ""
	}
	pkg, _, _ := strings.Cut(paths[0], "/")
	if pkg == "unenv" {
		pkg = unenvPackage
	}
	return "run 'npm install " + pkg + "' in the project"
}

// unenvPackage names the tested release of unenv. Its latest stable release has a different layout.
const unenvPackage = "unenv@2.0.0-rc.24"

func (i *importResolver) setupNode(build api.PluginBuild) {
	filter := api.OnResolveOptions{Filter: `^node:|^[a-z0-9_]+(/[a-z0-9]*)?$|^holdfast:([a-z]+/|builtins$)`}
	build.OnResolve(filter, func(args api.OnResolveArgs) (api.OnResolveResult, error) { return i.resolveNode(build, args), nil })
	build.OnLoad(api.OnLoadOptions{Filter: `.*`, Namespace: generatedNamespace}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
		source, err := i.nodeSource(build, args.Path)
		return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, err
	})
}

// resolveNode resolves Node.js modules and the paths that connect them. Without nodejs_compat, an
// installed package takes precedence over the module if the import has no "node:" prefix.
func (i *importResolver) resolveNode(build api.PluginBuild, args api.OnResolveArgs) api.OnResolveResult {
	if strings.HasPrefix(args.Path, ownPrefix) || args.Path == builtinsModule {
		return api.OnResolveResult{Path: args.Path, Namespace: generatedNamespace}
	}
	if name, ok := strings.CutPrefix(args.Path, polyfillPrefix); ok {
		return i.resolvePolyfill(build, args, name)
	}
	if name, ok := strings.CutPrefix(args.Path, packagePrefix); ok {
		return api.OnResolveResult{Path: i.findPolyfill(build, name)}
	}
	name := strings.TrimPrefix(args.Path, "node:")
	if name == "process/" {
		// This is how readable-stream asks for the package. Its nextTick has one queue for the whole
		// VM, and would run the callbacks of one object in the turn of another.
		name = "process"
	}
	if !slices.Contains(nodeModules(), name) ||
		name == args.Path && !slices.Contains(i.project.flags, "nodejs_compat") && installed(args.ResolveDir, name) {
		return api.OnResolveResult{}
	}
	if _, err := nodeFiles.ReadFile("node/" + name + ".js"); err == nil {
		return api.OnResolveResult{Path: ownPrefix + name, Namespace: generatedNamespace}
	}
	if polyfills(name) != nil {
		return i.resolvePolyfill(build, args, name)
	}
	return i.resolveUnsupported(args)
}

// installed reports whether the package of an import path is visible from a directory.
func installed(from, importPath string) bool {
	name, _, _ := strings.Cut(importPath, "/")
	for dir := from; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "node_modules", name)); err == nil {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
}

func (i *importResolver) resolvePolyfill(build api.PluginBuild, args api.OnResolveArgs, name string) api.OnResolveResult {
	if i.findPolyfill(build, name) != "" {
		return api.OnResolveResult{Path: polyfillPrefix + name, Namespace: generatedNamespace}
	}
	if args.Namespace == generatedNamespace {
		args.Importer = "the project"
	}
	return i.placeholder(args, "node:"+name, "needs a polyfill, or its first use will throw: "+installAdvice(name))
}

// findPolyfill returns the file of a module's polyfill, or "" if none is installed. The search does
// not depend on the importer, so that all importers share one copy.
func (i *importResolver) findPolyfill(build api.PluginBuild, name string) string {
	resolve := func(path, dir string) string {
		// PluginData keeps the project's rules from turning the file into a text module. The CommonJS
		// files of the earlier unenv have the wrong default exports, so this resolves an import.
		return build.Resolve(path, api.ResolveOptions{ResolveDir: dir, Kind: api.ResolveJSImportStatement, PluginData: i}).Path
	}
	dirs := []string{i.project.dir}
	if wrangler := resolve("wrangler/package.json", i.project.dir); wrangler != "" {
		dirs = append(dirs, filepath.Dir(wrangler)) // pnpm hides a package's dependencies from the project
	}
	for _, path := range polyfills(name) {
		for _, dir := range dirs {
			if file := resolve(path, dir); file != "" {
				return file
			}
		}
	}
	return ""
}

// nodeSource returns the source of a module in generatedNamespace.
func (i *importResolver) nodeSource(build api.PluginBuild, path string) (string, error) {
	if path == builtinsModule {
		return builtinsSource(i.builtins), nil
	}
	if name, ok := strings.CutPrefix(path, polyfillPrefix); ok {
		return fmt.Sprintf("const polyfill = require(%q);\nmodule.exports = polyfill.default ?? polyfill;", packagePrefix+name), nil
	}
	source, err := nodeFiles.ReadFile("node/" + strings.TrimPrefix(path, ownPrefix) + ".js")
	if path != ownPrefix+"globals" {
		return string(source), err
	}
	// Without its polyfill, Buffer stays undefined, so that libraries can detect its absence.
	if i.findPolyfill(build, "buffer") != "" {
		return fmt.Sprintf("%simport %q;", source, ownPrefix+"global_buffer"), err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.noBuffer = true
	return string(source), err
}

// requestedBuiltins returns the Node.js modules that bundled code seems to load with
// process.getBuiltinModule, or with a copy of that function. It omits process, which is always there.
func requestedBuiltins(code []byte) []string {
	calls := []string{`("node:`, `getBuiltinModule("`, `getBuiltinModule?.("`}
	return slices.DeleteFunc(nodeModules(), func(name string) bool {
		return name == "process" || !slices.ContainsFunc(calls, func(call string) bool {
			return bytes.Contains(code, []byte(call+name+`")`))
		})
	})
}

// builtinsSource returns the source of builtinsModule. Only the given modules are bundled, so that other
// projects do not pay for all of them.
func builtinsSource(bundled []string) string {
	var source strings.Builder
	source.WriteString(unavailableSource + `module.exports = (id) => { const name = id.replace(/^node:/, ""); switch (name) {`)
	for _, name := range nodeModules() {
		if name == "process" || slices.Contains(bundled, name) {
			fmt.Fprintf(&source, "case %q: return require(%q);\n", name, "node:"+name)
		}
	}
	fmt.Fprintf(&source, `} if (%q.split(" ").includes(name)) return unavailable("node:" + name, %q); };`, strings.Join(nodeModules(), " "),
		"only a module whose name is written out in the call is bundled")
	return source.String()
}

// checkGlobalBuffer adds a warning if the bundled code seems to need the global Buffer, and lacks it.
func (i *importResolver) checkGlobalBuffer() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.noBuffer && slices.ContainsFunc(i.built.Bundle.Modules, func(m bundle.Module) bool {
		return m.Name == mainModule && regexp.MustCompile(`[^\w.]Buffer\.(from|alloc|concat)\(`).Match(m.Body)
	}) {
		i.built.Warnings = append(i.built.Warnings, "the global Buffer needs a polyfill: "+installAdvice("buffer"))
	}
}
