package engine

import (
	"errors"
	"time"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// turn is what lasts from the first call into JavaScript until that call is over, with all calls that host functions make
// meanwhile.
type turn struct {
	depth int
	ended error         // why no more JavaScript may run in this turn
	fault error         // what could not be made since JavaScript last ran
	begun time.Time     // when it last got a place
	era   int           // of that place
	spent time.Duration // until begun
}

// errUnwound ends JavaScript under a host function that does not return.
var errUnwound = errors.New("engine: a host function did not return")

// Turn calls f, within which the VM counts as executing: calls into JavaScript need not prepare each for itself.
func (vm *VM) Turn(f func()) {
	vm.enter()
	defer vm.leave()
	f()
}

// CPU returns for how long the VM has executed, in all, host functions included. Time without a place does not count.
func (vm *VM) CPU() time.Duration {
	if vm.turn.depth > 0 {
		return vm.turn.spent + time.Since(vm.turn.begun)
	}
	return vm.turn.spent
}

func (vm *VM) enter() {
	vm.turn.depth++
	if vm.turn.depth > 1 {
		return
	}
	vm.begin(true)
	vm.turn.ended = nil
	vm.dropped.free()
}

func (vm *VM) leave() {
	if vm.turn.depth == 1 {
		if vm.turn.ended != nil {
			vm.forgetJobs()
		}
		vm.pause()
	}
	vm.turn.depth--
}

// end stops the JavaScript of this turn. The engine asks poll only now and then, so it has to ask at once from here on:
// code that calls async functions in a loop gets each end as a rejected promise and would go on.
func (vm *VM) end(cause error) {
	if vm.turn.ended == nil {
		vm.turn.ended = cause
	}
	vm.hurry()
}

func (vm *VM) hurry() { (*lib.TJSContext)(pointer(vm.c.context)).Finterrupt_counter = 1 }

// poll is the engine's question whether to go on.
func (vm *VM) poll(*libc.TLS, uintptr, uintptr) int32 {
	if vm.turn.depth == 0 { // making a promise polls, too; outside a turn there is no place to give back, and no clock runs
		return 0
	}
	if vm.turn.ended == nil && vm.config.Interrupt != nil && vm.config.Interrupt() {
		vm.turn.ended = ErrInterrupted
	}
	if vm.turn.ended == nil {
		vm.share()
		return 0
	}
	vm.hurry()
	return 1
}

// Yield does for a host function that computes for long what the engine does for JavaScript: it lets other VMs
// execute. After an error the function should return, since the turn has been ended.
func (vm *VM) Yield() error {
	vm.poll(nil, 0, 0)
	return vm.turn.ended
}
