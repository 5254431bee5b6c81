package engine

import (
	"math"
	"strconv"
	"strings"

	lib "modernc.org/libquickjs"
)

// QuickJS's JSON functions are slow, and scripts call them often. This package replaces them with
// versions that access QuickJS memory directly. If the input is invalid or could run user code,
// those versions fall back to QuickJS before causing any side effect.

// installJSON replaces JSON.stringify and JSON.parse.
func (vm *VM) installJSON() error {
	global := vm.Global()
	defer global.Free()
	object := vm.peek(global, "JSON")
	defer object.Free()
	stringify, parse := vm.peek(object, "stringify"), vm.peek(object, "parse")
	object.SetHidden("stringify", vm.inline("stringify", 3, func(this Value, args []Value) (Value, error) {
		if indent, ok := indentOf(args); ok {
			if v, ok := vm.stringify(args[0], indent); ok {
				return v, nil
			}
		}
		return stringify.Call(this, args...)
	}))
	object.SetHidden("parse", vm.inline("parse", 2, func(this Value, args []Value) (Value, error) {
		if len(args) == 1 && args[0].Type() == TypeString {
			if v, ok := vm.parse(args[0]); ok {
				return v, nil
			}
		}
		return parse.Call(this, args...)
	}))
	return vm.takeDeferredError()
}

// indentOf returns the indentation for JSON.stringify, or false if the arguments need the fallback.
func indentOf(args []Value) (string, bool) {
	if len(args) == 0 || len(args) > 1 && !args[1].IsNullish() {
		return "", false
	}
	if len(args) < 3 || args[2].IsNullish() {
		return "", true
	}
	switch args[2].Type() {
	case TypeNumber:
		return strings.Repeat(" ", int(min(10, max(0, args[2].Int())))), true
	case TypeString:
		c := args[2].characters()
		return string(c.bytes[:min(10, len(c.bytes))]), !c.wide
	default:
		return "", false
	}
}

// jsonWriter is the fast path of JSON.stringify. It first tries to write Latin-1. If it meets a
// string that needs UTF-16, the caller starts over with wide set.
type jsonWriter struct {
	vm     *VM
	out    []byte
	wide   bool
	indent string // Latin-1
	depth  int
	shapes map[uintptr]*jsonShape
}

// jsonShape caches the properties of a shape that are written.
type jsonShape struct{ fields []jsonField }

type jsonField struct {
	slot int
	name []byte // quoted, and followed by a colon
}

// maxKeptShapes is the size up to which the map of shapes is kept for the next call.
const maxKeptShapes = 8

type stringifyResult int

const (
	written       stringifyResult = iota
	omitted                       // the value is undefined
	needsFallback                 // QuickJS must serialize the value
	tooWide                       // a character is not in Latin-1
)

// maxJSONDepth is the depth at which the fast path falls back to QuickJS, which detects cycles.
const maxJSONDepth = 500

func (vm *VM) stringify(v Value, indent string) (Value, bool) {
	w := jsonWriter{vm: vm, indent: indent, out: vm.bytes(vm.c.scratch, scratchSize)[:0], shapes: vm.jsonShapes}
	result := w.value(v)
	if vm.jsonShapes = nil; len(w.shapes) <= maxKeptShapes {
		clear(w.shapes)
		vm.jsonShapes = w.shapes
	}
	if result == tooWide {
		w = jsonWriter{vm: vm, indent: indent, out: make([]byte, 0, 2*len(w.out)+256), wide: true}
		result = w.value(v)
	}
	if result != written {
		return Value{}, false
	}
	text, err := vm.stringOf(stringData{w.out, w.wide})
	return vm.value(text), err == nil
}

// put appends the Latin-1 text s, converting it to UTF-16 if the output is wide.
func (w *jsonWriter) put(s string) {
	if !w.wide {
		w.out = append(w.out, s...)
		return
	}
	for i := range len(s) {
		w.out = append(w.out, s[i], 0)
	}
}

func (w *jsonWriter) value(v Value) stringifyResult {
	if int64(len(w.out)) > w.vm.heap.limit { // the buffer is in the Go heap, outside the VM's memory limit
		return needsFallback
	}
	switch v.kind() {
	case lib.EJS_TAG_UNDEFINED:
		return omitted
	case lib.EJS_TAG_NULL, lib.EJS_TAG_BOOL:
		w.put(v.Text())
	case lib.EJS_TAG_INT:
		var digits [12]byte
		w.put(string(strconv.AppendInt(digits[:0], int64(int32(uint32(v.bits))), 10)))
	case lib.EJS_TAG_FLOAT64:
		f := math.Float64frombits(v.bits)
		if math.IsInf(f, 0) || f != f {
			w.put("null")
		} else {
			w.put(numberText(f))
		}
	case lib.EJS_TAG_STRING, lib.EJS_TAG_STRING_ROPE:
		if !w.quote(v.characters()) {
			return tooWide
		}
	case lib.EJS_TAG_OBJECT:
		if w.depth++; w.depth > maxJSONDepth {
			return needsFallback
		}
		result := w.object(objectOf(v))
		w.depth--
		return result
	default: // symbols and BigInts
		return needsFallback
	}
	return written
}

func (w *jsonWriter) object(o object) stringifyResult {
	switch o.Fclass_id {
	case lib.EJS_CLASS_OBJECT:
		return w.plain(o)
	case lib.EJS_CLASS_ARRAY:
		return w.array(o)
	}
	return needsFallback
}

func (w *jsonWriter) plain(o object) stringifyResult {
	s, ok := w.shapes[o.Fshape]
	if !ok {
		var result stringifyResult
		if s, result = w.shape(o); result != written {
			return result
		}
	}
	w.put("{")
	before := len(w.out)
	for _, field := range s.fields {
		v := w.vm.value(*o.slot(field.slot))
		if v.IsUndefined() {
			continue
		}
		if len(w.out) > before {
			w.put(",")
		}
		w.line()
		w.out = append(w.out, field.name...)
		if result := w.value(v); result != written {
			return result
		}
	}
	w.end(before)
	w.put("}")
	return written
}

func (w *jsonWriter) array(o object) stringifyResult {
	items := *o.items()
	if w.vm.value(*o.slot(0)).Float() != float64(items.count) || !w.lacksToJSON(o) {
		return needsFallback
	}
	w.put("[")
	before := len(w.out)
	for i := range int(items.count) {
		if i > 0 {
			w.put(",")
		}
		w.line()
		result := w.value(w.vm.value(*valueAt(items.values, i)))
		if result == omitted {
			w.put("null")
		} else if result != written {
			return result
		}
	}
	w.end(before)
	w.put("]")
	return written
}

func (w *jsonWriter) line() {
	if w.indent != "" {
		w.put("\n")
		for range w.depth {
			w.put(w.indent)
		}
	}
}

// end starts a new line for the closing bracket of a non-empty array or object.
func (w *jsonWriter) end(before int) {
	if len(w.out) > before {
		w.depth--
		w.line()
		w.depth++
	}
}

// lacksToJSON reports whether o has no own or inherited toJSON. A positive result is cached per
// shape.
func (w *jsonWriter) lacksToJSON(o object) bool {
	if _, ok := w.shapes[o.Fshape]; ok {
		return true
	}
	for p := o; ; {
		if p.Fclass_id != lib.EJS_CLASS_OBJECT && p.Fclass_id != lib.EJS_CLASS_ARRAY {
			return false
		}
		for _, property := range p.properties() {
			if property.atom == lib.EJS_ATOM_toJSON {
				return false
			}
		}
		prototype := (*lib.TJSShape)(pointer(p.Fshape)).Fproto
		if prototype == 0 {
			break
		}
		p = objectOf(Value{bits: uint64(prototype)})
	}
	if w.shapes == nil {
		w.shapes = map[uintptr]*jsonShape{}
	}
	w.shapes[o.Fshape] = &jsonShape{}
	return true
}

func (w *jsonWriter) shape(o object) (*jsonShape, stringifyResult) {
	if !w.lacksToJSON(o) {
		return nil, needsFallback
	}
	const typicalNameBytes = 16
	s, properties := w.shapes[o.Fshape], o.properties()
	s.fields = make([]jsonField, 0, len(properties))
	quoted := jsonWriter{vm: w.vm, wide: w.wide, out: make([]byte, 0, typicalNameBytes*len(properties))}
	for i, p := range properties {
		if p.atom == 0 || !p.is(lib.MJS_PROP_ENUMERABLE) {
			continue
		}
		name, isString := w.vm.atomCharacters(p.atom)
		if !isString {
			continue
		}
		if p.is(lib.MJS_PROP_TMASK) || p.atom&lib.MJS_ATOM_TAG_INT != 0 { // a getter, or an integer key, which must be sorted first
			return nil, needsFallback
		}
		start := len(quoted.out)
		if !quoted.quote(name) {
			return nil, tooWide
		}
		quoted.put(":")
		if w.indent != "" {
			quoted.put(" ")
		}
		s.fields = append(s.fields, jsonField{i, quoted.out[start:]})
	}
	return s, written
}

// quote writes a string literal. It returns false if the string needs UTF-16 output.
func (w *jsonWriter) quote(c stringData) bool {
	if c.wide && !w.wide {
		return false
	}
	w.put(`"`)
	if c.wide {
		w.quoteWide(c.bytes)
	} else {
		w.quoteLatin(c.bytes)
	}
	w.put(`"`)
	return true
}

func (w *jsonWriter) quoteLatin(b []byte) {
	from := 0
	for i, c := range b {
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		w.put(string(b[from:i]))
		w.put(escape(uint16(c)))
		from = i + 1
	}
	if w.wide {
		w.put(string(b[from:]))
	} else {
		w.out = append(w.out, b[from:]...)
	}
}

func (w *jsonWriter) quoteWide(b []byte) {
	unit := func(i int) uint16 {
		if i+1 >= len(b) {
			return 0
		}
		return uint16(b[i]) | uint16(b[i+1])<<8
	}
	for i := 0; i < len(b); i += 2 {
		c := unit(i)
		switch {
		case c >= 0xD800 && c < 0xDC00 && unit(i+2)>>10 == 0xDC00>>10: // a surrogate pair
			w.out = append(w.out, b[i:i+4]...)
			i += 2
		case c < ' ' || c == '"' || c == '\\' || c >= 0xD800 && c < 0xE000:
			w.put(escape(c))
		default:
			w.out = append(w.out, b[i], b[i+1])
		}
	}
}

func escape(c uint16) string {
	switch c {
	case '"', '\\':
		return `\` + string(rune(c))
	case '\b':
		return `\b`
	case '\f':
		return `\f`
	case '\n':
		return `\n`
	case '\r':
		return `\r`
	case '\t':
		return `\t`
	}
	const hex = "0123456789abcdef"
	return `\u` + string([]byte{hex[c>>12], hex[c>>8&15], hex[c>>4&15], hex[c&15]})
}
