package engine

import (
	"slices"
	"unsafe"

	lib "modernc.org/libquickjs"
)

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

// view writes a typed array or DataView. Views that share a buffer still do after decoding.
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

// errorNames returns the error names that are preserved; others become Error. The order is part of
// the format.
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

// field returns a property of an error, optionally searching its prototypes. If there is none, the
// result has a nil vm.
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
		return errNeedsSlowPath // the message needs toString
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
