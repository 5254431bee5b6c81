package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"

	lib "modernc.org/libquickjs"
)

// ErrMalformed says that bytes are no value that Encode wrote.
var ErrMalformed = errors.New("engine: malformed value")

// Decode returns the value that Encode wrote. Whatever the bytes are, it runs no program and takes memory only in proportion
// to them. opaque stands in for the objects that Encoding.Opaque has accepted, in their order.
func (vm *VM) Decode(b []byte, opaque ...Value) (Value, error) {
	if len(b) == 0 {
		return Value{}, fmt.Errorf("%w: it is empty", ErrMalformed)
	}
	if b[0] != formatVersion {
		return Value{}, fmt.Errorf("%w: version %d is unknown here; a newer program wrote it", ErrMalformed, b[0])
	}
	d := decoder{vm: vm, in: b[1:], opaque: opaque}
	v, err := vm.execute(func() lib.TJSValue {
		d.empty = vm.Object()
		defer d.release()
		v, err := d.value()
		if err == nil && len(d.in) > 0 {
			v.Free()
			err = d.malformed("bytes are left")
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

// Clone returns a structured clone of the value: what Decode makes of what Encode writes.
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

const maxClone = 1 << 30 // the VM's own bound comes before

// decoder makes values of the engine. Objects are made before what is in them, so that references find them.
type decoder struct {
	vm      *VM
	in      []byte
	depth   int
	objects []Value // held until the end: a later pair with the same key could take them out of where they are
	opaque  []Value // that no placeholder has taken yet
	shapes  []*keys
	empty   Value
	failed  error
}

// keys are the properties of objects that look the same.
type keys struct {
	atoms []lib.TJSAtom
	first Value // an object that has them; undefined: none can be copied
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
	return fmt.Errorf("%w: %s, %d bytes before its end", ErrMalformed, what, len(d.in))
}

// bytes returns the next n bytes.
func (d *decoder) bytes(n uint64) ([]byte, error) {
	if n > uint64(len(d.in)) {
		return nil, d.malformed("it ends too early")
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

func (d *decoder) number() (uint64, error) {
	n, size := binary.Uvarint(d.in)
	if size <= 0 || size > 1 && d.in[size-1] == 0 {
		return 0, d.malformed("no number in its shortest form")
	}
	d.in = d.in[size:]
	return n, nil
}

// count returns a number of things of which each takes at least one byte.
func (d *decoder) count() (int, error) {
	n, err := d.number()
	if err == nil && n > uint64(len(d.in)) {
		err = d.malformed("a count is too large")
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
			return Value{}, d.malformed("no 32-bit number")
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
		n, err := d.number()
		if err != nil {
			return Value{}, err
		}
		return d.text(n, tag == tagWide)
	case tagReference:
		n, err := d.number()
		if err != nil || n >= uint64(len(d.objects)) || d.objects[n].IsUndefined() {
			return Value{}, errors.Join(err, d.malformed("a reference to nothing"))
		}
		return d.objects[n].Dup(), nil
	}
	if d.depth++; d.depth > maxDepth {
		return Value{}, d.malformed("too many levels")
	}
	defer func() { d.depth-- }()
	return d.object(tag)
}

func (d *decoder) text(n uint64, wide bool) (Value, error) {
	if wide {
		if n > uint64(len(d.in)) {
			return Value{}, d.malformed("it ends too early")
		}
		n *= 2
	}
	b, err := d.bytes(n)
	if err != nil {
		return Value{}, err
	}
	v, err := d.vm.stringOf(characters{b, wide})
	return d.vm.value(v), err
}

func (d *decoder) bigInt() (Value, error) {
	n, err := d.number()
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
	return v, d.vm.takeFault()
}

// object reads an object behind its tag. It has the next number, whatever is in it.
func (d *decoder) object(tag byte) (Value, error) {
	number := len(d.objects)
	d.objects = append(d.objects, Value{})
	begin := func(v Value) Value { // v can be referred to from here on
		d.objects[number] = v.Dup()
		return v
	}
	var v Value
	var err error
	switch tag {
	case tagObject:
		return d.shaped(begin)
	case tagLooseObject:
		v = begin(d.vm.Object())
		err = d.pairs(v)
	case tagArray:
		return d.array(begin)
	case tagLooseArray:
		return d.looseArray(begin)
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

// finish returns v, or gives it up if something in it is wrong.
func (d *decoder) finish(v Value, err error) (Value, error) {
	if err == nil {
		err = d.vm.takeFault()
	}
	if err != nil {
		v.Free()
		return Value{}, err
	}
	return v, nil
}
