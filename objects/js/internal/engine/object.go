package engine

import (
	"errors"

	lib "modernc.org/libquickjs"
)

// Global returns the global object.
func (vm *VM) Global() Value {
	if !vm.usable() {
		return Value{}
	}
	return vm.value(lib.XJS_GetGlobalObject(vm.c.tls, vm.c.context))
}

// Object returns a new plain object.
func (vm *VM) Object() Value {
	if !vm.usable() {
		return Value{}
	}
	return vm.adopt(lib.XJS_NewObject(vm.c.tls, vm.c.context))
}

// Array returns a new array and takes ownership of the items.
func (vm *VM) Array(items ...Value) Value {
	if !vm.usable() {
		return Value{}
	}
	a := vm.adopt(lib.XJS_NewArray(vm.c.tls, vm.c.context))
	var values uintptr
	if !a.IsUndefined() {
		var err error
		if values, err = vm.fillArray(a, len(items)); err != nil {
			vm.turn.deferredErr = err
		}
	}
	for i, item := range items {
		if values == 0 {
			item.Free()
		} else {
			*valueAt(values, i) = item.js()
		}
	}
	return a
}

// recordOutOfMemory clears the pending exception. The next call into JavaScript returns ErrMemory.
func (vm *VM) recordOutOfMemory() {
	vm.clearException()
	vm.turn.deferredErr = ErrMemory
}

// keys returns an object's own enumerable string keys, in JavaScript's order. It must run on the
// fiber. The keys are atoms, which the caller must pass to freeAtoms.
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

// Keys returns the names of the own enumerable properties of the object v, like Object.keys.
func (v Value) Keys() (names []string, err error) {
	_, failed := v.vm.execute(func() lib.TJSValue {
		var atoms []lib.TJSAtom
		atoms, err = v.keys()
		for _, atom := range atoms {
			name, _ := v.vm.atomCharacters(atom)
			names = append(names, utf8Of(name))
		}
		v.vm.freeAtoms(atoms)
		return Undefined().js()
	})
	return names, errors.Join(failed, err)
}

// Record returns the properties of v as alternating names and values. It returns false unless v is
// a plain object whose values are all strings. It runs no JavaScript.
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

// Get returns an own or inherited property, or undefined. It fails if a getter or proxy trap
// throws, or if v is undefined or null.
func (v Value) Get(name string) (Value, error) {
	if v.vm == nil {
		return Value{}, TypeError("cannot read properties of %s", v.Text())
	}
	e := v.vm.newExecution()
	e.target, e.name = v, name
	return e.perform(e.getFunc)
}

// Index returns v[i].
func (v Value) Index(i int) (Value, error) {
	if v.vm == nil {
		return Value{}, TypeError("cannot read properties of %s", v.Text())
	}
	if v.IsObject() && v.vm.usable() {
		if o := objectOf(v); o.Fclass_id == lib.EJS_CLASS_ARRAY && uint(i) < uint(o.items().count) {
			return v.vm.value(*valueAt(o.items().values, i)).Dup(), nil
		}
	}
	return v.vm.execute(func() lib.TJSValue {
		return lib.XJS_GetPropertyUint32(v.vm.c.tls, v.vm.c.context, v.js(), lib.Tuint32_t(i))
	})
}

// Set defines a property and takes ownership of w. It calls no setter, so it is meant for objects
// that the caller created. It has no effect on a frozen object.
func (v Value) Set(name string, w Value) { v.define(name, w, lib.MJS_PROP_C_W_E) }

// SetHidden is like Set, but the property is not enumerable.
func (v Value) SetHidden(name string, w Value) {
	v.define(name, w, lib.MJS_PROP_WRITABLE|lib.MJS_PROP_CONFIGURABLE)
}

func (v Value) define(name string, w Value, flags int32) {
	if !v.IsObject() || !v.vm.usable() {
		w.Free()
		return
	}
	atom := v.vm.atom(name)
	defer lib.XJS_FreeAtom(v.vm.c.tls, v.vm.c.context, atom)
	if lib.XJS_DefinePropertyValue(v.vm.c.tls, v.vm.c.context, v.js(), atom, w.js(), flags) < 0 {
		v.vm.recordOutOfMemory()
	}
}

// atom interns a property name. It returns 0 if out of memory.
func (vm *VM) atom(name string) lib.TJSAtom {
	name = wellFormed(name)
	p, free := vm.cString(name)
	if p == 0 {
		return lib.MJS_ATOM_NULL
	}
	defer free()
	return lib.XJS_NewAtomLen(vm.c.tls, vm.c.context, p, lib.Tsize_t(len(name)))
}
