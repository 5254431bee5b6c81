package project

import (
	"cmp"
	"encoding/json"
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
		"logpush", "observability", "placement", "preview_urls", "secrets", "send_metrics", "upload_source_maps",
	}
}

// obsoleteKeys returns the keys that only earlier versions of Wrangler read. They produce a warning.
func obsoleteKeys() []string {
	return []string{
		"assets.experimental_serve_directly", "assets.serve_directly", "build.upload", "legacy_env", "miniflare", "node_compat", "type",
		"usage_model", "webpack_config", "zone_id",
	}
}

// silentKeys returns the keys that editors and build tools add. They are ignored without a warning.
func silentKeys() []string {
	return []string{"$schema", "configPath", "definedEnvironments", "python_modules", "topLevelName", "userConfigPath"}
}

// nonInheritedKeys are the keys that an environment does not inherit from the top level.
func nonInheritedKeys() []string {
	keys := []string{
		"containers", "d1_databases", "define", "durable_objects", "kv_namespaces", "services", "streaming_tail_consumers",
		"tail_consumers", "vars",
	}
	for key, feature := range unsupportedFeatures() {
		if feature.nameField != "" && feature.nameField != namesAreKeys {
			keys = append(keys, key)
		}
	}
	return keys
}

// keyReport describes the keys of a configuration that Holdfast does not apply.
type keyReport struct {
	harmless    []string          // messages about keys whose absence does not affect the program
	unsupported []string          // messages about unknown keys and unsupported features
	bindings    map[string]string // the names of unsupported bindings, with the reason for each
}

// checkKeys reports on the keys that are in effect in an environment.
func (d *configFile) checkKeys(environment string, keys map[string]any) keyReport {
	r := keyReport{bindings: make(map[string]string)}
	known := fieldsOf(reflect.TypeFor[settings]())
	own, _ := d.environments()[environment].(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		c := keyChecker{file: d, report: &r}
		if _, ok := own[key]; ok {
			c.section = joinKey("env", environment)
		}
		switch feature, listed := unsupportedFeatures()[key]; {
		case known[key] != nil:
			c.checkNested(key, keys[key], known[key])
		case slices.Contains(silentKeys(), key):
		case slices.Contains(ignoredKeys(), key):
			r.harmless = append(r.harmless, c.message(key, "has no effect here"))
		case isEmpty(keys[key]) && (listed || suggestKey(key, known) == ""): // build tools write empty values for unused keys
		case listed:
			c.reportFeature(key, keys[key], feature)
		default:
			c.reportUnknown("", key, known)
		}
	}
	return r
}

// keyChecker adds the keys of one section of a file to a report. Key paths are relative to the
// section.
type keyChecker struct {
	file    *configFile
	section string // empty for the top level
	report  *keyReport
}

func (c keyChecker) message(path, text string) string {
	return c.file.errorAt(joinKey(c.section, path), "%s", text).Error()
}

func (c keyChecker) reportFeature(key string, value any, feature unsupportedFeature) {
	parts := []string{"not supported by Holdfast"}
	for _, name := range feature.bindingNames(value) {
		c.report.bindings[name] = key + " is not supported; " + feature.advice
		parts = append(parts, "using env."+name+" will throw")
	}
	c.report.unsupported = append(c.report.unsupported, c.message(key, strings.Join(parts, ", ")+"; "+feature.advice))
}

func (c keyChecker) reportUnknown(parent, key string, known map[string]reflect.Type) {
	if path := joinKey(parent, key); slices.Contains(obsoleteKeys(), path) {
		c.report.harmless = append(c.report.harmless, c.message(path, "is obsolete and has no effect"))
	} else {
		c.report.unsupported = append(c.report.unsupported, c.message(path, "unknown key"+suggestKey(key, known)))
	}
}

// checkNested reports unknown keys in tables that are decoded into structs. Type errors are reported
// when the settings are decoded.
func (c keyChecker) checkNested(path string, value any, typ reflect.Type) {
	if typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	if reflect.PointerTo(typ).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return // the type accepts several representations
	}
	if list, ok := value.([]any); ok && typ.Kind() == reflect.Slice {
		for i, element := range list {
			c.checkNested(joinKey(path, strconv.Itoa(i)), element, typ.Elem())
		}
	}
	if table, ok := value.(map[string]any); ok && typ.Kind() == reflect.Struct {
		known := fieldsOf(typ)
		for _, key := range slices.Sorted(maps.Keys(table)) {
			if known[key] == nil {
				c.reportUnknown(path, key, known)
			} else {
				c.checkNested(joinKey(path, key), table[key], known[key])
			}
		}
	}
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
