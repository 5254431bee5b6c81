package engine

import (
	"fmt"
	"iter"
	"runtime/debug"
)

// fiber is the coroutine on which QuickJS executes. A call into JavaScript switches to it, and a
// host function switches back to the caller's goroutine. A panic or runtime.Goexit in a host
// function therefore never unwinds QuickJS frames. See DESIGN.md.
type fiber struct {
	next  func() (struct{}, bool) // switches to the fiber until it yields
	stop  func()
	yield func(struct{}) bool // switches back

	inside  bool   // the fiber is currently running
	task    func() // the next function to run on the fiber
	request func() // the next function to run on the caller's goroutine
	unwound bool   // the request function panicked or called runtime.Goexit
}

func (f *fiber) start(vm *VM) {
	f.next, f.stop = iter.Pull(func(yield func(struct{}) bool) {
		// An invalid memory access in QuickJS breaks the VM instead of crashing the process.
		debug.SetPanicOnFault(true)
		f.yield = yield
		for {
			vm.runTask()
			if !yield(struct{}{}) {
				return
			}
		}
	})
}

// runTask runs the fiber's task. A panic can only come from QuickJS and leaves the VM broken.
func (vm *VM) runTask() {
	defer func() {
		if cause := recover(); cause != nil && vm.broken == nil {
			vm.broken = fmt.Errorf("%w: %v\n%s", ErrBroken, cause, debug.Stack())
		}
	}()
	task := vm.fiber.task
	vm.fiber.task = nil
	task()
}

// run executes task on the fiber, and runs the host functions that it calls on this goroutine. If
// one of them panics or calls runtime.Goexit, JavaScript is terminated before the unwinding
// continues.
func (vm *VM) run(task func()) {
	if vm.fiber.inside { // already on the fiber, for example while converting a host function's error
		task()
		return
	}
	vm.fiber.task = task
	for vm.step() {
		vm.serve()
	}
}

// step resumes the fiber. It returns true if the fiber is waiting for a host function, and false if
// the task is done.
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
		vm.terminate(errUnwound)
		for more := true; more; more = vm.step() {
			vm.fiber.request = nil
			vm.fiber.unwound = true
		}
	}()
	request()
	returned = true
}

// runOnCaller runs f on the goroutine that called JavaScript; f may use the VM. If f does not
// return normally, the result is false and JavaScript must terminate.
func (vm *VM) runOnCaller(f func()) bool {
	vm.fiber.request = f
	for {
		if !vm.fiber.yield(struct{}{}) {
			return false
		}
		if vm.fiber.task == nil {
			break
		}
		vm.runTask() // f calls JavaScript again
	}
	if vm.broken != nil {
		panic(vm.broken) // QuickJS failed during f, so its outer frames must not continue
	}
	unwound := vm.fiber.unwound
	vm.fiber.unwound = false
	return !unwound
}
