package engine

import lib "modernc.org/libquickjs"

// Keys returns the names of an object's own enumerable properties, in JavaScript's order, without symbols.
func (v Value) Keys() ([]string, error) {
	if !v.IsObject() {
		return nil, TypeError("%s has no properties", v.Text())
	}
	var names []string
	_, err := v.vm.execute(func() lib.TJSValue {
		atoms, err := v.keys()
		if err != nil {
			return v.vm.throw(err)
		}
		defer v.vm.freeAtoms(atoms)
		for _, atom := range atoms {
			name, _ := v.vm.atomCharacters(atom)
			names = append(names, utf8Of(name))
		}
		return Undefined().js()
	})
	return names, err
}

// keys is like Keys but returns atoms, which the caller must pass to freeAtoms. It must run on the
// fiber.
func (v Value) keys() ([]lib.TJSAtom, error) {
	vm := v.vm
	table, length := vm.c.out, vm.c.out+8
	const which = lib.MJS_GPN_STRING_MASK | lib.MJS_GPN_ENUM_ONLY
	if lib.XJS_GetOwnPropertyNames(vm.c.tls, vm.c.context, table, length, v.js(), which) < 0 {
		return nil, vm.takeException()
	}
	first, n := *(*uintptr)(pointer(table)), *(*uint32)(pointer(length))
	atoms := make([]lib.TJSAtom, n)
	for i := range atoms {
		entry := (*lib.TJSPropertyEnum)(pointer(first + uintptr(i)*propertyEnumSize))
		atoms[i] = lib.XJS_DupAtom(vm.c.tls, vm.c.context, entry.Fatom)
	}
	lib.XJS_FreePropertyEnum(vm.c.tls, vm.c.context, first, n)
	return atoms, nil
}

func (vm *VM) freeAtoms(atoms []lib.TJSAtom) {
	for _, atom := range atoms {
		lib.XJS_FreeAtom(vm.c.tls, vm.c.context, atom)
	}
}

// Record returns the alternating names and values of a plain object whose values are all strings,
// and false for any other value. It runs no JavaScript.
func (v Value) Record() ([]string, bool) {
	if !v.IsObject() || !v.vm.usable() {
		return nil, false
	}
	o := objectOf(v)
	plain := v.vm.value(*valueAt((*lib.TJSContext)(pointer(v.vm.c.context)).Fclass_proto, lib.EJS_CLASS_OBJECT))
	if o.Fclass_id != lib.EJS_CLASS_OBJECT || (*lib.TJSShape)(pointer(o.Fshape)).Fproto != objectOf(plain).address {
		return nil, false
	}
	list := make([]string, 0, 2*len(o.properties()))
	for i, p := range o.properties() {
		if p.atom == 0 || p.is(lib.MJS_PROP_TMASK) || !p.is(lib.MJS_PROP_ENUMERABLE) {
			return nil, false
		}
		name, isString := v.vm.atomCharacters(p.atom)
		value := v.vm.value(*o.slot(i))
		if !isString || value.Type() != TypeString {
			return nil, false
		}
		list = append(list, utf8Of(name), value.Text())
	}
	return list, true
}
