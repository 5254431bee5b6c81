package engine

import (
	"unsafe"

	lib "modernc.org/libquickjs"
)

const valueSize = unsafe.Sizeof(rawValue{})

// execute runs the given function on the fiber and converts its result or exception for Go.
func (vm *VM) execute(javascript func() lib.TJSValue) (Value, error) {
	if vm == nil {
		return Value{}, TypeError("not a function")
	}
	if !vm.usable() {
		return Value{}, vm.unusable()
	}
	vm.enterTurn()
	defer vm.leaveTurn()
	if err := vm.takeDeferredError(); err != nil {
		return Value{}, err
	}
	if vm.turn.terminated != nil {
		return Value{}, vm.turn.terminated
	}
	var result Value
	var err error
	vm.run(func() {
		v := javascript()
		if int32(v.Ftag) == lib.EJS_TAG_EXCEPTION {
			err = vm.takeException()
		} else {
			result = vm.value(v)
		}
	})
	if vm.broken != nil {
		return Value{}, vm.broken
	}
	if vm.turn.terminated != nil { // report the termination even if JavaScript turned it into a rejected promise
		result.Free()
		return Value{}, vm.turn.terminated
	}
	return result, err
}

func (vm *VM) unusable() error {
	if vm.closed {
		return ErrClosed
	}
	return vm.broken
}

// Call calls a function. The error is an *Exception, ErrInterrupted, ErrBroken, or the cause that a
// host function passed to Abort.
func (v Value) Call(this Value, args ...Value) (Value, error) {
	return v.withArgs(args, func(argc int32, argv uintptr) lib.TJSValue {
		return lib.XJS_Call(v.vm.c.tls, v.vm.c.context, v.js(), this.js(), argc, argv)
	})
}

// New calls a constructor. It returns the same errors as Call.
func (v Value) New(args ...Value) (Value, error) {
	return v.withArgs(args, func(argc int32, argv uintptr) lib.TJSValue {
		return lib.XJS_CallConstructor(v.vm.c.tls, v.vm.c.context, v.js(), argc, argv)
	})
}

func (v Value) withArgs(args []Value, call func(argc int32, argv uintptr) lib.TJSValue) (Value, error) {
	return v.vm.execute(func() lib.TJSValue {
		size := len(args) * int(valueSize)
		argv := v.vm.c.tls.Alloc(size)
		defer v.vm.c.tls.Free(size)
		for i, arg := range args {
			*(*lib.TJSValue)(pointer(argv + uintptr(i)*valueSize)) = arg.js()
		}
		return call(int32(len(args)), argv)
	})
}

// Eval runs a script in the global scope and returns the value of its last expression. name appears in stacks.
func (vm *VM) Eval(name, source string) (Value, error) {
	return vm.execute(func() lib.TJSValue { return vm.evaluate(name, source, lib.MJS_EVAL_TYPE_GLOBAL) })
}

func (vm *VM) evaluate(name, source string, flags int32) lib.TJSValue {
	input, freeInput := vm.allocCString(source)
	if input == 0 {
		return lib.XJS_ThrowOutOfMemory(vm.c.tls, vm.c.context)
	}
	defer freeInput()
	file, freeFile := vm.allocCString(name)
	if file == 0 {
		return lib.XJS_ThrowOutOfMemory(vm.c.tls, vm.c.context)
	}
	defer freeFile()
	return lib.XJS_Eval(vm.c.tls, vm.c.context, input, lib.Tsize_t(len(source)), file, flags)
}
