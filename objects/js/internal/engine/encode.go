package engine

import (
	"encoding/binary"
	"errors"
	"math"

	lib "modernc.org/libquickjs"
)

// formatVersion is the first byte of a serialized value. DESIGN.md specifies the format.
const formatVersion = 1

// Each value starts with a tag. Tags are stored on disk and must not change. 0x80 to 0xBF start a
// short Latin-1 string, and 0xC0 to 0xFF are the integers 0 to 63.
const (
	tagAbsent = iota // the end of a list of pairs, or a missing field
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
	tagPairsObject // pairs of key and value
	tagArray       // a length, then as many values
	tagSparseArray // a length, then pairs of key and value
	tagDate
	tagRegExp
	tagMap
	tagSet
	tagBuffer
	tagView
	tagError
	tagBoxed
	tagOpaque // a placeholder for a host object that is passed separately

	tagShortLatin = 0x80
	tagShortInt   = 0xC0
	shortLimit    = 64
)

// maxDepth limits the nesting of a value.
const maxDepth = 4000

// EncodeOptions configures Value.Encode.
type Encoding struct {
	Limit  int  // maximum size of the result in bytes; 0 means 64 MiB
	Stacks bool // include stack traces of errors; disable for untrusted recipients
	// Opaque is called for each instance of a class registered with VM.MarkOpaque, and reports
	// whether the caller will pass it separately. It borrows v and must not run JavaScript. If it
	// is nil, all such instances are rejected.
	Opaque func(v Value, class string) bool
}

// ErrTooLarge is returned if the encoded value would exceed EncodeOptions.Limit.
var ErrTooLarge = errors.New("engine: the value is too large")

// Encode serializes v in a format that VM.Decode of this and every later release can read. It
// accepts the same values as the structured clone algorithm and returns a DataCloneError for
// others. Class instances become plain objects.
func (v Value) Encode(options Encoding) ([]byte, error) {
	if options.Limit <= 0 {
		options.Limit = 64 << 20
	}
	e := encoder{vm: v.vm, options: options}
	if !v.IsObject() { // a primitive cannot run JavaScript
		return e.encode(v)
	}
	out, err := e.encode(v)
	if !errors.Is(err, errNeedsSlowPath) {
		return out, err
	}
	// The fast path stopped before running any JavaScript, so it is safe to start over.
	slow := encoder{vm: v.vm, options: options, slowPath: true}
	defer slow.release()
	_, failed := v.vm.execute(func() lib.TJSValue {
		out, err = slow.encode(v)
		return Undefined().js()
	})
	return out, errors.Join(failed, err)
}

// errNeedsSlowPath stops the fast path at anything that could run JavaScript.
var errNeedsSlowPath = errors.New("engine: the value has getters")

// encoder serializes one value. The fast path reads QuickJS memory directly, which is safe while no
// JavaScript runs. The slow path uses the QuickJS API and retains every visited object, so that no
// address is reused during the walk.
type encoder struct {
	vm       *VM
	options  Encoding
	out      []byte
	depth    int
	slowPath bool
	held     []Value

	objects uint64             // the next object number, assigned in preorder
	seen    map[uintptr]uint64 // object numbers by address
	shapes  map[uintptr]*encodedShape
}

// encodedShape is a shape whose keys have already been written.
type encodedShape struct {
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
	if len(e.out) > e.options.Limit {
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

func (e *encoder) text(c stringData) error {
	if len(e.out)+len(c.bytes) > e.options.Limit {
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

// object writes an object, or a reference if it was already written. The fast path does not record
// objects with a reference count of 1, which cannot occur twice.
func (e *encoder) object(v Value) error {
	o := objectOf(v)
	if e.slowPath || o.shared() {
		if number, ok := e.seen[o.address]; ok {
			e.tag(tagReference)
			e.count(number)
			return nil
		}
		if e.seen == nil {
			e.seen = map[uintptr]uint64{}
		}
		e.seen[o.address] = e.objects
		if e.slowPath {
			e.held = append(e.held, v.Dup())
		}
	}
	e.objects++
	if e.depth++; e.depth > maxDepth {
		return RangeError("The value is nested more than %d levels deep", maxDepth)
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
		return e.cloneError(v, o)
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
	if e.slowPath {
		e.tag(tagPairsObject)
		return e.pairs(v)
	}
	if o.Fclass_id != lib.EJS_CLASS_OBJECT { // an arguments object stores its elements separately
		return errNeedsSlowPath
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

// newShape writes the header and keys of the first object of a shape.
func (e *encoder) newShape(o object) (*encodedShape, error) {
	s := &encodedShape{number: uint64(len(e.shapes))}
	properties := o.properties()
	for i, p := range properties {
		if p.atom == 0 || !p.is(lib.MJS_PROP_ENUMERABLE) {
			continue
		}
		if p.is(lib.MJS_PROP_TMASK) {
			return nil, errNeedsSlowPath
		}
		if _, isString := e.vm.atomCharacters(p.atom); isString {
			s.slots = append(s.slots, int32(i))
		}
	}
	if e.shapes == nil {
		e.shapes = map[uintptr]*encodedShape{}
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
	if !e.slowPath {
		return errNeedsSlowPath
	}
	e.tag(tagSparseArray)
	e.count(uint64(length))
	return e.pairs(v)
}

// item writes an element of a dense array. A getter may have removed it in the meantime.
func (e *encoder) item(o object, i int) error {
	items := *o.items()
	if uint32(i) >= items.count {
		e.tag(tagAbsent)
		return nil
	}
	v := e.vm.value(*valueAt(items.values, i))
	if e.slowPath {
		e.held = append(e.held, v.Dup())
	}
	return e.value(v)
}

// pairs writes an object's properties on the slow path. Each getter may delete later properties.
func (e *encoder) pairs(v Value) error {
	names, err := v.keys()
	if err != nil {
		return err
	}
	defer e.vm.freeAtoms(names)
	for _, atom := range names {
		descriptor := lib.XJS_GetOwnProperty(e.vm.c.tls, e.vm.c.context, 0, v.js(), atom)
		if descriptor < 0 {
			return e.vm.takeException()
		}
		if descriptor == 0 {
			continue
		}
		property := lib.XGetProperty(e.vm.c.tls, e.vm.c.context, v.js(), atom)
		if int32(property.Ftag) == lib.EJS_TAG_EXCEPTION {
			return e.vm.takeException()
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
