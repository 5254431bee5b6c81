package engine

import (
	"errors"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// HostFunction is a Go function that JavaScript calls. It runs on the goroutine that called
// JavaScript and may use the VM. Its arguments are borrowed, and the VM takes ownership of its
// result.
//
// If it returns an error, the result is ignored and the error is thrown. An *Exception rethrows its
// original value. An *Error becomes a JavaScript error of that name, and other errors become a
// plain Error. An error from Abort terminates the turn instead.
type HostFunction func(this Value, args []Value) (Value, error)

type hostFunctionEntry struct {
	call   HostFunction
	inline bool // call runs directly on the fiber, so it must not panic; used only within this package
	data   any  // the Go value of a handle
}

// classHost is the QuickJS class ID of host functions: the first after the built-in classes.
const classHost = lib.EJS_CLASS_INIT_COUNT

// hostFunctionTable holds the Go functions of a VM. Their JavaScript objects refer to them by index.
type hostFunctionTable struct {
	functions  []hostFunctionEntry
	free       []int
	freeBuffer uintptr           // the QuickJS function that frees an ArrayBuffer's memory
	calls      []*hostCall       // finished calls, kept for reuse
	orphans    []*promiseWatcher // watchers whose promises were freed without settling; Drain notifies them
}

// hostCall is a call of a host function. It is reused, so that a call allocates nothing.
type hostCall struct {
	function HostFunction
	this     Value
	args     []Value
	result   Value
	err      error
	run      func()
}

func (h *hostFunctionTable) newCall() *hostCall {
	if n := len(h.calls); n > 0 {
		c := h.calls[n-1]
		h.calls = h.calls[:n-1]
		return c
	}
	c := new(hostCall)
	c.run = func() { c.result, c.err = c.function(c.this, c.args) }
	return c
}

// endCall returns the outcome of c and recycles it.
func (h *hostFunctionTable) endCall(c *hostCall) (Value, error) {
	result, err := c.result, c.err
	*c = hostCall{args: c.args[:0], run: c.run}
	h.calls = append(h.calls, c)
	return result, err
}

func (h *hostFunctionTable) register(vm *VM) error {
	name, free := vm.cString("Function")
	defer free()
	class := (*lib.TJSClassDef)(pointer(vm.c.out))
	*class = lib.TJSClassDef{Fclass_name: name, Ffinalizer: vm.funcPointer(vm.finalize), Fcall: vm.funcPointer(vm.callHost)}
	if lib.XJS_NewClass(vm.c.tls, vm.c.runtime, classHost, vm.c.out) < 0 {
		return ErrMemory
	}
	probe := vm.Bytes(nil)
	if probe.IsUndefined() {
		return ErrMemory
	}
	defer probe.Free()
	buffer := (*lib.TJSObject)(pointer(uintptr(probe.bits))).Fu.Fopaque
	h.freeBuffer = (*lib.TJSArrayBuffer)(pointer(buffer)).Ffree_func
	return nil
}

// Function returns a JavaScript function with the given name and length that calls f.
func (vm *VM) Function(name string, length int, f HostFunction) Value {
	return vm.function(name, length, hostFunctionEntry{call: f})
}

func (vm *VM) inline(name string, length int, f HostFunction) Value {
	return vm.function(name, length, hostFunctionEntry{call: f, inline: true})
}

// A Finalizer is the data of a handle that needs to know when JavaScript can no longer reach it.
type Finalizer interface {
	// Finalize is called when the handle is freed. It must not block, panic or use the VM.
	Finalize()
}

// Handle returns a JavaScript function that calls f and carries an arbitrary Go value, data. The VM
// drops its references to f and data when the function is garbage collected.
func (vm *VM) Handle(data any, f HostFunction) Value {
	return vm.newHostObject(hostFunctionEntry{call: f, data: data})
}

// HandleData returns the Go value of a handle, or nil if v is not a handle.
func (v Value) HandleData() any {
	if !v.IsObject() || !v.vm.usable() || objectOf(v).Fclass_id != classHost {
		return nil
	}
	return v.vm.hosts.functions[objectOf(v).Fu.Fopaque-1].data
}

func (vm *VM) function(name string, length int, f hostFunctionEntry) Value {
	v := vm.newHostObject(f)
	v.define("length", Number(float64(length)), lib.MJS_PROP_CONFIGURABLE)
	v.define("name", vm.String(name), lib.MJS_PROP_CONFIGURABLE)
	return v
}

func (vm *VM) newHostObject(f hostFunctionEntry) Value {
	if !vm.usable() {
		return Value{}
	}
	prototype := (*lib.TJSContext)(pointer(vm.c.context)).Ffunction_proto
	v := vm.adopt(lib.XJS_NewObjectProtoClass(vm.c.tls, vm.c.context, prototype, classHost))
	if v.IsUndefined() {
		return v
	}
	h := &vm.hosts
	index := len(h.functions)
	if n := len(h.free); n > 0 {
		index, h.free = h.free[n-1], h.free[:n-1]
		h.functions[index] = f
	} else {
		h.functions = append(h.functions, f)
	}
	lib.XJS_SetOpaque(vm.c.tls, v.js(), uintptr(index)+1)
	return v
}

func (vm *VM) finalize(tls *libc.TLS, _ uintptr, v lib.TJSValue) {
	if index := int(lib.XJS_GetOpaque(tls, v, classHost)); index > 0 {
		switch data := vm.hosts.functions[index-1].data.(type) {
		case *promiseWatcher:
			if data.release() {
				vm.hosts.orphans = append(vm.hosts.orphans, data)
			}
		case Finalizer:
			data.Finalize()
		}
		vm.hosts.functions[index-1] = hostFunctionEntry{}
		vm.hosts.free = append(vm.hosts.free, index-1)
	}
}

// callHost is the QuickJS call callback of classHost.
func (vm *VM) callHost(tls *libc.TLS, _ uintptr, function, this lib.TJSValue, argc int32, argv uintptr, _ int32) lib.TJSValue {
	if vm.turn.terminated != nil {
		return vm.throwUncatchable()
	}
	f := vm.hosts.functions[lib.XJS_GetOpaque(tls, function, classHost)-1]
	c := vm.hosts.newCall()
	c.function, c.this = f.call, vm.value(this)
	for i := range int(argc) {
		c.args = append(c.args, vm.value(*valueAt(argv, i)))
	}
	returned := true
	if f.inline {
		c.run()
	} else {
		returned = vm.runOnCaller(c.run)
	}
	result, err := vm.hosts.endCall(c)
	if err == nil {
		if err = vm.takeDeferredError(); err != nil {
			result.Free()
		}
	}
	if aborted, ok := errors.AsType[*abortError](err); ok {
		vm.terminate(aborted.cause)
	}
	if err == nil && vm.turn.terminated != nil {
		result.Free()
	}
	if !returned || vm.turn.terminated != nil {
		return vm.throwUncatchable()
	}
	if err != nil {
		return vm.throw(err)
	}
	return result.js()
}

// throwUncatchable throws the exception that terminates the turn.
func (vm *VM) throwUncatchable() lib.TJSValue {
	vm.pollNextStep()
	exception := lib.XJS_Throw(vm.c.tls, vm.c.context, Null().js())
	lib.XJS_SetUncatchableException(vm.c.tls, vm.c.context, 1)
	return exception
}
