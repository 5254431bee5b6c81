package engine

import (
	"math"
	"strconv"
	"strings"

	lib "modernc.org/libquickjs"
)

// The engine's own JSON functions are the slowest thing that programs do often. Ours read and write its memory directly, as
// Encode does, and leave to the engine whatever could run a program or is a mistake: then nothing has happened yet.

// installJSON puts our functions in the place of the engine's.
func (vm *VM) installJSON() error {
	global := vm.Global()
	defer global.Free()
	object := vm.peek(global, "JSON")
	defer object.Free()
	stringify, parse := vm.peek(object, "stringify"), vm.peek(object, "parse")
	object.Hide("stringify", vm.inline("stringify", 3, func(this Value, args []Value) (Value, error) {
		if indent, ok := indentOf(args); ok {
			if v, ok := vm.stringify(args[0], indent); ok {
				return v, nil
			}
		}
		return stringify.Call(this, args...)
	}))
	object.Hide("parse", vm.inline("parse", 2, func(this Value, args []Value) (Value, error) {
		if len(args) == 1 && args[0].Type() == TypeString {
			if v, ok := vm.parse(args[0]); ok {
				return v, nil
			}
		}
		return parse.Call(this, args...)
	}))
	return vm.takeFault()
}

// indentOf returns what JSON.stringify is to indent with, and false if its arguments are not the plain ones.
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

// writer writes JSON as Latin-1, or as UTF-16 when it is begun anew for a character that needs it.
type writer struct {
	vm     *VM
	out    []byte
	wide   bool
	indent string // Latin-1
	depth  int
	shapes map[uintptr]*jsonShape
}

// jsonShape is what objects of a shape have in common: their properties' places, and the names in quotes, ready to be written.
type jsonShape struct {
	slots []int32
	names [][]byte
}

type verdict int

const (
	written verdict = iota
	nothing         // undefined, which an object leaves out
	foreign         // the engine must do it
	tooWide         // a character is not in Latin-1
)

// maxJSONDepth is where the engine takes over: it tells a cycle from a deep value.
const maxJSONDepth = 500

func (vm *VM) stringify(v Value, indent string) (Value, bool) {
	w := writer{vm: vm, indent: indent, out: make([]byte, 0, 256)}
	result := w.value(v)
	if result == tooWide {
		w = writer{vm: vm, indent: indent, out: make([]byte, 0, 2*len(w.out)+256), wide: true}
		result = w.value(v)
	}
	if result != written {
		return Value{}, false
	}
	text, err := vm.stringOf(characters{w.out, w.wide})
	return vm.value(text), err == nil
}

// put writes Latin-1.
func (w *writer) put(s string) {
	if !w.wide {
		w.out = append(w.out, s...)
		return
	}
	for i := range len(s) {
		w.out = append(w.out, s[i], 0)
	}
}

func (w *writer) value(v Value) verdict {
	switch v.kind() {
	case lib.EJS_TAG_UNDEFINED:
		return nothing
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
			return foreign
		}
		result := w.object(objectOf(v))
		w.depth--
		return result
	default: // symbols and BigInts
		return foreign
	}
	return written
}

func (w *writer) object(o object) verdict {
	switch o.Fclass_id {
	case lib.EJS_CLASS_OBJECT:
		return w.plain(o)
	case lib.EJS_CLASS_ARRAY:
		return w.array(o)
	}
	return foreign
}

func (w *writer) plain(o object) verdict {
	s, ok := w.shapes[o.Fshape]
	if !ok {
		var result verdict
		if s, result = w.shape(o); result != written {
			return result
		}
	}
	w.put("{")
	before := len(w.out)
	for i, slot := range s.slots {
		v := w.vm.value(*o.slot(int(slot)))
		if v.IsUndefined() {
			continue
		}
		if len(w.out) > before {
			w.put(",")
		}
		w.line()
		w.out = append(w.out, s.names[i]...)
		if result := w.value(v); result != written {
			return result
		}
	}
	w.end(before)
	w.put("}")
	return written
}

func (w *writer) array(o object) verdict {
	items := *o.items()
	if w.vm.value(*o.slot(0)).Float() != float64(items.count) || !w.harmless(o) {
		return foreign
	}
	w.put("[")
	before := len(w.out)
	for i := range int(items.count) {
		if i > 0 {
			w.put(",")
		}
		w.line()
		result := w.value(w.vm.value(*valueAt(items.values, i)))
		if result == nothing {
			w.put("null")
		} else if result != written {
			return result
		}
	}
	w.end(before)
	w.put("]")
	return written
}

// line begins a line within an object or array, if there is an indent.
func (w *writer) line() {
	if w.indent != "" {
		w.put("\n")
		for range w.depth {
			w.put(w.indent)
		}
	}
}

// end begins the line of a closing bracket, unless there is nothing in it.
func (w *writer) end(before int) {
	if len(w.out) > before {
		w.depth--
		w.line()
		w.depth++
	}
}

// harmless reports whether an object's toJSON is none: neither its own nor inherited. It is asked once for each shape.
func (w *writer) harmless(o object) bool {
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

func (w *writer) shape(o object) (*jsonShape, verdict) {
	if !w.harmless(o) {
		return nil, foreign
	}
	s := w.shapes[o.Fshape]
	for i, p := range o.properties() {
		if p.atom == 0 || !p.is(lib.MJS_PROP_ENUMERABLE) {
			continue
		}
		name, isString := w.vm.atomCharacters(p.atom)
		if !isString {
			continue
		}
		if p.is(lib.MJS_PROP_TMASK) || p.atom&lib.MJS_ATOM_TAG_INT != 0 { // a getter, or a number, which goes before names
			return nil, foreign
		}
		quoted := writer{vm: w.vm, wide: w.wide}
		if !quoted.quote(name) {
			return nil, tooWide
		}
		quoted.put(":")
		if w.indent != "" {
			quoted.put(" ")
		}
		s.slots = append(s.slots, int32(i))
		s.names = append(s.names, quoted.out)
	}
	return s, written
}

// quote writes a string, and reports false if it has characters that the output cannot have.
func (w *writer) quote(c characters) bool {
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

func (w *writer) quoteLatin(b []byte) {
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

func (w *writer) quoteWide(b []byte) {
	unit := func(i int) uint16 {
		if i+1 >= len(b) {
			return 0
		}
		return uint16(b[i]) | uint16(b[i+1])<<8
	}
	for i := 0; i < len(b); i += 2 {
		c := unit(i)
		switch {
		case c >= 0xD800 && c < 0xDC00 && unit(i+2)>>10 == 0xDC00>>10: // a pair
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
