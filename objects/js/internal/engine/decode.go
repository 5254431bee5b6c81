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
// and allocates in proportion to len(b). The opaque values replace, in order, the objects that
// EncodeOptions.Opaque accepted.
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
	b, err := v.Encode(Encoding{Limit: maxClone, Stacks: true})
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
	objects []Value // by object number; retained because a duplicate key could otherwise free one
	opaque  []Value // not yet used by a placeholder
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

// bytes returns the next n bytes.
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

// count reads a number of items, each of which occupies at least one byte.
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

// object reads the object that follows tag. Its number is assigned before those of its contents.
func (d *decoder) object(tag byte) (Value, error) {
	number := len(d.objects)
	d.objects = append(d.objects, Value{})
	begin := func(v Value) Value { // makes v available to references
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
