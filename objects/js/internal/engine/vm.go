package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

const (
	defaultMemory = 128 << 20
	stackLimit    = 1000 // limits the call depth; each nested call counts as 1 to 9 toward this limit

	scratchSize = 4096
)

// Config holds the limits and callbacks of a VM. The zero value is usable.
type Config struct {
	// MemoryLimit is the maximum heap size in bytes; 0 means 128 MiB. Exceeding it throws an
	// InternalError, after which the VM should be replaced; see VM.Err.
	MemoryLimit int64
	// Scheduler is shared by the VMs of a process. If nil, the VM executes without waiting for a
	// slot.
	Scheduler *Scheduler
	// Interrupt is called about every 10,000 steps on the executing goroutine, and must not use the
	// VM. Returning true terminates the turn without running catch or finally blocks, and the call
	// from Go returns ErrInterrupted.
	Interrupt func() bool
	// Import resolves an import and must not use the VM. Modules with the same Name are treated as
	// one and evaluated once. If Import is nil, only modules defined by Provide can be imported.
	Import func(importer, specifier string) (CompiledModule, error)
	// Source returns the source of a module, or nil, and must not use the VM. It lets the error of a call
	// name what is not a function. It may be nil.
	Source func(module string) []byte
	// Unhandled is called at the end of Drain for each unhandled rejection. It borrows reason.
	Unhandled func(reason Value)
	// Schedule is called before running a promise job whose owner is not the current owner; see
	// VM.SetOwner. To run the job now, it returns the owner to use and true. If it returns false,
	// the job leaves the queue, and the host must later requeue or free it. Schedule must not use
	// the VM. If Schedule is nil, every job runs under its own owner.
	Schedule func(owner any, job PromiseJob) (as any, now bool)
}

// VM is a JavaScript heap with one global object. The VM and its values must be used by one
// goroutine at a time; only the Memory method is safe for concurrent use. The caller must close the
// VM.
type VM struct {
	config Config
	c      nativeState
	heap   *heapAllocator
	fiber  fiber
	hosts  hostFunctionTable
	turn   turnState

	executions []*execution           // finished calls into QuickJS, kept for reuse
	jsonShapes map[uintptr]*jsonShape // empty, and kept for reuse by jsonWriter

	contexts   asyncContextTracker
	modules    moduleRegistry
	rejected   []unhandledRejection
	intrinsics intrinsics
	newError   Value               // see SetErrorFactory
	callees    map[callSite]string // see calleeAt; limited by the size of the modules
	freeQueue  deferredFreeQueue

	broken error // set after a QuickJS failure; nothing may run afterwards
	closed bool
}

// nativeState holds the QuickJS runtime and the buffers used to call it, outside the Go heap.
type nativeState struct {
	tls     *libc.TLS
	runtime uintptr
	context uintptr
	scratch uintptr // scratchSize bytes for short string arguments
	out     uintptr // a few words for output parameters
	stack   uint32  // the atom of the "stack" property that scripts see; see installStackTraces
	keep    []any   // keeps the results of funcPointer alive
}

// New creates a VM, which takes about 0.3 ms and 150 KiB.
func New(config Config) (*VM, error) {
	if config.MemoryLimit <= 0 {
		config.MemoryLimit = defaultMemory
	}
	vm := &VM{config: config, heap: newHeap(config.MemoryLimit)}
	vm.c.tls = libc.NewTLS()
	if err := vm.open(); err != nil {
		vm.Close()
		return nil, fmt.Errorf("engine: create a VM with a memory limit of %d bytes: %w", config.MemoryLimit, err)
	}
	return vm, nil
}

func (vm *VM) open() error {
	vm.c.scratch = vm.heap.alloc(vm.c.tls, scratchSize)
	vm.c.out = vm.heap.alloc(vm.c.tls, 64)
	if vm.c.scratch == 0 || vm.c.out == 0 {
		return ErrMemory
	}
	vm.c.runtime = lib.XJS_NewRuntime2(vm.c.tls, vm.heapFunctions(), 0)
	if vm.c.runtime == 0 {
		return ErrMemory
	}
	lib.XJS_SetMaxStackSize(vm.c.tls, vm.c.runtime, stackLimit)
	vm.c.context = lib.XJS_NewContext(vm.c.tls, vm.c.runtime)
	if vm.c.context == 0 {
		return ErrMemory
	}
	lib.XJS_SetInterruptHandler(vm.c.tls, vm.c.runtime, vm.funcPointer(vm.poll), 0)
	lib.XJS_SetHostPromiseRejectionTracker(vm.c.tls, vm.c.runtime, vm.funcPointer(vm.trackRejection), 0)
	lib.XJS_SetModuleLoaderFunc(vm.c.tls, vm.c.runtime, vm.funcPointer(vm.resolveModule), vm.funcPointer(vm.loadModule), 0)
	vm.fiber.start(vm)
	if err := vm.hosts.register(vm); err != nil {
		return err
	}
	for _, install := range []func() error{
		vm.captureIntrinsics, vm.installStackTraces, vm.installCalleeNames, vm.openContexts, vm.installClock,
	} {
		if err := install(); err != nil {
			return err
		}
	}
	// QuickJS seeds Math.random with the time, which can be equal for two VMs.
	(*lib.TJSContext)(pointer(vm.c.context)).Frandom_state = rand.Uint64() | 1
	return vm.installJSON()
}

// Close frees all memory of the VM, regardless of remaining references. Afterwards, Free has no
// effect and no other use of its values is allowed. Close must not be called from a host function.
func (vm *VM) Close() {
	if vm.closed {
		return
	}
	if vm.turn.depth > 0 {
		panic("engine: VM.Close called during a turn")
	}
	vm.closed = true
	if vm.fiber.stop != nil {
		vm.fiber.stop()
	}
	vm.heap.freeAll(vm.c.tls) // JS_FreeRuntime would abort the process on a leaked reference
	vm.c.tls.Close()
	vm.c.keep = nil
}

// Memory returns the size of the VM's heap in bytes. It is safe for concurrent use.
func (vm *VM) Memory() int64 { return vm.heap.size.Load() }

// Err returns the reason why the VM must be replaced, or nil. After ErrMemory the VM still runs,
// but its scripts may be in an inconsistent state. After ErrBroken it can only be closed.
func (vm *VM) Err() error {
	if vm.broken == nil && vm.heap.exhausted {
		return ErrMemory
	}
	return vm.broken
}

// CollectGarbage frees reference cycles. QuickJS also does so automatically as the heap grows.
func (vm *VM) CollectGarbage() {
	if vm.usable() {
		lib.XJS_RunGC(vm.c.tls, vm.c.runtime)
	}
}

func (vm *VM) usable() bool { return !vm.closed && vm.broken == nil }

// deferredFreeQueue holds the JavaScript values of Exceptions that Go has garbage collected. The
// next turn frees the values.
type deferredFreeQueue struct {
	mu     sync.Mutex
	values []Value
}

func (d *deferredFreeQueue) add(v Value) {
	d.mu.Lock()
	d.values = append(d.values, v)
	d.mu.Unlock()
}

func (d *deferredFreeQueue) free() {
	d.mu.Lock()
	values := d.values
	d.values = nil
	d.mu.Unlock()
	for _, v := range values {
		v.Free()
	}
}

var (
	// ErrInterrupted is returned by a call that Config.Interrupt terminated.
	ErrInterrupted = errors.New("engine: JavaScript was interrupted")
	// ErrMemory is returned when Config.MemoryLimit is exceeded.
	ErrMemory = errors.New("engine: JavaScript is out of memory")
	// ErrBroken is returned by every call after an internal failure of QuickJS.
	ErrBroken = errors.New("engine: the JavaScript VM is broken")
	// ErrClosed is returned by every call after Close.
	ErrClosed = errors.New("engine: the JavaScript VM is closed")
)

// intrinsics holds built-in functions, captured before user code can replace them.
type intrinsics struct {
	mapClass, mapSet, setClass, setAdd, dataView, object, errorClass, then Value

	opaque map[uintptr]string // host class names by prototype address
}

func (vm *VM) captureIntrinsics() error {
	global := vm.Global()
	defer global.Free()
	b := &vm.intrinsics
	b.opaque = make(map[uintptr]string)
	for _, function := range []struct {
		to     *Value
		name   string
		method string
	}{
		{&b.mapClass, "Map", ""},
		{&b.mapSet, "Map", "set"},
		{&b.setClass, "Set", ""},
		{&b.setAdd, "Set", "add"},
		{&b.dataView, "DataView", ""},
		{&b.object, "Object", ""},
		{&b.errorClass, "Error", ""},
		{&b.then, "Promise", "then"},
	} {
		v := vm.peek(global, function.name)
		if function.method != "" {
			prototype := vm.peek(v, "prototype")
			v.Free()
			v = vm.peek(prototype, function.method)
			prototype.Free()
		}
		*function.to = v
	}
	vm.pinShapes()
	return vm.takeDeferredError()
}

// pinShapes deliberately leaks a few objects to keep their shapes (property layouts) alive. QuickJS
// frees a shape when no object uses it. It would otherwise recreate these shapes for every new
// promise, function and object.
func (vm *VM) pinShapes() {
	vm.Object()
	vm.leakPromise()
	vm.newHostObject(hostFunctionEntry{})
	vm.newHostObject(hostFunctionEntry{}).define("length", Number(0), lib.MJS_PROP_CONFIGURABLE)
}

// leakPromise creates a promise and its resolving functions, and never frees them.
func (vm *VM) leakPromise() { vm.adopt(lib.XJS_NewPromiseCapability(vm.c.tls, vm.c.context, vm.c.out)) }

// peek reads a property of an object that user code cannot have modified, so no getter runs.
func (vm *VM) peek(o Value, name string) Value {
	atom := vm.atom(name)
	defer lib.XJS_FreeAtom(vm.c.tls, vm.c.context, atom)
	return vm.adopt(lib.XGetProperty(vm.c.tls, vm.c.context, o.js(), atom))
}
