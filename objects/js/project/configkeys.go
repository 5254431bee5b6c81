package project

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// ignoredKeys returns the keys that have no effect on a self-hosted node. They produce a warning.
func ignoredKeys() []string {
	return []string{
		"account_id", "cache", "compliance_region", "dependencies_instrumentation", "dev", "first_party_worker", "keep_vars",
		"logpush", "observability", "placement", "preview_urls", "secrets", "send_metrics", "upload_source_maps", "workers_dev",
	}
}

// silentKeys returns the keys that editors and build tools add. They are ignored without a warning.
func silentKeys() []string {
	return []string{"$schema", "configPath", "definedEnvironments", "python_modules", "topLevelName", "userConfigPath"}
}

// unsupportedKeys maps each key that needs an unsupported feature to advice for the user.
func unsupportedKeys() map[string]string {
	const store = "use a durable object and its storage: see docs/guides/javascript.md"
	return map[string]string{
		"ai":                        "call a model with fetch",
		"analytics_engine_datasets": "aggregate in a durable object, or write logs",
		"browser":                   "call a browser service with fetch",
		"containers":                "run the containers separately and call them with fetch",
		"d1_databases":              store,
		"dispatch_namespaces":       "deploy each script as its own project",
		"hyperdrive":                "put an HTTP service in front of the database and call it with fetch",
		"images":                    "call an image service with fetch",
		"kv_namespaces":             store,
		"mtls_certificates":         "call the service through a proxy that holds the certificate",
		"pipelines":                 "write logs, or call a service with fetch",
		"queues":                    store,
		"r2_buckets":                "call an object store with fetch",
		"secrets_store_secrets":     "use 'holdfast secret put'",
		"send_email":                "call a mail service with fetch",
		"services":                  "bind a class of the other script, or call it with fetch",
		"site":                      "use assets.directory",
		"tail_consumers":            "use 'holdfast tail'",
		"text_blobs":                "import the file: a rule of type Text makes it a string",
		"data_blobs":                "import the file: a rule of type Data makes it an ArrayBuffer",
		"triggers":                  "use a durable object alarm that reschedules itself",
		"unsafe":                    "remove it: it is specific to Cloudflare",
		"vectorize":                 "call a vector database with fetch",
		"vpc_services":              "call the service with fetch, and add its address to --js-fetch-allow",
		"wasm_modules":              "use a JavaScript version of the WebAssembly module",
		"worker_loaders":            "deploy the code as a script instead of loading it at run time",
		"workflows":                 "use a durable object with an alarm: see docs/guides/javascript.md",
	}
}

// nonInheritedKeys are the keys that an environment does not inherit from the top level.
func nonInheritedKeys() []string { return []string{"define", "durable_objects", "vars"} }

// checkKeys returns an error for each unknown or unsupported key, and a warning for each ignored
// key.
func (d *configFile) checkKeys() (warnings []string, err error) {
	var errs []error
	for _, section := range d.sections() {
		known := fieldsOf(reflect.TypeFor[settings]())
		for _, key := range slices.Sorted(maps.Keys(section.keys)) {
			path := joinKey(section.path, key)
			switch advice := unsupportedKeys()[key]; {
			case key == "env" && section.path == "":
			case known[key] != nil:
				errs = append(errs, d.checkNested(path, section.keys[key], known[key]))
			case slices.Contains(silentKeys(), key):
			case slices.Contains(ignoredKeys(), key):
				warnings = append(warnings, d.errorAt(path, "has no effect here").Error())
			case advice != "" && !isEmpty(section.keys[key]):
				errs = append(errs, d.errorAt(path, "not supported by Holdfast; %s", advice))
			case isEmpty(section.keys[key]) && suggestKey(key, known) == "": // build tools write empty values for unused keys
			default:
				errs = append(errs, d.errorAt(path, "unknown key%s", suggestKey(key, known)))
			}
		}
	}
	return warnings, errors.Join(errs...)
}

// configSection is a table that can hold any setting: the top level or an environment.
type configSection struct {
	path string
	keys map[string]any
}

func (d *configFile) sections() []configSection {
	sections := []configSection{{"", d.root}}
	environments, _ := d.root["env"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(environments)) {
		if keys, ok := environments[name].(map[string]any); ok {
			sections = append(sections, configSection{joinKey("env", name), keys})
		}
	}
	return sections
}

// checkNested reports unknown keys in tables that are decoded into structs.
func (d *configFile) checkNested(path string, value any, typ reflect.Type) error {
	if reflect.PointerTo(typ).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil // the type accepts several representations
	}
	switch v := value.(type) {
	case []any:
		if typ.Kind() != reflect.Slice {
			return nil // type errors are reported when the settings are decoded
		}
		var errs []error
		for i, element := range v {
			errs = append(errs, d.checkNested(joinKey(path, strconv.Itoa(i)), element, typ.Elem()))
		}
		return errors.Join(errs...)
	case map[string]any:
		if typ.Kind() != reflect.Struct {
			return nil
		}
		var errs []error
		known := fieldsOf(typ)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if known[key] == nil {
				errs = append(errs, d.errorAt(joinKey(path, key), "unknown key%s", suggestKey(key, known)))
				continue
			}
			errs = append(errs, d.checkNested(joinKey(path, key), v[key], known[key]))
		}
		return errors.Join(errs...)
	}
	return nil
}

// fieldsOf maps the JSON names of a struct's fields to their types.
func fieldsOf(typ reflect.Type) map[string]reflect.Type {
	fields := make(map[string]reflect.Type, typ.NumField())
	for field := range typ.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		fields[name] = field.Type
	}
	return fields
}

// isEmpty reports whether value is null, an empty list, or a table of empty values.
func isEmpty(value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case []any:
		return len(v) == 0
	case map[string]any:
		for _, below := range v {
			if !isEmpty(below) {
				return false
			}
		}
		return true
	}
	return false
}

// suggestKey returns a hint that names the known key with the longest common prefix, or "".
func suggestKey(key string, known map[string]reflect.Type) string {
	shared := func(name string) int {
		n := 0
		for n < min(len(name), len(key)) && name[n] == key[n] {
			n++
		}
		return n
	}
	best := slices.MaxFunc(slices.Sorted(maps.Keys(known)), func(a, b string) int { return cmp.Compare(shared(a), shared(b)) })
	if shared(best) < 3 {
		return ""
	}
	return "; did you mean " + best + "?"
}
