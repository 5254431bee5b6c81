package engine

import (
	"errors"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// HostFunction is a Go function that JavaScript calls. It runs on the goroutine that called JavaScript, borrows this and args
// until it returns, and may use the VM. Its result is taken over, and ignored beside an error. An error is thrown: an
// *Exception as what it was, an *Error as an error of that name, any other as an Error with its message; Abort ends
// JavaScript instead.
type HostFunction func(this Value, args []Value) (Value, error)

type host struct {
	call   HostFunction
	inline bool // it runs on the fiber: it is ours, and always returns
	data   any  // what a handle stands for
}

// classHost is the engine's number for the class of host functions. Numbers are per VM; the engine's own end below it.
const classHost = lib.EJS_CLASS_INIT_COUNT

// hosts are the Go functions that JavaScript objects of a VM refer to, by index.
type hosts struct {
	functions  []host
	free       []int
	freeBuffer uintptr     // the engine's function that frees the memory of an ArrayBuffer
	calls      []*hostCall // that are over, for the next ones
	orphans    []*watcher  // of promises that were freed while they were pending, until the next Drain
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

func (h *hosts) newCall() *hostCall {
	if n := len(h.calls); n > 0 {
		c := h.calls[n-1]
		h.calls = h.calls[:n-1]
		return c
	}
	c := new(hostCall)
	c.run = func() { c.result, c.err = c.function(c.this, c.args) }
	return c
}

// endCall returns the outcome of a call, which must not be used any more.
func (h *hosts) endCall(c *hostCall) (Value, error) {
	result, err := c.result, c.err
	*c = hostCall{args: c.args[:0], run: c.run}
	h.calls = append(h.calls, c)
	return result, err
}

// register makes the class of host functions known to the engine.
func (h *hosts) register(vm *VM) error {
	name, free := vm.copyIn("Function")
	defer free()
	class := (*lib.TJSClassDef)(pointer(vm.c.out))
	*class = lib.TJSClassDef{Fclass_name: name, Ffinalizer: vm.address(vm.finalize), Fcall: vm.address(vm.callHost)}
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

// Function returns a JavaScript function that calls f. name and length are its properties. f is kept as long as the
// function is in use.
func (vm *VM) Function(name string, length int, f HostFunction) Value {
	return vm.function(name, length, host{call: f})
}

func (vm *VM) inline(name string, length int, f HostFunction) Value {
	return vm.function(name, length, host{call: f, inline: true})
}

// Handle returns a function without properties that calls f and stands for data, a value in Go. When JavaScript drops it
// both are released.
func (vm *VM) Handle(data any, f HostFunction) Value { return vm.bare(host{call: f, data: data}) }

// Handled returns what a handle stands for, and nil for any other value.
func (v Value) Handled() any {
	if !v.IsObject() || !v.vm.usable() || objectOf(v).Fclass_id != classHost {
		return nil
	}
	return v.vm.hosts.functions[objectOf(v).Fu.Fopaque-1].data
}

func (vm *VM) function(name string, length int, f host) Value {
	v := vm.bare(f)
	v.define("length", Number(float64(length)), lib.MJS_PROP_CONFIGURABLE)
	v.define("name", vm.String(name), lib.MJS_PROP_CONFIGURABLE)
	return v
}

func (vm *VM) bare(f host) Value {
	if !vm.usable() {
		return Value{}
	}
	prototype := (*lib.TJSContext)(pointer(vm.c.context)).Ffunction_proto
	v := vm.made(lib.XJS_NewObjectProtoClass(vm.c.tls, vm.c.context, prototype, classHost))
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
		if w, ok := vm.hosts.functions[index-1].data.(*watcher); ok && w.release() {
			vm.hosts.orphans = append(vm.hosts.orphans, w)
		}
		vm.hosts.functions[index-1] = host{}
		vm.hosts.free = append(vm.hosts.free, index-1)
	}
}

// callHost is what the engine calls for a host function.
func (vm *VM) callHost(tls *libc.TLS, _ uintptr, function, this lib.TJSValue, argc int32, argv uintptr, _ int32) lib.TJSValue {
	if vm.turn.ended != nil {
		return vm.throwEnd()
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
		returned = vm.outside(c.run)
	}
	result, err := vm.hosts.endCall(c)
	if err == nil {
		if err = vm.takeFault(); err != nil {
			result.Free()
		}
	}
	if aborted, ok := errors.AsType[*abort](err); ok {
		vm.end(aborted.cause)
	}
	if err == nil && vm.turn.ended != nil {
		result.Free()
	}
	if !returned || vm.turn.ended != nil {
		return vm.throwEnd()
	}
	if err != nil {
		return vm.throw(err)
	}
	return result.js()
}

// throwEnd throws what no JavaScript can catch.
func (vm *VM) throwEnd() lib.TJSValue {
	vm.hurry()
	exception := lib.XJS_Throw(vm.c.tls, vm.c.context, Null().js())
	lib.XJS_SetUncatchableException(vm.c.tls, vm.c.context, 1)
	return exception
}
