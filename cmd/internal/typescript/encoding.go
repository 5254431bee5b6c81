package typescript

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
)

// A use is a way in which encoding/json handles a value. It decides which of the type's methods apply.
type use uint8

const (
	encoded     use = iota
	encodedCopy     // not addressable, like a map's value, so methods with a pointer receiver do not apply
	decoded
)

// inside returns the use of the elements or fields of a value of that kind.
func (u use) inside(kind reflect.Kind) use {
	switch {
	case u == encodedCopy && (kind == reflect.Pointer || kind == reflect.Slice):
		return encoded
	case u == encoded && kind == reflect.Map:
		return encodedCopy
	}
	return u
}

// custom returns the TypeScript type of a type that encodes or decodes itself, and "" for any other.
func (u use) custom(t reflect.Type) string {
	asJSON, asText := reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()
	if u == decoded {
		asJSON, asText = reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler]()
	}
	receiver := t
	if u != encodedCopy {
		receiver = reflect.PointerTo(t)
	}
	switch {
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface:
		return ""
	case t == reflect.TypeFor[time.Time]():
		return "string"
	case receiver.Implements(asJSON):
		return "unknown"
	case receiver.Implements(asText):
		return "string"
	}
	return ""
}

// allowsKey reports whether a map can have keys of type t.
func (u use) allowsKey(t reflect.Type) bool {
	switch {
	case t.Kind() == reflect.String || isInteger(t):
		return true
	case u == decoded:
		return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	}
	return t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// differs reports whether the JSON of t depends on whether it has the use a or b.
func differs(t reflect.Type, a, b use) bool {
	type visit struct {
		t    reflect.Type
		a, b use
	}
	seen := make(map[visit]bool)
	var walk func(t reflect.Type, a, b use) bool
	walk = func(t reflect.Type, a, b use) bool {
		if seen[visit{t, a, b}] {
			return false
		}
		seen[visit{t, a, b}] = true
		if inA, inB := a.custom(t), b.custom(t); inA != "" || inB != "" {
			return inA != inB
		}
		switch kind := t.Kind(); kind {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			return walk(t.Elem(), a.inside(kind), b.inside(kind))
		case reflect.Struct:
			return slices.ContainsFunc(fieldsOf(t), func(f field) bool { return walk(f.t, f.use(a), f.use(b)) })
		default:
			return false
		}
	}
	return walk(t, a, b)
}

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

// scalar returns the TypeScript type of a boolean, number or string, and "" for any other type.
func scalar(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		return "boolean"
	case isInteger(t), kind == reflect.Float32, kind == reflect.Float64, t == reflect.TypeFor[json.Number]():
		return "number"
	case kind == reflect.String:
		return "string"
	}
	return ""
}

// isBase64 reports whether t is a slice that is encoded as a string.
func isBase64(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && encoded.custom(t.Elem()) == ""
}

// A field is a member of the JSON object for a struct.
type field struct {
	name     string
	t        reflect.Type
	options  []string // of the tag
	tagged   bool     // the name is from the tag
	depth    int      // the number of embedded structs on the way to the field
	indirect bool     // one of those is a pointer, so the field may be absent
}

func (f field) has(option string) bool { return slices.Contains(f.options, option) }

// use returns the use of the field, given that of its struct.
func (f field) use(u use) use {
	if f.indirect {
		return u.inside(reflect.Pointer)
	}
	return u
}

// omitted reports whether the field's options leave out some of its values, and whether nil is one of them.
func (f field) omitted() (some, ifNil bool) {
	kind := f.t.Kind()
	empty := f.has("omitempty") && kind != reflect.Struct && (kind != reflect.Array || f.t.Len() == 0)
	decides := reflect.PointerTo(f.t).Implements(reflect.TypeFor[interface{ IsZero() bool }]())
	return empty || f.has("omitzero"), empty || f.has("omitzero") && !decides
}

// quoted reports whether the option "string" applies to the field.
func (f field) quoted(u use) bool {
	t := f.t
	if t.Kind() == reflect.Pointer && t.Name() == "" {
		t, u = t.Elem(), u.inside(reflect.Pointer)
	}
	return f.has("string") && scalar(t) != "" && u.custom(t) == ""
}

// fieldsOf returns the members of a struct's JSON object, by the rules in the documentation of json.Marshal.
func fieldsOf(t reflect.Type) []field {
	all := candidates([]reflect.Type{t}, false)
	var visible []field
	for i, f := range all {
		hidden := false
		for j, other := range all {
			wins := other.depth < f.depth || other.depth == f.depth && (other.tagged || !f.tagged)
			hidden = hidden || i != j && other.name == f.name && wins
		}
		if !hidden {
			visible = append(visible, f)
		}
	}
	return visible
}

// candidates returns the fields of the last struct of path and of those that it embeds, including hidden ones.
func candidates(path []reflect.Type, indirect bool) (all []field) {
	for f := range path[len(path)-1].Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if strings.ContainsFunc(name, invalidInTag) {
			name = ""
		}
		target := f.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		embedded := f.Anonymous && target.Kind() == reflect.Struct
		switch {
		case tag == "-" || !f.IsExported() && !embedded:
		case name != "" || !embedded:
			all = append(all, field{cmp.Or(name, f.Name), f.Type, strings.Split(options, ","), name != "", len(path) - 1, indirect})
		case !slices.Contains(path, target):
			all = append(all, candidates(append(slices.Clip(path), target), indirect || target != f.Type)...)
		}
	}
	return all
}

func invalidInTag(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
}
