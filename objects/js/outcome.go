package js

import (
	"errors"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// settled is told once what a handler has returned or thrown, or its promise has come to, in the turn in which that
// happens. It borrows the value.
type settled func(value engine.Value, err error)

// outcome is what a handler has come to. Any turn of the VM may settle it, since parties can share promises.
type outcome struct {
	mu      sync.Mutex // guards the following fields
	settled bool
	err     error  // fixed once settled
	wake    func() // nil: nobody waits yet
}

// settle sets the outcome. Only the first call counts.
func (c *outcome) settle(err error) {
	c.mu.Lock()
	wake := c.wake
	if c.wake = nil; !c.settled {
		c.settled, c.err = true, err
	}
	c.mu.Unlock()
	if wake != nil {
		wake()
	}
}

func (c *outcome) isSettled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settled
}

// notify has wake called once the outcome is settled.
func (c *outcome) notify(wake func()) {
	c.mu.Lock()
	settled := c.settled
	if !settled {
		c.wake = wake
	}
	c.mu.Unlock()
	if settled {
		wake()
	}
}

// call calls a handler.
func (v *vm) call(function, this engine.Value, args []engine.Value, settled settled) error {
	promise, err := function.Call(this, args...)
	if exception, ok := errors.AsType[*engine.Exception](err); ok {
		settled(engine.Undefined(), thrown(exception.Value()))
		return nil
	}
	if err != nil {
		return err
	}
	return v.await(promise, settled)
}

// await waits for a promise, which it takes over. Any other value is its own result.
func (v *vm) await(promise engine.Value, settled settled) error {
	defer promise.Free()
	own := v.turn.scope
	if err := v.js.Drain(); err != nil {
		return err
	}
	v.turn.enter(own) // the jobs may have belonged to other invocations
	v.js.SetOwner(v.turn.owner())
	state, value := promise.State()
	defer value.Free()
	switch state {
	case engine.NoPromise:
		settled(promise, nil)
	case engine.Fulfilled:
		settled(value, nil)
	case engine.Rejected:
		v.turn.handled(value)
		settled(engine.Undefined(), thrown(value))
	case engine.Pending:
		return promise.Watch(settled.watch)
	}
	return nil
}

// watch takes what engine.Value.Watch tells.
func (s settled) watch(state engine.PromiseState, value engine.Value) {
	switch state {
	case engine.Fulfilled:
		s(value, nil)
	case engine.Rejected:
		s(engine.Undefined(), thrown(value))
	default:
		s(engine.Undefined(), &thrownError{Name: "Error", Message: hung})
	}
}
