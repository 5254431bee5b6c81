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
	defaultStack  = 1000

	scratchSize = 4096
)

// Config says what a VM may use and whom it asks. The zero Config is a usable one.
type Config struct {
	// MemoryLimit bounds the heap, in bytes; 0 is 128 MiB. JavaScript that wants more gets an InternalError, and the VM
	// is worn out from then on: see VM.Condemned.
	MemoryLimit int64
	// StackSize bounds how deep JavaScript may call; 0 is 1,000. A call takes one to nine. Above 30,000 Go ends the process.
	StackSize int
	// Places are shared by the VMs of a process, so that JavaScript leaves a processor to the rest. nil: each VM executes at once.
	Places *Places
	// Interrupt is asked about every 10,000 steps of JavaScript, by the goroutine that executes it. True ends what runs:
	// no catch and no finally sees it, and the call from Go returns ErrInterrupted. It must not use the VM.
	Interrupt func() bool
	// Import finds the module that importer means by specifier. Two answers with the same Name are the same module, which
	// is made once. Without it a module can import only what Provide gave. It must not use the VM.
	Import func(importer, specifier string) (Code, error)
	// Unhandled is told at the end of each Drain about promises that were rejected while nobody listened. It borrows reason.
	Unhandled func(reason Value)
	// Schedule is called before a promise job that was registered under another owner than the current
	// one; see VM.SetOwner. If it returns true, the job runs now under the owner as. Otherwise
	// Schedule has taken the job. It must not use the VM. If nil, every job runs under its own owner.
	Schedule func(owner any, job Job) (as any, now bool)
}

// VM is one JavaScript heap with one global object. One goroutine at a time may use it and its values; only Memory can be
// called at any time. Whoever made it must close it.
type VM struct {
	config Config
	c      handles
	heap   *heap
	fiber  fiber
	hosts  hosts
	turn   turn

	contexts contextTracker
	modules  modules
	rejected []rejection
	builtin  builtin
	newError Value // makes errors that are not the language's; undefined: none
	dropped  dropped

	condemned error // not nil: the engine must run no more
	closed    bool
}

// handles are the engine's own: addresses outside of Go's heap.
type handles struct {
	tls     *libc.TLS
	runtime uintptr
	context uintptr
	scratch uintptr // scratchSize bytes for short strings on their way in
	out     uintptr // a few words into which the engine writes results
	stack   uint32  // the atom of the name stack, as programs say it
	keep    []any   // Go functions that the engine knows by address only
}

// New makes a VM. It takes about 0.3 ms and 150 KiB.
func New(config Config) (*VM, error) {
	if config.MemoryLimit <= 0 {
		config.MemoryLimit = defaultMemory
	}
	if config.StackSize <= 0 {
		config.StackSize = defaultStack
	}
	vm := &VM{config: config, heap: newHeap(config.MemoryLimit)}
	vm.c.tls = libc.NewTLS()
	if err := vm.open(); err != nil {
		vm.Close()
		return nil, fmt.Errorf("engine: make a VM with %d bytes: %w", config.MemoryLimit, err)
	}
	return vm, nil
}

func (vm *VM) open() error {
	vm.c.scratch = vm.heap.take(vm.c.tls, scratchSize)
	vm.c.out = vm.heap.take(vm.c.tls, 64)
	if vm.c.scratch == 0 || vm.c.out == 0 {
		return ErrMemory
	}
	vm.c.runtime = lib.XJS_NewRuntime2(vm.c.tls, vm.heapFunctions(), 0)
	if vm.c.runtime == 0 {
		return ErrMemory
	}
	lib.XJS_SetMaxStackSize(vm.c.tls, vm.c.runtime, lib.Tsize_t(vm.config.StackSize))
	vm.c.context = lib.XJS_NewContext(vm.c.tls, vm.c.runtime)
	if vm.c.context == 0 {
		return ErrMemory
	}
	lib.XJS_SetInterruptHandler(vm.c.tls, vm.c.runtime, vm.address(vm.poll), 0)
	lib.XJS_SetHostPromiseRejectionTracker(vm.c.tls, vm.c.runtime, vm.address(vm.track), 0)
	lib.XJS_SetModuleLoaderFunc(vm.c.tls, vm.c.runtime, vm.address(vm.normalize), vm.address(vm.load), 0)
	vm.fiber.start(vm)
	if err := vm.hosts.register(vm); err != nil {
		return err
	}
	if err := vm.learn(); err != nil {
		return err
	}
	if err := vm.openStacks(); err != nil {
		return err
	}
	if err := vm.openContexts(); err != nil {
		return err
	}
	if err := vm.openClock(); err != nil {
		return err
	}
	// The engine takes the time for its seed: VMs made in the same microsecond would have the same random numbers.
	(*lib.TJSContext)(pointer(vm.c.context)).Frandom_state = rand.Uint64() | 1
	return vm.installJSON()
}

// Close ends the VM and gives back all its memory, whatever references are left. Its values must not be used any more, but
// for Free, which does nothing then. It must not be called from a host function.
func (vm *VM) Close() {
	if vm.closed {
		return
	}
	if vm.turn.depth > 0 {
		panic("engine: Close of a VM by a function that it called")
	}
	vm.closed = true
	if vm.fiber.stop != nil {
		vm.fiber.stop()
	}
	vm.heap.free(vm.c.tls) // not by the engine: it aborts the process over a reference too many
	vm.c.tls.Close()
	vm.c.keep = nil
}

// Memory returns the size of the VM's heap, in bytes. Any goroutine may ask.
func (vm *VM) Memory() int64 { return vm.heap.size.Load() }

// Condemned returns why the VM must be replaced, or nil. ErrMemory: its memory was exhausted once, and nobody knows what
// its programs left undone then; it still works. ErrBroken: it does not.
func (vm *VM) Condemned() error {
	if vm.condemned == nil && vm.heap.exhausted {
		return ErrMemory
	}
	return vm.condemned
}

// CollectGarbage frees objects that only refer to each other. The engine does it by itself as the heap grows.
func (vm *VM) CollectGarbage() {
	if vm.usable() {
		lib.XJS_RunGC(vm.c.tls, vm.c.runtime)
	}
}

func (vm *VM) usable() bool { return !vm.closed && vm.condemned == nil }

// dropped are references of values that Go's collector found, to be freed when the VM is next used.
type dropped struct {
	mu     sync.Mutex
	values []Value
}

func (d *dropped) add(v Value) {
	d.mu.Lock()
	d.values = append(d.values, v)
	d.mu.Unlock()
}

func (d *dropped) free() {
	d.mu.Lock()
	values := d.values
	d.values = nil
	d.mu.Unlock()
	for _, v := range values {
		v.Free()
	}
}

var (
	// ErrInterrupted is returned by a call whose JavaScript was ended by Config.Interrupt.
	ErrInterrupted = errors.New("engine: JavaScript was interrupted")
	// ErrMemory says that JavaScript wanted more than Config.MemoryLimit.
	ErrMemory = errors.New("engine: JavaScript is out of memory")
	// ErrBroken is returned by each call of a VM whose engine failed. It can only be closed.
	ErrBroken = errors.New("engine: the JavaScript VM is broken")
	// ErrClosed is returned by each call of a closed VM.
	ErrClosed = errors.New("engine: the JavaScript VM is closed")
)
