package project

import (
	"embed"
	"fmt"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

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
