package engine

import (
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
	return vm.made(lib.XJS_NewObject(vm.c.tls, vm.c.context))
}

// Array returns a new array of the items, which it takes over.
func (vm *VM) Array(items ...Value) Value {
	if !vm.usable() {
		return Value{}
	}
	a := vm.made(lib.XJS_NewArray(vm.c.tls, vm.c.context))
	var values uintptr
	if !a.IsUndefined() {
		var err error
		if values, err = vm.fillArray(a, len(items)); err != nil {
			vm.turn.fault = err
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

// lost records that something could not be made for want of memory.
func (vm *VM) lost() {
	vm.forgetException()
	vm.turn.fault = ErrMemory
}
