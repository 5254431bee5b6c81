package engine

import (
	"strconv"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// parser makes values from JSON text of one- or two-byte characters, in the engine's memory. At anything that is not JSON it
// gives up, and the engine finds the words for it.
type parser[C uint8 | uint16] struct {
	vm    *VM
	text  []C
	at    int
	depth int
	known map[string]*record // by the first key
	empty Value
}

// record is what was learned of objects with the same keys in the same order.
type record struct {
	names []string // as they are in the text
	first Value    // an object that has them
}

func (vm *VM) parse(text Value) (Value, bool) {
	c := text.characters() // the caller's reference keeps them where they are
	if len(c.bytes) == 0 {
		return Value{}, false
	}
	if !c.wide {
		return parseText(&parser[uint8]{vm: vm, text: c.bytes})
	}
	// The characters of a string begin at a multiple of four.
	return parseText(&parser[uint16]{vm: vm, text: unsafe.Slice((*uint16)(unsafe.Pointer(&c.bytes[0])), len(c.bytes)/2)})
}

func parseText[C uint8 | uint16](p *parser[C]) (Value, bool) {
	p.empty = p.vm.Object()
	v, ok := p.value()
	p.space()
	if ok && p.at < len(p.text) {
		v.Free()
		ok = false
	}
	for _, r := range p.known {
		r.first.Free()
	}
	p.empty.Free()
	if p.vm.takeFault() != nil && ok {
		v.Free()
		ok = false
	}
	return v, ok
}

func (p *parser[C]) space() {
	for p.at < len(p.text) {
		switch p.text[p.at] {
		case ' ', '\t', '\n', '\r':
			p.at++
		default:
			return
		}
	}
}

// next skips spaces and returns the character there, without taking it; 0 at the end.
func (p *parser[C]) next() C {
	p.space()
	if p.at == len(p.text) {
		return 0
	}
	return p.text[p.at]
}

// take takes c if it is the next character.
func (p *parser[C]) take(c C) bool {
	if p.next() != c || c == 0 {
		return false
	}
	p.at++
	return true
}

func (p *parser[C]) value() (Value, bool) {
	switch c := p.next(); c {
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
		p.at++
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

func (p *parser[C]) word(w string) bool {
	if len(p.text)-p.at < len(w) {
		return false
	}
	for i := range len(w) {
		if p.text[p.at+i] != C(w[i]) {
			return false
		}
	}
	p.at += len(w)
	return true
}

func (p *parser[C]) digits() bool {
	from := p.at
	for p.at < len(p.text) && p.text[p.at] >= '0' && p.text[p.at] <= '9' {
		p.at++
	}
	return p.at > from
}

func (p *parser[C]) is(a, b C) bool {
	return p.at < len(p.text) && (p.text[p.at] == a || p.text[p.at] == b)
}

func (p *parser[C]) number() (Value, bool) {
	from := p.at
	if p.is('-', '-') {
		p.at++
	}
	zero := p.is('0', '0')
	first := p.at
	if !p.digits() || zero && p.at > first+1 {
		return Value{}, false
	}
	whole := true
	if p.is('.', '.') {
		p.at++
		if whole = false; !p.digits() {
			return Value{}, false
		}
	}
	if p.is('e', 'E') {
		p.at++
		if p.is('+', '-') {
			p.at++
		}
		if whole = false; !p.digits() {
			return Value{}, false
		}
	}
	if whole && p.at-first < 10 && first == from {
		i := 0
		for _, c := range p.text[from:p.at] {
			i = i*10 + int(c-'0')
		}
		return Number(float64(i)), true
	}
	var short [32]byte
	digits := short[:0]
	for _, c := range p.text[from:p.at] {
		digits = append(digits, byte(c))
	}
	f, _ := strconv.ParseFloat(string(digits), 64) // a number that is too large is infinite, as in JavaScript
	return Number(f), true
}

// quoted reads a string as it is in the text, without its quotes, and reports whether it says plainly what it is.
func (p *parser[C]) quoted() (name []C, plain, ok bool) {
	p.at++
	from := p.at
	plain = true
	for ; p.at < len(p.text); p.at++ {
		switch c := p.text[p.at]; {
		case c == '"':
			p.at++
			return p.text[from : p.at-1], plain, true
		case c < ' ':
			return nil, false, false
		case c == '\\':
			plain = false
			p.at++
		}
	}
	return nil, false, false
}

func (p *parser[C]) string(name []C, plain bool) (Value, bool) {
	if !plain {
		var ok bool
		if name, ok = p.unescape(name); !ok {
			return Value{}, false
		}
	}
	c := characters{bytes: bytesOf(name), wide: p.width() == 2}
	v, err := p.vm.stringOf(c)
	return p.vm.value(v), err == nil
}

// unescape returns a string with its escapes replaced, and false if one is wrong or does not fit into C.
func (p *parser[C]) unescape(name []C) ([]C, bool) {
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

func (p *parser[C]) array() (Value, bool) {
	var items []Value
	for !p.take(']') {
		if len(items) > 0 && !p.take(',') {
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

func (p *parser[C]) giveUp(items []Value) (Value, bool) {
	for _, item := range items {
		item.Free()
	}
	return Value{}, false
}

// object reads an object behind its bracket. If one with the same first key was there before, it takes that for its model, as long
// as the keys agree.
func (p *parser[C]) object() (Value, bool) {
	if p.take('}') {
		return p.vm.Object(), true
	}
	var names []string
	var values []Value
	var model *record
	for i := 0; ; i++ {
		if p.next() != '"' {
			return p.giveUp(values)
		}
		name, plain, ok := p.quoted()
		if !ok || !plain || !p.take(':') {
			return p.giveUp(values)
		}
		key := unsafe.String(unsafe.SliceData(bytesOf(name)), len(bytesOf(name))) // as long as the text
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
		if p.take('}') {
			break
		}
		if !p.take(',') {
			return p.giveUp(values)
		}
	}
	if model != nil && len(values) == len(model.names) {
		return p.like(model, values)
	}
	if model != nil {
		names = model.names[:len(values)]
	}
	return p.fresh(names, values)
}

// like returns an object that has the keys of a record.
func (p *parser[C]) like(model *record, values []Value) (Value, bool) {
	v, err := p.vm.another(template{objectOf(model.first), p.empty})
	if err != nil {
		return p.giveUp(values)
	}
	o := objectOf(v)
	for i, w := range values {
		*o.slot(i) = w.js()
	}
	return v, true
}

// fresh returns an object, property by property, and makes it the model for those to come.
func (p *parser[C]) fresh(names []string, values []Value) (Value, bool) {
	v := p.vm.Object()
	for i, name := range names {
		text, err := p.vm.stringOf(characters{[]byte(name), p.width() == 2})
		if err != nil {
			p.vm.turn.fault = err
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
		return v, true // its keys are not all different
	}
	if p.known == nil {
		p.known = map[string]*record{}
	}
	if old := p.known[names[0]]; old != nil {
		old.first.Free()
	}
	p.known[names[0]] = &record{names, v.Dup()}
	return v, true
}

func (p *parser[C]) width() int { return int(unsafe.Sizeof(C(0))) }
