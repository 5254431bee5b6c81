package engine

import lib "modernc.org/libquickjs"

// Opaque declares that objects which inherit from prototype belong to a class of the host, such as Request. Their state is not
// in their properties, so Encode refuses them, or leaves them to Encoding.Opaque.
func (vm *VM) Opaque(prototype Value, class string) {
	if prototype.IsObject() {
		vm.builtin.opaque[objectOf(prototype.Dup()).address] = class
	}
}

// opaqueClass returns the name of the host's class that an object belongs to, or "".
func (vm *VM) opaqueClass(o object) string {
	for shape := o.Fshape; ; {
		prototype := (*lib.TJSShape)(pointer(shape)).Fproto
		if class := vm.builtin.opaque[prototype]; class != "" || prototype == 0 {
			return class
		}
		shape = (*lib.TJSObject)(pointer(prototype)).Fshape
	}
}

// opaque writes a placeholder for an object of the host.
func (e *encoder) opaque(v Value, class string) error {
	switch {
	case e.how.Opaque != nil && !e.careful:
		return errCareful // a fast walk may be given up, and the host must see each object once
	case e.how.Opaque == nil || !e.how.Opaque(v, class):
		return &Error{"DataCloneError", `Could not serialize object of type "` + class + `". This type does not support serialization.`}
	}
	e.tag(tagOpaque)
	return nil
}

// nextOpaque returns the object that a placeholder stands for.
func (d *decoder) nextOpaque() (Value, error) {
	if len(d.opaque) == 0 {
		return Value{}, d.malformed("a placeholder without an object")
	}
	v := d.opaque[0]
	d.opaque = d.opaque[1:]
	d.objects = append(d.objects, v.Dup())
	return v.Dup(), nil
}
