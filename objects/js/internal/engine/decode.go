package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"

	lib "modernc.org/libquickjs"
)

// ErrMalformed is returned by Decode for input that Encode cannot have produced.
var ErrMalformed = errors.New("engine: malformed value")

// Decode deserializes the output of Encode. It is safe for untrusted input: it runs no user code
// and allocates in proportion to len(b). Encode writes a placeholder for each object that
// EncodeOptions.Opaque accepts; Decode fills those placeholders from opaque, in order.
func (vm *VM) Decode(b []byte, opaque ...Value) (Value, error) {
	if len(b) == 0 {
		return Value{}, fmt.Errorf("%w: empty input", ErrMalformed)
	}
	if b[0] != formatVersion {
		return Value{}, fmt.Errorf("%w: unknown format version %d, probably written by a newer release", ErrMalformed, b[0])
	}
	d := decoder{vm: vm, in: b[1:], opaque: opaque}
	v, err := vm.execute(func() lib.TJSValue {
		d.empty = vm.Object()
		defer d.release()
		v, err := d.value()
		if err == nil && len(d.in) > 0 {
			v.Free()
			err = d.malformed("trailing bytes")
		}
		if err != nil {
			d.failed = err
			return Undefined().js()
		}
		return v.js()
	})
	if d.failed != nil {
		return Value{}, d.failed
	}
	return v, err
}

// Clone returns a structured clone of v.
func (v Value) Clone() (Value, error) {
	b, err := v.Encode(EncodeOptions{Limit: maxClone, Stacks: true})
	switch {
	case err != nil:
		return Value{}, err
	case v.vm == nil:
		return v, nil
	}
	return v.vm.Decode(b)
}

const maxClone = 1 << 30 // in practice the VM's memory limit applies first

// decoder deserializes one value. It creates each object before its contents, so that cyclic
// references resolve.
type decoder struct {
	vm      *VM
	in      []byte
	depth   int
	objects []Value // indexed by object number; holds references, so that a duplicate key cannot free an object
	opaque  []Value // the values for the remaining placeholders
	shapes  []*decodedShape
	empty   Value
	failed  error
}

// decodedShape is a list of property names shared by several objects.
type decodedShape struct {
	atoms []lib.TJSAtom
	first Value // the object to copy the shape from; undefined if the shape cannot be shared
}

func (d *decoder) release() {
	d.empty.Free()
	for _, v := range d.objects {
		v.Free()
	}
	for _, s := range d.shapes {
		d.vm.freeAtoms(s.atoms)
		s.first.Free()
	}
}

func (d *decoder) malformed(what string) error {
	return fmt.Errorf("%w: %s, %d bytes before the end", ErrMalformed, what, len(d.in))
}

func (d *decoder) bytes(n uint64) ([]byte, error) {
	if n > uint64(len(d.in)) {
		return nil, d.malformed("unexpected end of input")
	}
	b := d.in[:n]
	d.in = d.in[n:]
	return b, nil
}

func (d *decoder) byte() (byte, error) {
	b, err := d.bytes(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

func (d *decoder) uvarint() (uint64, error) {
	n, size := binary.Uvarint(d.in)
	if size <= 0 || size > 1 && d.in[size-1] == 0 {
		return 0, d.malformed("invalid varint")
	}
	d.in = d.in[size:]
	return n, nil
}

// count reads an item count. Each item takes at least one byte, so a count larger than the
// remaining input is an error.
func (d *decoder) count() (int, error) {
	n, err := d.uvarint()
	if err == nil && n > uint64(len(d.in)) {
		err = d.malformed("count exceeds the input")
	}
	return int(n), err
}

func (d *decoder) float() (float64, error) {
	b, err := d.bytes(8)
	if err != nil {
		return 0, err
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(b)), nil
}

func (d *decoder) value() (Value, error) {
	tag, err := d.byte()
	if err != nil {
		return Value{}, err
	}
	switch {
	case tag >= tagShortInt:
		return Number(float64(tag - tagShortInt)), nil
	case tag >= tagShortLatin:
		return d.text(uint64(tag-tagShortLatin), false)
	}
	switch tag {
	case tagUndefined:
		return Undefined(), nil
	case tagNull:
		return Null(), nil
	case tagFalse, tagTrue:
		return Bool(tag == tagTrue), nil
	case tagInt:
		i, size := binary.Varint(d.in)
		if size <= 0 || size > 1 && d.in[size-1] == 0 || int64(int32(i)) != i {
			return Value{}, d.malformed("invalid int32")
		}
		d.in = d.in[size:]
		return Number(float64(i)), nil
	case tagFloat:
		f, err := d.float()
		return Number(f), err
	case tagOpaque:
		return d.nextOpaque()
	case tagBigInt:
		return d.bigInt()
	case tagLatin, tagWide:
		n, err := d.uvarint()
		if err != nil {
			return Value{}, err
		}
		return d.text(n, tag == tagWide)
	case tagReference:
		n, err := d.uvarint()
		if err != nil || n >= uint64(len(d.objects)) || d.objects[n].IsUndefined() {
			return Value{}, errors.Join(err, d.malformed("invalid object reference"))
		}
		return d.objects[n].Dup(), nil
	}
	if d.depth++; d.depth > maxDepth {
		return Value{}, d.malformed("nesting too deep")
	}
	defer func() { d.depth-- }()
	return d.object(tag)
}

func (d *decoder) text(n uint64, wide bool) (Value, error) {
	if wide {
		if n > uint64(len(d.in)) {
			return Value{}, d.malformed("unexpected end of input")
		}
		n *= 2
	}
	b, err := d.bytes(n)
	if err != nil {
		return Value{}, err
	}
	v, err := d.vm.stringOf(stringData{b, wide})
	return d.vm.value(v), err
}

func (d *decoder) bigInt() (Value, error) {
	n, err := d.uvarint()
	if err != nil {
		return Value{}, err
	}
	b, err := d.bytes(n >> 1)
	if err != nil {
		return Value{}, err
	}
	i := new(big.Int).SetBytes(b)
	if n&1 != 0 {
		i.Neg(i)
	}
	v := d.vm.BigInt(i)
	return v, d.vm.takeDeferredError()
}

// object decodes an object of the given tag. An object is numbered before the objects inside it.
func (d *decoder) object(tag byte) (Value, error) {
	number := len(d.objects)
	d.objects = append(d.objects, Value{})
	begin := func(v Value) Value { // registers v, so that back-references can find it
		d.objects[number] = v.Dup()
		return v
	}
	var v Value
	var err error
	switch tag {
	case tagObject:
		return d.shaped(begin)
	case tagPairsObject:
		v = begin(d.vm.Object())
		err = d.pairs(v)
	case tagArray:
		return d.array(begin)
	case tagSparseArray:
		return d.sparseArray(begin)
	case tagMap, tagSet:
		return d.collection(tag == tagMap, begin)
	case tagError:
		return d.error(begin)
	default:
		v, err = d.leaf(tag)
		begin(v)
	}
	return d.finish(v, err)
}

// finish returns v, or frees it if decoding its contents failed.
func (d *decoder) finish(v Value, err error) (Value, error) {
	if err == nil {
		err = d.vm.takeDeferredError()
	}
	if err != nil {
		v.Free()
		return Value{}, err
	}
	return v, nil
}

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
		v, err = d.vm.newWithShape(shapeTemplate{objectOf(s.first), d.empty})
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
		v.SetHidden(name, field)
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

func (d *decoder) nextOpaque() (Value, error) {
	if len(d.opaque) == 0 {
		return Value{}, d.malformed("placeholder without an object")
	}
	v := d.opaque[0]
	d.opaque = d.opaque[1:]
	d.objects = append(d.objects, v.Dup())
	return v.Dup(), nil
}
