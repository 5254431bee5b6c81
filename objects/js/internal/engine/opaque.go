package engine

import lib "modernc.org/libquickjs"

// MarkOpaque registers prototype as a host class, such as Request. The state of its instances is
// not in their properties, so Encode rejects them or passes them to EncodeOptions.Opaque.
func (vm *VM) Opaque(prototype Value, class string) {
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

// nextOpaque returns the object for the next placeholder.
func (d *decoder) nextOpaque() (Value, error) {
	if len(d.opaque) == 0 {
		return Value{}, d.malformed("placeholder without an object")
	}
	v := d.opaque[0]
	d.opaque = d.opaque[1:]
	d.objects = append(d.objects, v.Dup())
	return v.Dup(), nil
}
