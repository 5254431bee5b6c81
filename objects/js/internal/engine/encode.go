package engine

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"unsafe"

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
	tagArray       // a length, then that many values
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
type EncodeOptions struct {
	Limit  int  // maximum size of the result in bytes; 0 means 64 MiB
	Stacks bool // include stack traces of errors; disable for untrusted recipients
	// Opaque is called for each instance v of a class registered with VM.MarkOpaque, and with
	// ClassReference for each function and proxy. If it returns true, Encode writes a placeholder and
	// the caller must transfer v separately. If it returns false or is nil, Encode fails. Opaque
	// borrows v and must not run JavaScript.
	Opaque func(v Value, class string) bool
}

// ClassReference is the class that EncodeOptions.Opaque gets for a function or proxy.
const ClassReference = "Reference"

// ErrTooLarge is returned if the encoded value would exceed EncodeOptions.Limit.
var ErrTooLarge = errors.New("engine: the value is too large")

// Encode serializes v in a format that VM.Decode of this and every later release can read. It
// accepts the same values as the structured clone algorithm and returns a DataCloneError for
// others. Class instances become plain objects.
func (v Value) Encode(options EncodeOptions) ([]byte, error) {
	if options.Limit <= 0 {
		options.Limit = 64 << 20
	}
	e := encoder{vm: v.vm, options: options}
	if !v.IsObject() { // encoding a primitive never runs JavaScript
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
	options  EncodeOptions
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
	slots  []int32 // slot indexes of the properties to write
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

// object writes an object, or a back-reference if it was already written. An object with a
// reference count of 1 cannot occur twice, so the fast path does not remember it.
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
		if e.options.Opaque != nil && (class == lib.EJS_CLASS_PROXY || v.Type() == TypeFunction) {
			return e.opaque(v, ClassReference)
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

// item writes element i of a dense array, or a hole if a getter has shortened the array meanwhile.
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

// contentOf returns the address of an object's class-specific data.
func contentOf(o object) uintptr { return o.address + unsafe.Offsetof(lib.TJSObject{}.Fu) }

func (e *encoder) regexp(o object) error {
	r := (*lib.TJSRegExp)(pointer(contentOf(o)))
	e.tag(tagRegExp)
	if err := e.text(e.vm.charactersAt(r.Fpattern)); err != nil {
		return err
	}
	flags := lib.Xlre_get_flags(e.vm.c.tls, r.Fbytecode+stringHeaderSize)
	var letters []byte
	for _, f := range regexpFlags() {
		if flags&f.bit != 0 {
			letters = append(letters, f.letter)
		}
	}
	return e.text(stringData{bytes: letters})
}

type regexpFlag struct {
	bit    int32
	letter byte
}

func regexpFlags() []regexpFlag {
	return []regexpFlag{
		{lib.MLRE_FLAG_INDICES, 'd'},
		{lib.MLRE_FLAG_GLOBAL, 'g'},
		{lib.MLRE_FLAG_IGNORECASE, 'i'},
		{lib.MLRE_FLAG_MULTILINE, 'm'},
		{lib.MLRE_FLAG_DOTALL, 's'},
		{lib.MLRE_FLAG_UNICODE, 'u'},
		{lib.MLRE_FLAG_UNICODE_SETS, 'v'},
		{lib.MLRE_FLAG_STICKY, 'y'},
	}
}

// collection writes a snapshot of a Map or Set, so changes made by getters have no effect.
func (e *encoder) collection(o object, isMap bool) error {
	state := (*lib.TJSMapState)(pointer(o.Fu.Fopaque))
	head := o.Fu.Fopaque + unsafe.Offsetof(state.Frecords)
	var content []Value
	for link := state.Frecords.Fnext; link != head; link = (*lib.Tlist_head)(pointer(link)).Fnext {
		record := (*lib.TJSMapRecord)(pointer(link - unsafe.Offsetof(lib.TJSMapRecord{}.Flink)))
		if record.F__ccgo4 != 0 { // deleted, but still referenced by an iterator
			continue
		}
		content = append(content, e.vm.value(record.Fkey))
		if isMap {
			content = append(content, e.vm.value(record.Fvalue))
		}
	}
	if e.slowPath {
		for _, v := range content {
			e.held = append(e.held, v.Dup())
		}
	}
	if isMap {
		e.tag(tagMap)
		e.count(uint64(len(content) / 2))
	} else {
		e.tag(tagSet)
		e.count(uint64(len(content)))
	}
	for _, v := range content {
		if err := e.value(v); err != nil {
			return err
		}
	}
	return nil
}

func (e *encoder) buffer(v Value, o object) error {
	if (*lib.TJSArrayBuffer)(pointer(o.Fu.Fopaque)).Fdetached != 0 {
		return &Error{"DataCloneError", "An ArrayBuffer is detached and could not be cloned."}
	}
	b, _ := v.View()
	if len(e.out)+len(b) > e.options.Limit {
		return ErrTooLarge
	}
	e.tag(tagBuffer)
	e.count(uint64(len(b)))
	e.out = append(e.out, b...)
	return nil
}

// view writes a typed array or DataView. Views that share a buffer still share it after decoding.
func (e *encoder) view(v Value, o object) error {
	view := (*lib.TJSTypedArray)(pointer(o.Fu.Fopaque))
	b, _ := v.View()
	if b == nil && view.Flength > 0 {
		return &Error{"DataCloneError", "An ArrayBuffer is detached and could not be cloned."}
	}
	e.tag(tagView)
	e.tag(byte(o.Fclass_id - lib.EJS_CLASS_UINT8C_ARRAY))
	e.count(uint64(view.Foffset))
	e.count(uint64(len(b)))
	return e.value(Value{e.vm, uint64(view.Fbuffer), lib.EJS_TAG_OBJECT ^ lib.EJS_TAG_UNDEFINED})
}

// errorNames returns the error types that survive encoding. Any other type is decoded as Error. A
// type is stored as its index in this list, so the order must not change.
func errorNames() []string {
	return []string{"Error", "EvalError", "RangeError", "ReferenceError", "SyntaxError", "TypeError", "URIError"}
}

func (e *encoder) error(v Value) error {
	name, err := e.field(v, lib.EJS_ATOM_name, true)
	if err != nil {
		return err
	}
	e.tag(tagError)
	e.tag(byte(max(0, slices.Index(errorNames(), name.Text()))))
	message, err := e.field(v, lib.EJS_ATOM_message, false)
	if err != nil {
		return err
	}
	stack := Value{}
	if e.options.Stacks {
		if stack, err = e.field(v, e.vm.c.stack, false); err != nil {
			return err
		}
		if lines, ok := v.backtrace(); ok && stack.vm == nil {
			stack = e.vm.String(headline(optionalText(name), optionalText(message)) + lines)
			defer stack.Free()
		}
	}
	cause, err := e.field(v, lib.EJS_ATOM_cause, false)
	if err != nil {
		return err
	}
	for i, field := range []Value{message, stack, cause} {
		switch {
		case field.vm == nil:
			e.tag(tagAbsent)
			continue
		case i < 2 && field.Type() != TypeString: // message and stack are always stored as strings
			field = e.vm.String(field.Text())
			defer field.Free()
		}
		if err := e.value(field); err != nil {
			return err
		}
	}
	return nil
}

func optionalText(v Value) string {
	if v.vm == nil {
		return ""
	}
	return v.Text()
}

// field returns a property of an error. If inherited is set, it also searches the prototype chain.
// If the property does not exist, it returns the zero Value, whose vm is nil.
func (e *encoder) field(v Value, atom uint32, inherited bool) (Value, error) {
	for o := objectOf(v); ; {
		for i, p := range o.properties() {
			if p.atom != atom {
				continue
			}
			if !p.is(lib.MJS_PROP_TMASK) {
				return e.vm.value(*o.slot(i)), nil
			}
			if !e.slowPath {
				return Value{}, errNeedsSlowPath
			}
			property := lib.XGetProperty(e.vm.c.tls, e.vm.c.context, v.js(), atom)
			if int32(property.Ftag) == lib.EJS_TAG_EXCEPTION {
				return Value{}, e.vm.takeException()
			}
			w := e.vm.value(property)
			e.held = append(e.held, w)
			return w, nil
		}
		prototype := (*lib.TJSShape)(pointer(o.Fshape)).Fproto
		if !inherited || prototype == 0 {
			return Value{}, nil
		}
		o = objectOf(Value{bits: uint64(prototype)})
	}
}

// cloneError returns the error for an object that cannot be cloned, with the same message as V8.
func (e *encoder) cloneError(v Value, o object) error {
	if v.Type() != TypeFunction {
		name := "Object"
		if class := uintptr(o.Fclass_id); class != lib.EJS_CLASS_PROXY && class != lib.EJS_CLASS_GLOBAL_OBJECT {
			table := (*lib.TJSRuntime)(pointer(e.vm.c.runtime)).Fclass_array
			entry := (*lib.TJSClass)(pointer(table + class*unsafe.Sizeof(lib.TJSClass{})))
			c, _ := e.vm.atomCharacters(entry.Fclass_name)
			name = utf8Of(c)
		}
		return notCloned("#<" + name + ">")
	}
	if !e.slowPath {
		return errNeedsSlowPath // the error message includes the result of toString, which may run JavaScript
	}
	text := lib.XJS_ToString(e.vm.c.tls, e.vm.c.context, v.js())
	if int32(text.Ftag) == lib.EJS_TAG_EXCEPTION {
		return e.vm.takeException()
	}
	source := e.vm.value(text)
	defer source.Free()
	return notCloned(source.Text())
}

func notCloned(what string) error { return &Error{"DataCloneError", what + " could not be cloned."} }

// MarkOpaque registers prototype as a host class, such as Request. The state of its instances is
// not in their properties, so Encode rejects them or passes them to EncodeOptions.Opaque.
func (vm *VM) MarkOpaque(prototype Value, class string) {
	if prototype.IsObject() {
		vm.intrinsics.opaque[objectOf(prototype.Dup()).address] = class
	}
}

// opaqueClass returns the name of o's host class, or "".
func (vm *VM) opaqueClass(o object) string {
	for shape := o.Fshape; ; {
		prototype := (*lib.TJSShape)(pointer(shape)).Fproto
		if class := vm.intrinsics.opaque[prototype]; class != "" || prototype == 0 {
			return class
		}
		shape = (*lib.TJSObject)(pointer(prototype)).Fshape
	}
}

// opaque writes a placeholder for an instance of a host class.
func (e *encoder) opaque(v Value, class string) error {
	switch {
	case e.options.Opaque != nil && !e.slowPath:
		return errNeedsSlowPath // the fast path may restart, but the callback must see each object once
	case e.options.Opaque == nil || !e.options.Opaque(v, class):
		return &Error{"DataCloneError", `Could not serialize object of type "` + class + `". This type does not support serialization.`}
	}
	e.tag(tagOpaque)
	return nil
}
