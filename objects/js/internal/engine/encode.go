package engine

import (
	"encoding/binary"
	"errors"
	"math"

	lib "modernc.org/libquickjs"
)

// The form of a structured value, version 1: the version's byte, then one value. DESIGN.md has the whole.
const formatVersion = 1

// What a value begins with. 0x80 to 0xBF is a short Latin-1 string, 0xC0 to 0xFF a number from 0 to 63.
const (
	tagAbsent = iota // the end of pairs; a field that is not there
	tagUndefined
	tagNull
	tagFalse
	tagTrue
	tagInt
	tagFloat
	tagBigInt
	tagLatin
	tagWide
	tagReference
	tagObject      // a shape, then its values
	tagLooseObject // pairs of key and value
	tagArray       // a length, then as many values
	tagLooseArray  // a length, then pairs of key and value: an array with holes or names
	tagDate
	tagRegExp
	tagMap
	tagSet
	tagBuffer
	tagView
	tagError
	tagBoxed
	tagOpaque // the next of the objects that travel beside the value

	tagShortLatin = 0x80
	tagShortInt   = 0xC0
	shortLimit    = 64
)

// maxDepth bounds how deep values may be in each other.
const maxDepth = 4000

// Encoding says how Value.Encode works.
type Encoding struct {
	Limit  int  // of the result, in bytes; 0 is 64 MiB
	Stacks bool // errors keep their stacks; leave them out of what others get to see
	// Opaque is offered each object of a class given to VM.Opaque, and reports whether the caller will send it by other means.
	// It borrows v and must not run JavaScript. nil refuses them all.
	Opaque func(v Value, class string) bool
}

// ErrTooLarge says that an encoded value would be larger than Encoding.Limit.
var ErrTooLarge = errors.New("engine: the value is too large")

// Encode returns the value in the form that VM.Decode reads, of this and of all later versions. It takes what the structured
// clone algorithm takes, and fails for the rest with an Error named DataCloneError. Prototypes are lost: an instance of
// a class becomes a plain object.
func (v Value) Encode(how Encoding) ([]byte, error) {
	if how.Limit <= 0 {
		how.Limit = 64 << 20
	}
	e := encoder{vm: v.vm, how: how}
	if !v.IsObject() { // nothing in it can run
		return e.encode(v)
	}
	out, err := e.encode(v)
	if !errors.Is(err, errCareful) {
		return out, err
	}
	// A getter, or something else that runs JavaScript, is in the value. Nothing ran yet.
	careful := encoder{vm: v.vm, how: how, careful: true}
	defer careful.release()
	_, failed := v.vm.execute(func() lib.TJSValue {
		out, err = careful.encode(v)
		return Undefined().js()
	})
	return out, errors.Join(failed, err)
}

// errCareful ends a fast walk at what may run JavaScript.
var errCareful = errors.New("engine: the value has getters")

// encoder walks through a value. A fast walk reads the engine's memory, which nothing changes meanwhile. A careful walk asks the
// engine for each property, and keeps each object that it met, so that none can be mistaken for another at the same address.
type encoder struct {
	vm      *VM
	how     Encoding
	out     []byte
	depth   int
	careful bool
	held    []Value

	objects uint64             // numbered in the order in which they begin
	seen    map[uintptr]uint64 // those that can be met again
	shapes  map[uintptr]*shape
}

// shape is what objects with the same properties have in common.
type shape struct {
	number uint64
	slots  []int32 // of the properties to be written
}

func (e *encoder) encode(v Value) ([]byte, error) {
	e.out = append(make([]byte, 0, 64), formatVersion)
	if err := e.value(v); err != nil {
		return nil, err
	}
	return e.out, nil
}

func (e *encoder) release() {
	for _, v := range e.held {
		v.Free()
	}
}

func (e *encoder) tag(tag byte)   { e.out = append(e.out, tag) }
func (e *encoder) count(n uint64) { e.out = binary.AppendUvarint(e.out, n) }
func (e *encoder) float(f float64) {
	e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
}

func (e *encoder) value(v Value) error {
	if len(e.out) > e.how.Limit {
		return ErrTooLarge
	}
	switch v.kind() {
	case lib.EJS_TAG_UNDEFINED:
		e.tag(tagUndefined)
	case lib.EJS_TAG_NULL:
		e.tag(tagNull)
	case lib.EJS_TAG_BOOL:
		e.tag(tagFalse + byte(v.bits&1))
	case lib.EJS_TAG_INT:
		i := int32(uint32(v.bits))
		if i >= 0 && i < shortLimit {
			e.tag(tagShortInt + byte(i))
			return nil
		}
		e.tag(tagInt)
		e.out = binary.AppendVarint(e.out, int64(i))
	case lib.EJS_TAG_FLOAT64:
		e.tag(tagFloat)
		e.float(math.Float64frombits(v.bits))
	case lib.EJS_TAG_SHORT_BIG_INT, lib.EJS_TAG_BIG_INT:
		i := v.BigInt()
		e.tag(tagBigInt)
		magnitude := i.Bytes()
		e.count(uint64(len(magnitude))<<1 | uint64(uint32(i.Sign())>>31))
		e.out = append(e.out, magnitude...)
	case lib.EJS_TAG_STRING, lib.EJS_TAG_STRING_ROPE:
		return e.text(v.characters())
	case lib.EJS_TAG_SYMBOL:
		return notCloned("Symbol(" + utf8Of(v.vm.charactersAt(uintptr(v.bits))) + ")")
	case lib.EJS_TAG_OBJECT:
		return e.object(v)
	}
	return nil
}

func (e *encoder) text(c characters) error {
	if len(e.out)+len(c.bytes) > e.how.Limit {
		return ErrTooLarge
	}
	switch n := len(c.bytes); {
	case c.wide:
		e.tag(tagWide)
		e.count(uint64(n / 2))
	case n < shortLimit:
		e.tag(tagShortLatin + byte(n))
	default:
		e.tag(tagLatin)
		e.count(uint64(n))
	}
	e.out = append(e.out, c.bytes...)
	return nil
}

// object writes an object, or a reference to it if it was there before. On a fast walk an object that only one reference leads
// to needs no place in the table.
func (e *encoder) object(v Value) error {
	o := objectOf(v)
	if e.careful || o.shared() {
		if number, ok := e.seen[o.address]; ok {
			e.tag(tagReference)
			e.count(number)
			return nil
		}
		if e.seen == nil {
			e.seen = map[uintptr]uint64{}
		}
		e.seen[o.address] = e.objects
		if e.careful {
			e.held = append(e.held, v.Dup())
		}
	}
	e.objects++
	if e.depth++; e.depth > maxDepth {
		return RangeError("The value has more than %d levels", maxDepth)
	}
	err := e.content(v, o)
	e.depth--
	return err
}

func (e *encoder) content(v Value, o object) error {
	switch class := int(o.Fclass_id); class {
	case lib.EJS_CLASS_OBJECT, lib.EJS_CLASS_ARGUMENTS, lib.EJS_CLASS_MAPPED_ARGUMENTS:
		return e.plain(v, o)
	case lib.EJS_CLASS_ARRAY:
		return e.array(v, o)
	case lib.EJS_CLASS_DATE:
		e.tag(tagDate)
		e.float(e.vm.value(*valueAt(contentOf(o), 0)).Float())
		return nil
	case lib.EJS_CLASS_NUMBER, lib.EJS_CLASS_STRING, lib.EJS_CLASS_BOOLEAN, lib.EJS_CLASS_BIG_INT:
		e.tag(tagBoxed)
		return e.value(e.vm.value(*valueAt(contentOf(o), 0)))
	case lib.EJS_CLASS_REGEXP:
		return e.regexp(o)
	case lib.EJS_CLASS_MAP, lib.EJS_CLASS_SET:
		return e.collection(o, class == lib.EJS_CLASS_MAP)
	case lib.EJS_CLASS_ARRAY_BUFFER:
		return e.buffer(v, o)
	case lib.EJS_CLASS_ERROR:
		return e.error(v)
	default:
		if class >= lib.EJS_CLASS_UINT8C_ARRAY && class <= lib.EJS_CLASS_DATAVIEW {
			return e.view(v, o)
		}
		return e.refuse(v, o)
	}
}

// plain writes an object's own enumerable properties with string names.
func (e *encoder) plain(v Value, o object) error {
	s, ok := e.shapes[o.Fshape]
	if !ok {
		if class := e.vm.opaqueClass(o); class != "" {
			return e.opaque(v, class)
		}
	}
	if e.careful {
		e.tag(tagLooseObject)
		return e.pairs(v)
	}
	if o.Fclass_id != lib.EJS_CLASS_OBJECT { // arguments are not among the properties
		return errCareful
	}
	if ok {
		e.tag(tagObject)
		e.count(s.number)
	} else {
		var err error
		if s, err = e.newShape(o); err != nil {
			return err
		}
	}
	for _, slot := range s.slots {
		if err := e.value(e.vm.value(*o.slot(int(slot)))); err != nil {
			return err
		}
	}
	return nil
}

// newShape writes an object's head with its keys, for the objects behind it, too.
func (e *encoder) newShape(o object) (*shape, error) {
	s := &shape{number: uint64(len(e.shapes))}
	properties := o.properties()
	for i, p := range properties {
		if p.atom == 0 || !p.is(lib.MJS_PROP_ENUMERABLE) {
			continue
		}
		if p.is(lib.MJS_PROP_TMASK) {
			return nil, errCareful
		}
		if _, isString := e.vm.atomCharacters(p.atom); isString {
			s.slots = append(s.slots, int32(i))
		}
	}
	if e.shapes == nil {
		e.shapes = map[uintptr]*shape{}
	}
	e.shapes[o.Fshape] = s
	e.tag(tagObject)
	e.count(s.number)
	e.count(uint64(len(s.slots)))
	for _, slot := range s.slots {
		name, _ := e.vm.atomCharacters(properties[slot].atom)
		if err := e.text(name); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (e *encoder) array(v Value, o object) error {
	items := *o.items()
	length := e.vm.value(*o.slot(0)).Float()
	named := len(o.properties()) > 1
	if !named && float64(items.count) == length {
		e.tag(tagArray)
		e.count(uint64(items.count))
		for i := range int(items.count) {
			if err := e.item(o, i); err != nil {
				return err
			}
		}
		return nil
	}
	if !e.careful {
		return errCareful
	}
	e.tag(tagLooseArray)
	e.count(uint64(length))
	return e.pairs(v)
}

// item writes an item of an array that was dense when it began. It may be gone by now.
func (e *encoder) item(o object, i int) error {
	items := *o.items()
	if uint32(i) >= items.count {
		e.tag(tagAbsent)
		return nil
	}
	v := e.vm.value(*valueAt(items.values, i))
	if e.careful {
		e.held = append(e.held, v.Dup())
	}
	return e.value(v)
}

// pairs writes the properties of an object as the engine gives them: each may run JavaScript that removes the next.
func (e *encoder) pairs(v Value) error {
	names, err := v.keys()
	if err != nil {
		return err
	}
	defer e.vm.freeAtoms(names)
	for _, atom := range names {
		descriptor := lib.XJS_GetOwnProperty(e.vm.c.tls, e.vm.c.context, 0, v.js(), atom)
		if descriptor < 0 {
			return e.vm.caught()
		}
		if descriptor == 0 {
			continue
		}
		property := lib.XGetProperty(e.vm.c.tls, e.vm.c.context, v.js(), atom)
		if int32(property.Ftag) == lib.EJS_TAG_EXCEPTION {
			return e.vm.caught()
		}
		w := e.vm.value(property)
		e.held = append(e.held, w)
		name, _ := e.vm.atomCharacters(atom)
		if err := e.text(name); err != nil {
			return err
		}
		if err := e.value(w); err != nil {
			return err
		}
	}
	e.tag(tagAbsent)
	return nil
}
