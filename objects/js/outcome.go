package js

import (
	"errors"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// settleFunc receives a handler's result or exception, once, in the turn that produces it. It
// borrows the value.
type settleFunc func(value engine.Value, err error)

// handlerResult passes the end of a handler from a turn to the goroutine that waits for it.
type handlerResult struct {
	mu      sync.Mutex // guards the following fields
	settled bool
	err     error  // fixed once settled
	wake    func() // nil until a goroutine waits
}

// settle sets the result. Only the first call has an effect.
func (c *handlerResult) settle(err error) {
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

func (c *handlerResult) isSettled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settled
}

// notify calls wake as soon as the result is set.
func (c *handlerResult) notify(wake func()) {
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

// call calls a handler and passes its eventual result to settled.
func (v *vm) call(function, this engine.Value, args []engine.Value, settled settleFunc) error {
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

// await passes the eventual result of a promise to settled, and frees the promise. Any other value
// is passed as it is.
func (v *vm) await(promise engine.Value, settled settleFunc) error {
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

// watch adapts s to engine.Value.Watch.
func (s settleFunc) watch(state engine.PromiseState, value engine.Value) {
	switch state {
	case engine.Fulfilled:
		s(value, nil)
	case engine.Rejected:
		s(engine.Undefined(), thrown(value))
	default:
		s(engine.Undefined(), &thrownError{Name: "Error", Message: hungMessage})
	}
}
