package engine

import (
	"unsafe"

	lib "modernc.org/libquickjs"
)

const valueSize = unsafe.Sizeof(rawValue{})

// execution is a call from Go into QuickJS. It is reused, so that calling a function or reading a
// property allocates nothing.
type execution struct {
	vm *VM
	// Method values, which are allocated only once.
	runFunc           func()
	callFunc, getFunc func() lib.TJSValue

	javascript   func() lib.TJSValue
	target, this Value // operands of call and get
	args         []Value
	constructs   bool
	name         string

	result Value
	err    error
}

// newExecution returns an execution. The caller must set its operands and call perform.
func (vm *VM) newExecution() *execution {
	if n := len(vm.executions); n > 0 {
		e := vm.executions[n-1]
		vm.executions = vm.executions[:n-1]
		return e
	}
	e := &execution{vm: vm}
	e.runFunc, e.callFunc, e.getFunc = e.run, e.call, e.get
	return e
}

func (e *execution) recycle() {
	e.javascript, e.name, e.args, e.result, e.err = nil, "", e.args[:0], Value{}, nil
	e.vm.executions = append(e.vm.executions, e)
}

// execute runs the given function on the fiber and converts its result or exception for Go.
func (vm *VM) execute(javascript func() lib.TJSValue) (Value, error) {
	if vm == nil {
		return Value{}, TypeError("not a function")
	}
	return vm.newExecution().perform(javascript)
}

// perform is like VM.execute. It recycles e.
func (e *execution) perform(javascript func() lib.TJSValue) (Value, error) {
	vm := e.vm
	defer e.recycle()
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
	e.javascript = javascript
	vm.run(e.runFunc)
	if vm.broken != nil {
		return Value{}, vm.broken
	}
	if vm.turn.terminated != nil { // report the termination even if JavaScript turned it into a rejected promise
		e.result.Free()
		return Value{}, vm.turn.terminated
	}
	return e.result, e.err
}

func (e *execution) run() {
	if v := e.javascript(); int32(v.Ftag) == lib.EJS_TAG_EXCEPTION {
		e.err = e.vm.takeException()
	} else {
		e.result = e.vm.value(v)
	}
}

func (e *execution) call() lib.TJSValue {
	c := &e.vm.c
	size := len(e.args) * int(valueSize)
	argv := c.tls.Alloc(size)
	defer c.tls.Free(size)
	for i, arg := range e.args {
		*valueAt(argv, i) = arg.js()
	}
	if e.constructs {
		return lib.XJS_CallConstructor(c.tls, c.context, e.target.js(), int32(len(e.args)), argv)
	}
	return lib.XJS_Call(c.tls, c.context, e.target.js(), e.this.js(), int32(len(e.args)), argv)
}

func (e *execution) get() lib.TJSValue {
	c := &e.vm.c
	atom := e.vm.atom(e.name)
	defer lib.XJS_FreeAtom(c.tls, c.context, atom)
	return lib.XGetProperty(c.tls, c.context, e.target.js(), atom)
}

func (vm *VM) unusable() error {
	if vm.closed {
		return ErrClosed
	}
	return vm.broken
}

// Call calls a function. The error is an *Exception, ErrInterrupted, ErrBroken, or the cause that a
// host function passed to Abort.
func (v Value) Call(this Value, args ...Value) (Value, error) { return v.call(this, args, false) }

// New calls a constructor. It returns the same errors as Call.
func (v Value) New(args ...Value) (Value, error) { return v.call(Value{}, args, true) }

func (v Value) call(this Value, args []Value, constructs bool) (Value, error) {
	if v.vm == nil {
		return Value{}, TypeError("not a function")
	}
	e := v.vm.newExecution()
	e.target, e.this, e.args, e.constructs = v, this, append(e.args, args...), constructs
	return e.perform(e.callFunc)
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
