package project

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// unsupportedFeature describes a configuration key that Holdfast does not implement.
type unsupportedFeature struct {
	// nameField is the field that holds a binding's name, in any table below the key. It is empty if
	// the key defines no bindings.
	nameField string
	advice    string
}

// namesAreKeys is the nameField of a table whose keys are the names of bindings.
const namesAreKeys = "*"

// unsupportedFeatures returns the unsupported features by configuration key.
func unsupportedFeatures() map[string]unsupportedFeature {
	return map[string]unsupportedFeature{
		"ai":                        {"binding", "call a model with fetch"},
		"ai_search":                 {"binding", "call a search service with fetch"},
		"ai_search_namespaces":      {"binding", "call a search service with fetch"},
		"analytics_engine_datasets": {"binding", "aggregate in a durable object, or write logs"},
		"browser":                   {"binding", "call a browser service with fetch"},
		"containers":                {"", "run the containers separately and call them with fetch"},
		"data_blobs":                {namesAreKeys, "import the file: a rule of type Data makes it an ArrayBuffer"},
		"dispatch_namespaces":       {"binding", "deploy each script as its own project"},
		"hyperdrive":                {"binding", "put an HTTP service in front of the database and call it with fetch"},
		"images":                    {"binding", "call an image service with fetch"},
		"media":                     {"binding", "call a media service with fetch"},
		"mtls_certificates":         {"binding", "call the service through a proxy that holds the certificate"},
		"pipelines":                 {"binding", "write logs, or call a service with fetch"},
		"queues":                    {"binding", "use a durable object with an alarm"},
		"r2_buckets":                {"binding", "call an object store with fetch"},
		"ratelimits":                {"name", "count requests in a durable object"},
		"secrets_store_secrets":     {"binding", "use 'holdfast secret put'"},
		"send_email":                {"name", "call a mail service with fetch"},
		"site":                      {"", "use assets.directory"},
		"streaming_tail_consumers":  {"", "use 'holdfast tail'"},
		"tail_consumers":            {"", "use 'holdfast tail'"},
		"text_blobs":                {namesAreKeys, "import the file: a rule of type Text makes it a string"},
		"unsafe":                    {"name", "remove it: it is specific to Cloudflare"},
		"vectorize":                 {"binding", "call a vector database with fetch"},
		"version_metadata":          {"binding", "put the version in vars"},
		"vpc_services":              {"binding", "call the service with fetch, and add its address to --js-fetch-allow"},
		"wasm_modules":              {namesAreKeys, "use a JavaScript version of the WebAssembly module"},
		"worker_loaders":            {"binding", "deploy the code as a script instead of loading it at run time"},
		"workflows":                 {"binding", "use a durable object with an alarm"},
	}
}

// bindingNames returns the names of the bindings that the value of the feature's key defines.
func (f unsupportedFeature) bindingNames(value any) []string {
	if table, ok := value.(map[string]any); ok && f.nameField == namesAreKeys {
		return slices.Sorted(maps.Keys(table))
	}
	return fieldValues(value, f.nameField)
}

// fieldValues returns the strings that a field has in any table below value.
func fieldValues(value any, field string) (found []string) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			found = append(found, fieldValues(element, field)...)
		}
	case map[string]any:
		if text, ok := v[field].(string); ok {
			return []string{text}
		}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			found = append(found, fieldValues(v[key], field)...)
		}
	}
	return found
}

// unavailableSource defines the JavaScript function unavailable(name, reason).
//
//go:embed unavailable.js
var unavailableSource string

// placeholdersModule is the generated module that adds the unsupported bindings to env. Generating
// it keeps these bindings out of the bundle format.
const placeholdersModule = "holdfast:unsupported-bindings"

// addPlaceholders adds placeholdersModule to the bundle, and returns the statement with which the
// main module must begin. It returns "" if the project has no unsupported bindings.
func (p *Project) addPlaceholders(b *bundle.Bundle) (statement string) {
	if len(p.report.bindings) == 0 {
		return ""
	}
	var source strings.Builder
	source.WriteString(`import { env } from "cloudflare:workers";` + "\n" + unavailableSource)
	for _, name := range slices.Sorted(maps.Keys(p.report.bindings)) {
		fmt.Fprintf(&source, "env[%q] ??= unavailable(%q, %q);\n", name, "env."+name, p.report.bindings[name])
	}
	b.Modules = append(b.Modules, bundle.Module{Name: placeholdersModule, Kind: bundle.ModuleJS, Body: []byte(source.String())})
	return fmt.Sprintf("import %q;", placeholdersModule)
}
