package engine

import (
	"fmt"
	"iter"
	"runtime/debug"
)

// fiber is the goroutine on which the engine executes. Whoever calls JavaScript switches to it, which takes about 0.1 µs,
// and host functions are called on the goroutine that called JavaScript. So a panic in a host function, or
// runtime.Goexit, finds no frame of the engine in its way: serve lets JavaScript end first, and then the panic goes on. It also
// keeps one deep stack for each VM, where each event's goroutine would have to grow its own.
type fiber struct {
	next  func() (struct{}, bool) // switches to the fiber until it yields
	stop  func()
	yield func(struct{}) bool // switches back

	inside  bool   // the fiber executes; else whoever uses the VM
	task    func() // what the fiber is to do next
	request func() // what the fiber wants done outside
	refused bool   // the answer to request: it did not return
}

func (f *fiber) start(vm *VM) {
	f.next, f.stop = iter.Pull(func(yield func(struct{}) bool) {
		// An address that the engine should not have used is the end of the VM, not of the process.
		debug.SetPanicOnFault(true)
		f.yield = yield
		for {
			vm.perform()
			if !yield(struct{}{}) {
				return
			}
		}
	})
}

// perform does the task. A panic can only come from the engine itself, whose state is lost then.
func (vm *VM) perform() {
	defer func() {
		if cause := recover(); cause != nil && vm.condemned == nil {
			vm.condemned = fmt.Errorf("%w: %v\n%s", ErrBroken, cause, debug.Stack())
		}
	}()
	task := vm.fiber.task
	vm.fiber.task = nil
	task()
}

// run performs task on the fiber and serves what it wants from outside. If that panics or calls runtime.Goexit, the
// engine ends what it executes before run does.
func (vm *VM) run(task func()) {
	if vm.fiber.inside { // a host function's error is made into a JavaScript one
		task()
		return
	}
	vm.fiber.task = task
	for vm.step() {
		vm.serve()
	}
}

// step reports whether the fiber wants something; else the task is done.
func (vm *VM) step() bool {
	vm.fiber.inside = true
	vm.fiber.next()
	vm.fiber.inside = false
	return vm.fiber.request != nil
}

func (vm *VM) serve() {
	request := vm.fiber.request
	vm.fiber.request = nil
	returned := false
	defer func() {
		if returned {
			return
		}
		vm.end(errUnwound)
		for refuse := true; refuse; refuse = vm.step() {
			vm.fiber.request = nil
			vm.fiber.refused = true
		}
	}()
	request()
	returned = true
}

// outside has the goroutine that called JavaScript do f, and reports whether f returned. If not, JavaScript must end.
// Meanwhile f may use the VM.
func (vm *VM) outside(f func()) bool {
	vm.fiber.request = f
	for {
		if !vm.fiber.yield(struct{}{}) {
			return false
		}
		if vm.fiber.task == nil {
			break
		}
		vm.perform() // f calls JavaScript again
	}
	if vm.condemned != nil {
		panic(vm.condemned) // the engine failed under f: its frames below must not go on
	}
	refused := vm.fiber.refused
	vm.fiber.refused = false
	return !refused
}
