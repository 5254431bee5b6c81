package engine

import (
	"errors"
	"time"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// turnState describes the outermost call into JavaScript, including nested calls from host
// functions.
type turnState struct {
	depth       int
	terminated  error         // if set, no more JavaScript may run in this turn
	deferredErr error         // a failure to create a value, not yet reported
	sliceStart  time.Time     // when the VM last acquired a slot
	epoch       int           // the scheduler epoch of that slot
	spent       time.Duration // total execution time before sliceStart
	accounted   time.Duration // the part of the process's CPU time that no further slice can have used
}

// errUnwound terminates the turn when a host function panics or exits.
var errUnwound = errors.New("engine: a host function did not return")

// Turn runs f as one turn. All calls into JavaScript within f share one scheduler slot.
func (vm *VM) Turn(f func()) {
	vm.enterTurn()
	defer vm.leaveTurn()
	f()
}

// CPU returns the VM's total execution time. It includes host functions. It excludes waiting for a
// slot, and most of the time in which the process did not run.
func (vm *VM) CPU() time.Duration {
	if vm.turn.depth > 0 {
		used, _ := vm.turn.measureSlice()
		return vm.turn.spent + used
	}
	return vm.turn.spent
}

// cpuClockLag is how far the process's CPU time may be behind. Some kernels update it only at a tick.
const cpuClockLag = 20 * time.Millisecond

// measureSlice returns the execution time since sliceStart, and the value of accounted if the slice ends
// now. Go has no CPU clock for a goroutine, so the result is the elapsed time, but at most the CPU time
// of the whole process. Short slices are not worth that system call.
func (t *turnState) measureSlice() (used, accounted time.Duration) {
	elapsed := time.Since(t.sliceStart)
	if elapsed < timeSlice {
		return elapsed, t.accounted
	}
	total, ok := processCPU()
	if !ok {
		return elapsed, t.accounted
	}
	used = min(elapsed, max(total-t.accounted, 0))
	return used, max(t.accounted+used, total-cpuClockLag)
}

func (vm *VM) enterTurn() {
	vm.turn.depth++
	if vm.turn.depth > 1 {
		return
	}
	vm.acquireSlot(true)
	vm.turn.terminated = nil
	vm.freeQueue.free()
}

func (vm *VM) leaveTurn() {
	if vm.turn.depth == 1 {
		if vm.turn.terminated != nil {
			vm.discardJobs()
		}
		vm.releaseSlot()
	}
	vm.turn.depth--
}

// terminate stops the turn, and makes QuickJS check for interrupts at every step. One interrupt is
// not enough: an async function would turn it into a rejected promise, and its caller would
// continue.
func (vm *VM) terminate(cause error) {
	if vm.turn.terminated == nil {
		vm.turn.terminated = cause
	}
	vm.pollNextStep()
}

func (vm *VM) pollNextStep() { (*lib.TJSContext)(pointer(vm.c.context)).Finterrupt_counter = 1 }

// poll is the QuickJS interrupt handler. A non-zero result interrupts JavaScript.
func (vm *VM) poll(*libc.TLS, uintptr, uintptr) int32 {
	if vm.turn.depth == 0 { // creating a promise also polls, even outside a turn
		return 0
	}
	if vm.turn.terminated == nil && vm.config.Interrupt != nil && vm.config.Interrupt() {
		vm.turn.terminated = ErrInterrupted
	}
	if vm.turn.terminated == nil {
		vm.preempt()
		return 0
	}
	vm.pollNextStep()
	return 1
}

// Yield lets other VMs run during a long host function. An error means that the turn was terminated
// and the function should return.
func (vm *VM) Yield() error {
	vm.poll(nil, 0, 0)
	return vm.turn.terminated
}
