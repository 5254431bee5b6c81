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

// recordOutOfMemory replaces the pending exception with a deferred ErrMemory.
func (vm *VM) recordOutOfMemory() {
	vm.clearException()
	vm.turn.deferredErr = ErrMemory
}
