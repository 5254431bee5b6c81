package engine

import (
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"

	lib "modernc.org/libquickjs"
)

// This file depends on the memory layout of QuickJS objects. Serialization and JSON access that
// memory directly, because an API call per property would dominate their cost. Pointers obtained
// here are valid only until JavaScript runs. The QuickJS version is pinned in go.mod, and the tests
// of Encode and Decode detect a changed layout.

// object is a JSObject with its address.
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

// denseArray is the element storage of an array without holes.
type denseArray struct {
	size   uint32 // capacity
	_      uint32
	values uintptr
	count  uint32
}

func (o object) items() *denseArray { return (*denseArray)(unsafe.Pointer(&o.Fu)) }

// slot returns the location of the value of property i.
func (o object) slot(i int) *lib.TJSValue {
	return (*lib.TJSValue)(pointer(o.Fprop + uintptr(i)*unsafe.Sizeof(lib.TJSProperty{})))
}

func valueAt(p uintptr, i int) *lib.TJSValue {
	return (*lib.TJSValue)(pointer(p + uintptr(i)*valueSize))
}

// shapeProperty mirrors JSShapeProperty. Only the upper six bits of flags are property flags.
type shapeProperty struct{ flags, atom uint32 }

func (p shapeProperty) is(flag uint32) bool { return p.flags>>26&flag != 0 }

// properties returns the names and flags of an object's own properties. Deleted ones have atom 0.
func (o object) properties() []shapeProperty {
	shape := (*lib.TJSShape)(pointer(o.Fshape))
	first := o.Fshape + unsafe.Sizeof(*shape) + (uintptr(shape.Fprop_hash_mask)+1)*4
	return unsafe.Slice((*shapeProperty)(pointer(first)), int(shape.Fprop_count))
}

// stringData is the content of a string: Latin-1, or little-endian UTF-16 if wide.
type stringData struct {
	bytes []byte
	wide  bool
}

// charactersAt returns the content of the JSString at p, which can also be a symbol or property
// name.
func (vm *VM) charactersAt(p uintptr) stringData {
	head := *(*uint32)(pointer(p))
	n := int(head & 0x7fffffff)
	if head>>31 != 0 {
		return stringData{vm.bytes(p+stringHeaderSize, 2*n), true}
	}
	return stringData{vm.bytes(p+stringHeaderSize, n), false}
}

const stringHeaderSize = unsafe.Sizeof(lib.TJSString{})

// characters returns the content of a string. QuickJS stores concatenated strings as ropes, which
// are copied into a flat buffer.
func (v Value) characters() stringData {
	if v.kind() == lib.EJS_TAG_STRING {
		return v.vm.charactersAt(uintptr(v.bits))
	}
	rope := (*lib.TJSStringRope)(pointer(uintptr(v.bits)))
	all := stringData{wide: rope.Fis_wide_char != 0}
	// Traverse from left to right. QuickJS limits ropes to about 60 levels.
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

// stringOf returns a new string with the content c.
func (vm *VM) stringOf(c stringData) (lib.TJSValue, error) {
	if c.wide && isLatin(c.bytes) { // QuickJS expects equal strings to have the same width
		narrow := make([]byte, len(c.bytes)/2)
		for i := range narrow {
			narrow[i] = c.bytes[2*i]
		}
		c = stringData{bytes: narrow}
	}
	n := len(c.bytes)
	if n == 0 {
		return lib.XJS_AtomToString(vm.c.tls, vm.c.context, lib.EJS_ATOM_empty_string), nil
	}
	p := lib.Xjs_malloc_rt(vm.c.tls, vm.c.runtime, lib.Tsize_t(stringHeaderSize)+lib.Tsize_t(n)+1)
	if p == 0 {
		return lib.TJSValue{}, ErrMemory
	}
	head := uint32(n)
	if c.wide {
		head = uint32(n/2) | 1<<31
	} else {
		vm.bytes(p+stringHeaderSize, n+1)[n] = 0
	}
	(*lib.TJSRefCountHeader)(pointer(p - 4)).Fref_count = 1
	*(*[3]uint32)(pointer(p)) = [3]uint32{head}
	copy(vm.bytes(p+stringHeaderSize, n), c.bytes)
	return Value{vm, uint64(p), lib.EJS_TAG_STRING ^ lib.EJS_TAG_UNDEFINED}.js(), nil
}

func isLatin(utf16 []byte) bool {
	for i := 1; i < len(utf16); i += 2 {
		if utf16[i] != 0 {
			return false
		}
	}
	return true
}

// atomCharacters returns the text of an atom (an interned property name), and false if the atom is
// a symbol. A small integer is encoded in the atom itself and has no entry in the atom table.
func (vm *VM) atomCharacters(atom uint32) (stringData, bool) {
	if atom&lib.MJS_ATOM_TAG_INT != 0 {
		return stringData{bytes: strconv.AppendUint(nil, uint64(atom&^lib.MJS_ATOM_TAG_INT), 10)}, true
	}
	table := (*lib.TJSRuntime)(pointer(vm.c.runtime)).Fatom_array
	p := *(*uintptr)(pointer(table + uintptr(atom)*unsafe.Sizeof(uintptr(0))))
	kind := *(*uint32)(pointer(p + 4)) >> 30
	return vm.charactersAt(p), kind == lib.EJS_ATOM_TYPE_STRING
}

// fillArray grows an empty array to n undefined elements and returns their address.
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
	*o.items() = denseArray{size: uint32(n), values: p, count: uint32(n)}
	*o.slot(0) = Number(float64(n)).js() // an array's first property is its length
	return p, nil
}

// shapeTemplate is an object whose shape is reused for new objects. It keeps that shape alive.
type shapeTemplate struct {
	object object
	empty  Value // an empty object, which keeps alive the shape that every new object starts with
}

// newWithShape returns a new object with the properties of t, all undefined.
func (vm *VM) newWithShape(t shapeTemplate) (Value, error) {
	v := vm.adopt(lib.XJS_NewObject(vm.c.tls, vm.c.context))
	if v.IsUndefined() {
		return v, vm.takeDeferredError()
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
func utf8Of(c stringData) string {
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
