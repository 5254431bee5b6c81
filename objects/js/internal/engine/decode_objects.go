package engine

import (
	"math"

	lib "modernc.org/libquickjs"
)

// shaped reads an object that refers to a shape. The first object of each shape includes the keys.
func (d *decoder) shaped(begin func(Value) Value) (Value, error) {
	number, err := d.uvarint()
	if err != nil {
		return Value{}, err
	}
	if number > uint64(len(d.shapes)) {
		return Value{}, d.malformed("unknown shape")
	}
	if number == uint64(len(d.shapes)) {
		if err := d.shape(); err != nil {
			return Value{}, err
		}
	}
	s := d.shapes[number]
	if len(s.atoms) > len(d.in) {
		return Value{}, d.malformed("object exceeds the input")
	}
	var v Value
	switch {
	case s.first.IsUndefined():
		v, err = d.withKeys(s)
	default:
		v, err = d.vm.newWithShape(shapeSource{objectOf(s.first), d.empty})
	}
	if err != nil {
		return Value{}, err
	}
	begin(v)
	o := objectOf(v)
	direct := len(o.properties()) == len(s.atoms)
	for i, atom := range s.atoms {
		w, err := d.value()
		if err != nil {
			return d.finish(v, err)
		}
		if direct {
			*o.slot(i) = w.js()
		} else {
			d.vm.put(v, atom, w)
		}
	}
	return d.finish(v, nil)
}

func (d *decoder) shape() error {
	n, err := d.count()
	if err != nil {
		return err
	}
	s := &decodedShape{}
	d.shapes = append(d.shapes, s)
	for range n {
		atom, err := d.key()
		if err != nil {
			return err
		}
		s.atoms = append(s.atoms, atom)
	}
	return nil
}

// key reads a property's name.
func (d *decoder) key() (lib.TJSAtom, error) {
	name, err := d.value()
	if err != nil {
		return 0, err
	}
	defer name.Free()
	if name.Type() != TypeString {
		return 0, d.malformed("key is not a string")
	}
	atom := lib.XJS_ValueToAtom(d.vm.c.tls, d.vm.c.context, name.js())
	if atom == lib.MJS_ATOM_NULL {
		d.vm.recordOutOfMemory()
		return 0, d.vm.takeDeferredError()
	}
	return atom, nil
}

// withKeys creates the first object of a shape. Later objects reuse its QuickJS shape if that can
// be shared.
func (d *decoder) withKeys(s *decodedShape) (Value, error) {
	v := d.vm.Object()
	for _, atom := range s.atoms {
		d.vm.put(v, atom, Undefined())
	}
	if err := d.vm.takeDeferredError(); err != nil {
		v.Free()
		return Value{}, err
	}
	o := objectOf(v)
	if (*lib.TJSShape)(pointer(o.Fshape)).Fis_hashed != 0 && len(o.properties()) == len(s.atoms) {
		s.first = v.Dup()
	}
	return v, nil
}

// put defines a property on an object that user code has not seen, and takes ownership of w.
func (vm *VM) put(v Value, atom lib.TJSAtom, w Value) {
	if v.IsUndefined() {
		w.Free()
		return
	}
	if lib.XJS_DefinePropertyValue(vm.c.tls, vm.c.context, v.js(), atom, w.js(), lib.MJS_PROP_C_W_E) < 0 {
		vm.recordOutOfMemory()
	}
}

func (d *decoder) pairs(v Value) error {
	for len(d.in) > 0 && d.in[0] != tagAbsent {
		atom, err := d.key()
		if err != nil {
			return err
		}
		w, err := d.value()
		if err == nil {
			d.vm.put(v, atom, w)
		}
		lib.XJS_FreeAtom(d.vm.c.tls, d.vm.c.context, atom)
		if err != nil {
			return err
		}
	}
	_, err := d.byte()
	return err
}

func (d *decoder) array(begin func(Value) Value) (Value, error) {
	n, err := d.count()
	if err != nil {
		return Value{}, err
	}
	v := begin(d.vm.Array())
	if v.IsUndefined() {
		return d.finish(v, nil)
	}
	first, err := d.vm.fillArray(v, n)
	var holes []int
	for i := 0; err == nil && i < n; i++ {
		if len(d.in) > 0 && d.in[0] == tagAbsent {
			d.in = d.in[1:]
			holes = append(holes, i)
			continue
		}
		var w Value
		if w, err = d.value(); err == nil {
			*valueAt(first, i) = w.js()
		}
	}
	if err == nil {
		for _, i := range holes {
			if lib.XJS_DeletePropertyInt64(d.vm.c.tls, d.vm.c.context, v.js(), int64(i), 0) < 0 {
				d.vm.recordOutOfMemory()
			}
		}
	}
	return d.finish(v, err)
}

// sparseArray reads an array with holes or named properties. QuickJS allocates only the elements
// that are present.
func (d *decoder) sparseArray(begin func(Value) Value) (Value, error) {
	n, err := d.uvarint()
	if err != nil {
		return Value{}, err
	}
	if n > math.MaxUint32 {
		return Value{}, d.malformed("array too long")
	}
	v := begin(d.vm.Array())
	if v.IsUndefined() {
		return d.finish(v, nil)
	}
	if lib.XSetProperty(d.vm.c.tls, d.vm.c.context, v.js(), lib.EJS_ATOM_length, Number(float64(n)).js()) < 0 {
		d.vm.recordOutOfMemory()
	}
	return d.finish(v, d.pairs(v))
}

func (d *decoder) collection(isMap bool, begin func(Value) Value) (Value, error) {
	n, err := d.count()
	if err != nil {
		return Value{}, err
	}
	constructor, add, args := d.vm.intrinsics.setClass, d.vm.intrinsics.setAdd, 1
	if isMap {
		constructor, add, args = d.vm.intrinsics.mapClass, d.vm.intrinsics.mapSet, 2
	}
	v, err := constructor.New()
	if err != nil {
		return Value{}, err
	}
	begin(v)
	for range n {
		var entry [2]Value
		for i := range args {
			if entry[i], err = d.value(); err != nil {
				entry[0].Free()
				return d.finish(v, err)
			}
		}
		result, err := add.Call(v, entry[:args]...)
		entry[0].Free()
		entry[1].Free()
		result.Free()
		if err != nil {
			return d.finish(v, err)
		}
	}
	return d.finish(v, nil)
}

func (d *decoder) error(begin func(Value) Value) (Value, error) {
	kind, err := d.byte()
	if err != nil {
		return Value{}, err
	}
	names := errorNames()
	if int(kind) >= len(names) {
		return Value{}, d.malformed("unknown error type")
	}
	v := begin(d.vm.newNativeError(names[kind]))
	for _, name := range []string{"message", "stack", "cause"} {
		if len(d.in) > 0 && d.in[0] == tagAbsent {
			d.in = d.in[1:]
			continue
		}
		field, err := d.value()
		if err != nil {
			return d.finish(v, err)
		}
		v.Hide(name, field)
	}
	return d.finish(v, nil)
}

// leaf reads an object that cannot contain a reference to itself.
func (d *decoder) leaf(tag byte) (Value, error) {
	vm := d.vm
	switch tag {
	case tagDate:
		f, err := d.float()
		if err != nil {
			return Value{}, err
		}
		return vm.adopt(lib.XJS_NewDate(vm.c.tls, vm.c.context, f)), nil
	case tagBuffer:
		n, err := d.uvarint()
		if err != nil {
			return Value{}, err
		}
		b, err := d.bytes(n)
		if err != nil {
			return Value{}, err
		}
		return vm.Bytes(b), nil
	case tagBoxed:
		primitive, err := d.value()
		if err != nil {
			return Value{}, err
		}
		defer primitive.Free()
		if primitive.IsNullish() || primitive.IsObject() {
			return Value{}, d.malformed("boxed value is not a primitive")
		}
		return vm.intrinsics.object.Call(Value{}, primitive)
	case tagRegExp:
		return d.regexp()
	case tagView:
		return d.view()
	}
	return Value{}, d.malformed("unknown tag")
}

func (d *decoder) regexp() (Value, error) {
	source, err := d.value()
	if err != nil {
		return Value{}, err
	}
	defer source.Free()
	flags, err := d.value()
	if err != nil {
		return Value{}, err
	}
	defer flags.Free()
	if source.Type() != TypeString || flags.Type() != TypeString {
		return Value{}, d.malformed("RegExp source or flags are not strings")
	}
	constructor := d.vm.value((*lib.TJSContext)(pointer(d.vm.c.context)).Fregexp_ctor)
	return constructor.New(source, flags)
}

func (d *decoder) view() (Value, error) {
	kind, err := d.byte()
	if err != nil {
		return Value{}, err
	}
	if kind > lib.EJS_CLASS_DATAVIEW-lib.EJS_CLASS_UINT8C_ARRAY {
		return Value{}, d.malformed("unknown view type")
	}
	offset, err := d.uvarint()
	if err != nil {
		return Value{}, err
	}
	length, err := d.uvarint()
	if err != nil {
		return Value{}, err
	}
	buffer, err := d.value()
	if err != nil {
		return Value{}, err
	}
	defer buffer.Free()
	b, ok := buffer.View()
	size := uint64(len(b))
	if !ok || objectOf(buffer).Fclass_id != lib.EJS_CLASS_ARRAY_BUFFER || offset > size || length > size-offset {
		return Value{}, d.malformed("view out of bounds")
	}
	if kind == lib.EJS_CLASS_DATAVIEW-lib.EJS_CLASS_UINT8C_ARRAY {
		return d.vm.intrinsics.dataView.New(buffer, Number(float64(offset)), Number(float64(length)))
	}
	width := elementSize(kind)
	if offset%width != 0 || length%width != 0 {
		return Value{}, d.malformed("misaligned view")
	}
	args := d.vm.c.tls.Alloc(3 * int(valueSize))
	defer d.vm.c.tls.Free(3 * int(valueSize))
	*valueAt(args, 0), *valueAt(args, 1) = buffer.js(), Number(float64(offset)).js()
	*valueAt(args, 2) = Number(float64(length / width)).js()
	return d.vm.adopt(lib.XJS_NewTypedArray(d.vm.c.tls, d.vm.c.context, 3, args, lib.TJSTypedArrayEnum(kind))), nil
}

// elementSize returns the size of an element of a typed array. The kinds are in the engine's order: uint8 clamped, int8, uint8,
// int16, uint16, int32, uint32, int64, uint64, float16, float32, float64.
func elementSize(kind byte) uint64 {
	return [...]uint64{1, 1, 1, 2, 2, 4, 4, 8, 8, 2, 4, 8}[kind]
}
