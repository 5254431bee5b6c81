package engine

import (
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// This file knows how the engine lays out its objects in memory. What reads and writes whole values goes there directly, since a
// call of the engine's API costs more than the property that it returns. Each use holds only while no JavaScript runs. The
// engine's version is pinned in go.mod, and the tests of Encode and Decode find any difference.

// object is an object of the engine.
type object struct {
	*lib.TJSObject
	address uintptr
}

func objectOf(v Value) object {
	p := uintptr(v.bits)
	return object{(*lib.TJSObject)(pointer(p)), p}
}

// shared reports whether more than one reference to the object exists.
func (o object) shared() bool { return (*lib.TJSRefCountHeader)(pointer(o.address-4)).Fref_count > 1 }

// items is the part of an array whose items lie side by side.
type items struct {
	size   uint32 // how many values have room
	_      uint32
	values uintptr
	count  uint32
}

func (o object) items() *items { return (*items)(unsafe.Pointer(&o.Fu)) }

// slot returns where property i is.
func (o object) slot(i int) *lib.TJSValue {
	return (*lib.TJSValue)(pointer(o.Fprop + uintptr(i)*unsafe.Sizeof(lib.TJSProperty{})))
}

func valueAt(p uintptr, i int) *lib.TJSValue {
	return (*lib.TJSValue)(pointer(p + uintptr(i)*valueSize))
}

// property is a property's place in its shape: flags in the upper six bits, then the atom.
type property struct{ flags, atom uint32 }

func (p property) is(flag uint32) bool { return p.flags>>26&flag != 0 }

// properties returns the names and flags of an object's own properties. An atom 0 was deleted.
func (o object) properties() []property {
	shape := (*lib.TJSShape)(pointer(o.Fshape))
	first := o.Fshape + unsafe.Sizeof(*shape) + (uintptr(shape.Fprop_hash_mask)+1)*4
	return unsafe.Slice((*property)(pointer(first)), int(shape.Fprop_count))
}

// characters are what a string consists of: Latin-1, or UTF-16 as two bytes each, low byte first.
type characters struct {
	bytes []byte
	wide  bool
}

// charactersAt returns the characters of the string at p, as strings, symbols' descriptions and property names are kept.
func (vm *VM) charactersAt(p uintptr) characters {
	head := *(*uint32)(pointer(p))
	n := int(head & 0x7fffffff)
	if head>>31 != 0 {
		return characters{vm.bytes(p+stringHead, 2*n), true}
	}
	return characters{vm.bytes(p+stringHead, n), false}
}

const stringHead = unsafe.Sizeof(lib.TJSString{})

// characters returns the characters of a string. Those of a rope, which a concatenation leaves, are a copy.
func (v Value) characters() characters {
	if v.kind() == lib.EJS_TAG_STRING {
		return v.vm.charactersAt(uintptr(v.bits))
	}
	rope := (*lib.TJSStringRope)(pointer(uintptr(v.bits)))
	all := characters{wide: rope.Fis_wide_char != 0}
	// A rope is as deep as the engine lets it, some 60 levels; the right side waits while the left is read.
	for pending := []Value{v}; len(pending) > 0; {
		part := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if part.kind() == lib.EJS_TAG_STRING_ROPE {
			rope := (*lib.TJSStringRope)(pointer(uintptr(part.bits)))
			pending = append(pending, part.vm.value(rope.Fright), part.vm.value(rope.Fleft))
			continue
		}
		c := part.vm.charactersAt(uintptr(part.bits))
		if c.wide == all.wide {
			all.bytes = append(all.bytes, c.bytes...)
			continue
		}
		for _, b := range c.bytes {
			all.bytes = append(all.bytes, b, 0)
		}
	}
	return all
}

// stringOf returns a new string of the characters.
func (vm *VM) stringOf(c characters) (lib.TJSValue, error) {
	if c.wide && isLatin(c.bytes) { // the engine compares strings of the same width only
		narrow := make([]byte, len(c.bytes)/2)
		for i := range narrow {
			narrow[i] = c.bytes[2*i]
		}
		c = characters{bytes: narrow}
	}
	n := len(c.bytes)
	if n == 0 {
		return lib.XJS_AtomToString(vm.c.tls, vm.c.context, lib.EJS_ATOM_empty_string), nil
	}
	p := lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(stringHead)+lib.Tsize_t(n)+1)
	if p == 0 {
		return lib.TJSValue{}, ErrMemory
	}
	head := uint32(n)
	if c.wide {
		head = uint32(n/2) | 1<<31
	} else {
		vm.bytes(p+stringHead, n+1)[n] = 0
	}
	(*lib.TJSRefCountHeader)(pointer(p - 4)).Fref_count = 1
	*(*[3]uint32)(pointer(p)) = [3]uint32{head}
	copy(vm.bytes(p+stringHead, n), c.bytes)
	return Value{vm, uint64(p), lib.EJS_TAG_STRING ^ lib.EJS_TAG_UNDEFINED}.js(), nil
}

// isLatin reports whether UTF-16 has only characters of Latin-1.
func isLatin(utf16 []byte) bool {
	for i := 1; i < len(utf16); i += 2 {
		if utf16[i] != 0 {
			return false
		}
	}
	return true
}

// atomCharacters returns the name that an atom stands for, and whether it is a string and no symbol. Small numbers are atoms
// without an entry in the table.
func (vm *VM) atomCharacters(atom uint32) (characters, bool) {
	if atom&lib.MJS_ATOM_TAG_INT != 0 {
		return characters{bytes: strconv.AppendUint(nil, uint64(atom&^lib.MJS_ATOM_TAG_INT), 10)}, true
	}
	table := (*lib.TJSRuntime)(pointer(vm.c.runtime)).Fatom_array
	p := *(*uintptr)(pointer(table + uintptr(atom)*unsafe.Sizeof(uintptr(0))))
	kind := *(*uint32)(pointer(p + 4)) >> 30
	return vm.charactersAt(p), kind == lib.EJS_ATOM_TYPE_STRING
}

// fillArray gives an empty array n items, all undefined, and returns where they are.
func (vm *VM) fillArray(array Value, n int) (uintptr, error) {
	if n == 0 {
		return 0, nil
	}
	p := lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(n)*lib.Tsize_t(valueSize))
	if p == 0 {
		return 0, ErrMemory
	}
	for i := range n {
		*valueAt(p, i) = Undefined().js()
	}
	o := objectOf(array)
	*o.items() = items{size: uint32(n), values: p, count: uint32(n)}
	*o.slot(0) = Number(float64(n)).js() // an array's first property is its length
	return p, nil
}

// template is an object whose shape others are to have, too. While it lives, so does its shape.
type template struct {
	object object
	empty  Value // an object without properties, which keeps the shape that all objects begin with
}

// another returns a new object with the template's properties, all undefined.
func (vm *VM) another(t template) (Value, error) {
	v := vm.made(lib.XJS_NewObject(vm.c.tls, vm.c.context))
	if v.IsUndefined() {
		return v, vm.takeFault()
	}
	shape := (*lib.TJSShape)(pointer(t.object.Fshape))
	properties := lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(shape.Fprop_size)*lib.Tsize_t(valueSize))
	if properties == 0 {
		v.Free()
		return Value{}, ErrMemory
	}
	for i := range int(shape.Fprop_count) {
		*valueAt(properties, i) = Undefined().js()
	}
	o := objectOf(v)
	(*lib.TJSRefCountHeader)(pointer(o.Fshape-4)).Fref_count--
	(*lib.TJSRefCountHeader)(pointer(t.object.Fshape-4)).Fref_count++
	lib.Xjs_free_rt(vm.c.tls, vm.c.runtime, o.Fprop)
	o.Fshape, o.Fprop = t.object.Fshape, properties
	return v, nil
}

const propertyEnumSize = unsafe.Sizeof(lib.TJSPropertyEnum{})

// utf8Of returns the characters as WTF-8.
func utf8Of(c characters) string {
	var units []uint16
	if !c.wide {
		runes := make([]rune, len(c.bytes))
		for i, b := range c.bytes {
			runes[i] = rune(b)
		}
		return string(runes)
	}
	for i := 0; i < len(c.bytes); i += 2 {
		units = append(units, uint16(c.bytes[i])|uint16(c.bytes[i+1])<<8)
	}
	var out []byte
	for i := 0; i < len(units); i++ {
		r := rune(units[i])
		if i+1 < len(units) {
			if pair := utf16.DecodeRune(r, rune(units[i+1])); pair != utf8.RuneError {
				r = pair
				i++
			}
		}
		if utf16.IsSurrogate(r) {
			out = append(out, 0xE0|byte(r>>12), 0x80|byte(r>>6)&0xBF, 0x80|byte(r)&0xBF)
			continue
		}
		out = utf8.AppendRune(out, r)
	}
	return string(out)
}
