package engine

import (
	"strconv"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// jsonParser is the fast path of JSON.parse for Latin-1 or UTF-16 text. On invalid or unusual input
// it gives up, and QuickJS parses the text or reports the error.
type jsonParser[C uint8 | uint16] struct {
	vm    *VM
	text  []C
	pos   int
	depth int
	known map[string]*parsedShape // shapes of the objects parsed so far, indexed by their first key
	empty Value
}

// parsedShape holds the keys of a parsed object, so that similar objects can reuse its layout.
type parsedShape struct {
	names []string // raw, as in the input
	first Value    // the object to copy the shape from
}

func (vm *VM) parse(text Value) (Value, bool) {
	c := text.characters() // c stays valid because the caller holds a reference to text
	if len(c.bytes) == 0 {
		return Value{}, false
	}
	if !c.wide {
		return parseText(&jsonParser[uint8]{vm: vm, text: c.bytes})
	}
	// The cast to []uint16 is safe because string data is 4-byte aligned.
	return parseText(&jsonParser[uint16]{vm: vm, text: unsafe.Slice((*uint16)(unsafe.Pointer(&c.bytes[0])), len(c.bytes)/2)})
}

func parseText[C uint8 | uint16](p *jsonParser[C]) (Value, bool) {
	p.empty = p.vm.Object()
	v, ok := p.value()
	p.skipSpace()
	if ok && p.pos < len(p.text) {
		v.Free()
		ok = false
	}
	for _, r := range p.known {
		r.first.Free()
	}
	p.empty.Free()
	if p.vm.takeDeferredError() != nil && ok {
		v.Free()
		ok = false
	}
	return v, ok
}

func (p *jsonParser[C]) skipSpace() {
	for p.pos < len(p.text) {
		switch p.text[p.pos] {
		case ' ', '\t', '\n', '\r':
			p.pos++
		default:
			return
		}
	}
}

// peek skips white space and returns the next character, or 0 at the end.
func (p *jsonParser[C]) peek() C {
	p.skipSpace()
	if p.pos == len(p.text) {
		return 0
	}
	return p.text[p.pos]
}

func (p *jsonParser[C]) accept(c C) bool {
	if p.peek() != c || c == 0 {
		return false
	}
	p.pos++
	return true
}

func (p *jsonParser[C]) value() (Value, bool) {
	switch c := p.peek(); c {
	case '"':
		name, plain, ok := p.quoted()
		if !ok {
			return Value{}, false
		}
		return p.string(name, plain)
	case '{', '[':
		if p.depth++; p.depth > maxJSONDepth {
			return Value{}, false
		}
		p.pos++
		var v Value
		var ok bool
		if c == '{' {
			v, ok = p.object()
		} else {
			v, ok = p.array()
		}
		p.depth--
		return v, ok
	case 't':
		return Bool(true), p.word("true")
	case 'f':
		return Bool(false), p.word("false")
	case 'n':
		return Null(), p.word("null")
	}
	return p.number()
}

func (p *jsonParser[C]) word(w string) bool {
	if len(p.text)-p.pos < len(w) {
		return false
	}
	for i := range len(w) {
		if p.text[p.pos+i] != C(w[i]) {
			return false
		}
	}
	p.pos += len(w)
	return true
}

func (p *jsonParser[C]) digits() bool {
	from := p.pos
	for p.pos < len(p.text) && p.text[p.pos] >= '0' && p.text[p.pos] <= '9' {
		p.pos++
	}
	return p.pos > from
}

func (p *jsonParser[C]) is(a, b C) bool {
	return p.pos < len(p.text) && (p.text[p.pos] == a || p.text[p.pos] == b)
}

func (p *jsonParser[C]) number() (Value, bool) {
	from := p.pos
	if p.is('-', '-') {
		p.pos++
	}
	zero := p.is('0', '0')
	first := p.pos
	if !p.digits() || zero && p.pos > first+1 {
		return Value{}, false
	}
	whole := true
	if p.is('.', '.') {
		p.pos++
		if whole = false; !p.digits() {
			return Value{}, false
		}
	}
	if p.is('e', 'E') {
		p.pos++
		if p.is('+', '-') {
			p.pos++
		}
		if whole = false; !p.digits() {
			return Value{}, false
		}
	}
	if whole && p.pos-first < 10 && first == from {
		i := 0
		for _, c := range p.text[from:p.pos] {
			i = i*10 + int(c-'0')
		}
		return Number(float64(i)), true
	}
	var short [32]byte
	digits := short[:0]
	for _, c := range p.text[from:p.pos] {
		digits = append(digits, byte(c))
	}
	f, _ := strconv.ParseFloat(string(digits), 64) // overflow yields infinity, as in JavaScript
	return Number(f), true
}

// quoted returns the raw content of a string literal. plain reports that it has no escapes.
func (p *jsonParser[C]) quoted() (name []C, plain, ok bool) {
	p.pos++
	from := p.pos
	plain = true
	for ; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; {
		case c == '"':
			p.pos++
			return p.text[from : p.pos-1], plain, true
		case c < ' ':
			return nil, false, false
		case c == '\\':
			plain = false
			p.pos++
		}
	}
	return nil, false, false
}

func (p *jsonParser[C]) string(name []C, plain bool) (Value, bool) {
	if !plain {
		var ok bool
		if name, ok = p.unescape(name); !ok {
			return Value{}, false
		}
	}
	c := stringData{bytes: bytesOf(name), wide: p.width() == 2}
	v, err := p.vm.stringOf(c)
	return p.vm.value(v), err == nil
}

// unescape decodes escape sequences. It returns false if a sequence is invalid, or if it produces a
// character outside Latin-1 while the input is Latin-1.
func (p *jsonParser[C]) unescape(name []C) ([]C, bool) {
	out := make([]C, 0, len(name))
	for i := 0; i < len(name); i++ {
		if name[i] != '\\' {
			out = append(out, name[i])
			continue
		}
		i++
		switch c := name[i]; c {
		case '"', '\\', '/':
			out = append(out, c)
		case 'b':
			out = append(out, '\b')
		case 'f':
			out = append(out, '\f')
		case 'n':
			out = append(out, '\n')
		case 'r':
			out = append(out, '\r')
		case 't':
			out = append(out, '\t')
		case 'u':
			var unit uint64
			for range 4 {
				i++
				if i >= len(name) || name[i] > 'f' {
					return nil, false
				}
				digit, err := strconv.ParseUint(string(rune(name[i])), 16, 8)
				if err != nil {
					return nil, false
				}
				unit = unit<<4 | digit
			}
			if uint64(C(unit)) != unit {
				return nil, false
			}
			out = append(out, C(unit))
		default:
			return nil, false
		}
	}
	return out, true
}

func bytesOf[C uint8 | uint16](name []C) []byte {
	if len(name) == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&name[0])), len(name)*int(unsafe.Sizeof(name[0])))
}

func (p *jsonParser[C]) array() (Value, bool) {
	var items []Value
	for !p.accept(']') {
		if len(items) > 0 && !p.accept(',') {
			return p.giveUp(items)
		}
		v, ok := p.value()
		if !ok {
			return p.giveUp(items)
		}
		items = append(items, v)
	}
	v := p.vm.Array()
	if v.IsUndefined() {
		return p.giveUp(items)
	}
	first, err := p.vm.fillArray(v, len(items))
	if err != nil {
		v.Free()
		return p.giveUp(items)
	}
	for i, item := range items {
		*valueAt(first, i) = item.js()
	}
	return v, true
}

func (p *jsonParser[C]) giveUp(items []Value) (Value, bool) {
	for _, item := range items {
		item.Free()
	}
	return Value{}, false
}

// object parses an object after its opening brace. It looks up a cached shape by the first key, and
// reuses that shape if all keys match.
func (p *jsonParser[C]) object() (Value, bool) {
	if p.accept('}') {
		return p.vm.Object(), true
	}
	var names []string
	var values []Value
	var model *parsedShape
	for i := 0; ; i++ {
		if p.peek() != '"' {
			return p.giveUp(values)
		}
		name, plain, ok := p.quoted()
		if !ok || !plain || !p.accept(':') {
			return p.giveUp(values)
		}
		key := unsafe.String(unsafe.SliceData(bytesOf(name)), len(bytesOf(name))) // aliases the input
		if i == 0 {
			model = p.known[key]
		}
		if model != nil && (i >= len(model.names) || model.names[i] != key) {
			names = append(names, model.names[:i]...)
			model = nil
		}
		if model == nil {
			names = append(names, key)
		}
		v, ok := p.value()
		if !ok {
			return p.giveUp(values)
		}
		values = append(values, v)
		if p.accept('}') {
			break
		}
		if !p.accept(',') {
			return p.giveUp(values)
		}
	}
	if model != nil && len(values) == len(model.names) {
		return p.withKnownShape(model, values)
	}
	if model != nil {
		names = model.names[:len(values)]
	}
	return p.withNewShape(names, values)
}

func (p *jsonParser[C]) withKnownShape(model *parsedShape, values []Value) (Value, bool) {
	v, err := p.vm.newWithShape(shapeTemplate{objectOf(model.first), p.empty})
	if err != nil {
		return p.giveUp(values)
	}
	o := objectOf(v)
	for i, w := range values {
		*o.slot(i) = w.js()
	}
	return v, true
}

// withNewShape builds an object one property at a time and remembers its shape.
func (p *jsonParser[C]) withNewShape(names []string, values []Value) (Value, bool) {
	v := p.vm.Object()
	for i, name := range names {
		text, err := p.vm.stringOf(stringData{[]byte(name), p.width() == 2})
		if err != nil {
			p.vm.turn.deferredErr = err
		}
		atom := lib.XJS_ValueToAtom(p.vm.c.tls, p.vm.c.context, text)
		p.vm.value(text).Free()
		p.vm.put(v, atom, values[i])
		lib.XJS_FreeAtom(p.vm.c.tls, p.vm.c.context, atom)
	}
	if v.IsUndefined() {
		return v, false
	}
	o := objectOf(v)
	if (*lib.TJSShape)(pointer(o.Fshape)).Fis_hashed == 0 || len(o.properties()) != len(names) {
		return v, true // duplicate keys, or a shape that cannot be shared
	}
	if p.known == nil {
		p.known = map[string]*parsedShape{}
	}
	if old := p.known[names[0]]; old != nil {
		old.first.Free()
	}
	p.known[names[0]] = &parsedShape{names, v.Dup()}
	return v, true
}

func (p *jsonParser[C]) width() int { return int(unsafe.Sizeof(C(0))) }
