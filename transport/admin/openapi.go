package admin

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

const jsonType = "application/json"

// jsonObject is a part of an OpenAPI document.
type jsonObject = map[string]any

// OpenAPI returns the OpenAPI 3.1 document of the operations, for encoding as JSON. It omits
// operations whose pattern has no method.
func OpenAPI(operations map[string]Operation) map[string]any {
	types := schemas{}
	wildcard := regexp.MustCompile(`\{(\w+)\}`)
	paths := make(map[string]jsonObject)
	for pattern, operation := range operations {
		method, route, ok := strings.Cut(pattern, " ")
		if !ok {
			continue
		}
		route = strings.NewReplacer("...}", "}", "{$}", "").Replace(route)
		parameters := []jsonObject{}
		for _, match := range wildcard.FindAllStringSubmatch(route, -1) {
			parameters = append(parameters, jsonObject{"name": match[1], "in": "path", "required": true, "schema": typed("string")})
		}
		for _, p := range operation.Query {
			parameters = append(parameters, jsonObject{
				"name": p.Name, "in": "query", "description": p.Description, "required": p.Required, "schema": typed("string"),
			})
		}
		if paths[route] == nil {
			paths[route] = jsonObject{}
		}
		paths[route][strings.ToLower(method)] = operation.describe(operationID(method, route), parameters, types)
	}
	return jsonObject{
		"openapi": "3.1.0",
		"info":    jsonObject{"title": "Holdfast admin API", "version": path.Base(Prefix)},
		"servers": []jsonObject{{"url": Prefix}},
		"paths":   paths,
		"components": jsonObject{
			"schemas":         types,
			"securitySchemes": jsonObject{"token": jsonObject{"type": "http", "scheme": "bearer"}},
		},
	}
}

// operationID returns the name from which generators of clients derive a method, such as
// getProjectsByProjectSecrets for GET /projects/{project}/secrets.
func operationID(method, route string) string {
	words := regexp.MustCompile(`[[:alnum:]]+`).FindAllString(strings.ReplaceAll(route, "{", "by-"), -1)
	for i, word := range words {
		words[i] = strings.ToUpper(word[:1]) + word[1:]
	}
	return strings.ToLower(method) + strings.Join(words, "")
}

func (o *Operation) describe(id string, parameters []jsonObject, types schemas) jsonObject {
	success := jsonObject{}
	if o.Response != nil {
		success["schema"] = types.of(reflect.TypeOf(o.Response))
	}
	failure := jsonObject{"schema": types.of(reflect.TypeFor[problem.Response]())}
	description := jsonObject{
		"operationId": id,
		"summary":     o.Summary,
		"security":    []jsonObject{{"token": strings.Split(o.Role.String(), ",")}},
		"parameters":  parameters,
		"responses": jsonObject{
			"200":     jsonObject{"description": "Success", "content": jsonObject{cmp.Or(o.Produces, jsonType): success}},
			"default": jsonObject{"description": "Failure", "content": jsonObject{jsonType: failure}},
		},
	}
	if o.Consumes != "" {
		description["requestBody"] = jsonObject{"required": true, "content": jsonObject{o.Consumes: jsonObject{}}}
	}
	return description
}

// schemas holds the JSON schemas of named struct types, keyed by package and type name.
type schemas map[string]jsonObject

func typed(names ...string) jsonObject {
	if len(names) == 1 {
		return jsonObject{"type": names[0]}
	}
	return jsonObject{"type": names}
}

// of returns the schema of what package json writes for a type.
func (s schemas) of(t reflect.Type) jsonObject {
	switch {
	case t.Kind() == reflect.Pointer:
		return jsonObject{"anyOf": []jsonObject{s.of(t.Elem()), typed("null")}}
	case t == reflect.TypeFor[time.Time]():
		return jsonObject{"type": "string", "format": "date-time"}
	case t.Implements(reflect.TypeFor[json.Marshaler]()):
		return jsonObject{}
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()), t.Kind() == reflect.String:
		return typed("string")
	case t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr:
		return typed("integer")
	}
	switch t.Kind() {
	case reflect.Bool:
		return typed("boolean")
	case reflect.Float32, reflect.Float64:
		return typed("number")
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			return jsonObject{"type": []string{"string", "null"}, "contentEncoding": "base64"}
		}
		return jsonObject{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case reflect.Map:
		return jsonObject{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		return s.reference(t)
	default:
		return jsonObject{}
	}
}

func (s schemas) reference(t reflect.Type) jsonObject {
	if t.Name() == "" || strings.Contains(t.Name(), "[") { // the name of a generic type is not a valid key
		return s.structure(t)
	}
	name := path.Base(t.PkgPath()) + "." + t.Name()
	if _, known := s[name]; !known {
		s[name] = nil // ends the recursion for a type that contains itself
		s[name] = s.structure(t)
	}
	return jsonObject{"$ref": "#/components/schemas/" + name}
}

func (s schemas) structure(t reflect.Type) jsonObject {
	properties, required := jsonObject{}, make(map[string]bool)
	s.addFields(t, properties, required)
	maps.DeleteFunc(required, func(_ string, always bool) bool { return !always })
	return jsonObject{"type": "object", "properties": properties, "required": append([]string{}, slices.Sorted(maps.Keys(required))...)}
}

// addFields adds the fields of a struct, and then those of its embedded structs that they do not hide.
func (s schemas) addFields(t reflect.Type, properties jsonObject, required map[string]bool) {
	var embedded []reflect.Type
	for field := range t.Fields() {
		name, rest, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && name == "" && field.Type.Kind() == reflect.Struct {
			embedded = append(embedded, field.Type)
			continue
		}
		if field.Anonymous && name == "" && field.Type.Kind() == reflect.Pointer {
			s.addFields(field.Type.Elem(), properties, make(map[string]bool)) // a nil pointer omits its fields
			continue
		}
		name = cmp.Or(name, field.Name)
		if !field.IsExported() || name == "-" || properties[name] != nil {
			continue
		}
		options := strings.Split(rest, ",")
		if properties[name] = s.of(field.Type); slices.Contains(options, "string") {
			properties[name] = typed("string")
		}
		required[name] = !slices.Contains(options, "omitempty") && !slices.Contains(options, "omitzero")
	}
	for _, inner := range embedded {
		s.addFields(inner, properties, required)
	}
}
