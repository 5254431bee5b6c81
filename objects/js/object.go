package js

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// object is the JavaScript instance of one activation. Its fields change only in its own turns, or
// in the event that holds the input gate.
type object struct {
	// Immutable once the object has started.
	class *class
	vm    *vm
	state *actor.State
	this  engine.Value

	usage              usage
	exclusives         exclusionStack
	postponed          map[actor.Scope][]engine.Job // see postpone; changed in any turn of the VM
	database           *sqlite.DB                   // nil until first use
	sockets            socketTable
	operations         operationSet
	sends              sendBuffer
	waiting            int  // handlers whose promise is not settled
	hungCheckScheduled bool // a check for hung handlers is scheduled
}

// currentUsage implements tenant.
func (o *object) currentUsage() *usage { return &o.usage }

// run runs f as a turn of the object, however long it has to wait for its VM.
func (o *object) run(ctx context.Context, f func() error) error {
	return retryWhileBusy(func() error { return o.try(ctx, f) })
}

// try runs f as a turn of the object, or returns ErrBusy. A turn that exceeds a limit ends the
// activation, before any of its writes are sealed.
func (o *object) try(ctx context.Context, f func() error) error {
	own := o.state.Scope(ctx)
	err := o.vm.do(ctx, o, func() error {
		o.sockets.dropUnconnected()
		err := f()
		if drained := o.exclusives.drain(o.vm); drained != nil {
			return drained
		}
		if lost := o.vm.turn.checkWrites(); lost != nil {
			return lost
		}
		err = errors.Join(err, o.sends.flush(o))
		o.emit()
		for _, invocation := range o.vm.turn.completed {
			invocation.Complete(ctx)
		}
		return err
	})
	for _, fatal := range [...]error{ErrCPU, ErrMemory, engine.ErrBroken, actor.ErrBatchTooLarge, errLostWrite} {
		if errors.Is(err, fatal) {
			o.state.Break(err)
			return err
		}
	}
	if o.state.Scope(ctx) != own {
		own.Enter(ctx)
	}
	return err
}

// requireTurn returns an exception unless the current turn is the object's.
func (o *object) requireTurn() error {
	if o.vm.turn == nil || o.vm.turn.tenant != tenant(o) {
		return &engine.Error{Name: "Error", Message: foreignIOMessage}
	}
	return nil
}

// suspend implements tenant.
func (o *object) suspend(ctx context.Context, wait func()) error { return o.state.Suspend(ctx, wait) }

// origin implements tenant.
func (o *object) origin() Origin {
	s := o.class.script
	from := s.origin()
	from.Class, from.Object = s.targets[o.class.number].name, o.state.ID().String()
	return from
}

// hold implements tenant.
func (o *object) hold(ctx context.Context) (release func(), err error) {
	pending, err := o.state.Pending(ctx)
	return func() { pending.Resume(nil) }, err
}

// fail implements tenant.
func (o *object) fail(cause error) { o.state.Interrupt(cause) }

// failed reports the error, if any, of a handler that has no caller, and returns it with its fault
// ID.
func (o *object) failed(event string, err error) error {
	if err == nil || errors.Is(err, actor.ErrEnded) {
		return err
	}
	return fmt.Errorf("%s of %s failed (fault %s): %w", event, o.class.name, o.class.script.report(o.origin(), event, err).ID, err)
}

// End releases the object's values in its VM when the activation has ended.
func (o *object) End(error) {
	finish := o.operations.end()
	o.vm.deferCleanup(func() {
		for _, f := range finish {
			f(errEnded)
		}
		o.sockets.free()
		o.exclusives.free()
		o.this.Free()
	})
	o.vm.removeTenant(o)
}

// handle runs start, which calls a handler, as a turn, and waits with the input gate open until the
// handler has finished. consume, if not nil, reads the result in the turn that produces it. After
// ErrBusy the handler has not run.
func (o *object) handle(ctx context.Context, event string, start func(settleFunc) error, consume func(engine.Value) error) error {
	c, own := &handlerResult{}, o.state.Scope(ctx)
	err := o.try(ctx, func() error {
		o.usage.reset(event)
		return start(func(value engine.Value, err error) {
			if err == nil && consume != nil {
				err = consume(value)
			}
			if t := o.vm.turn; t.tenant == tenant(o) { // a hung handler may be detected in any turn
				t.completed = append(t.completed, own)
			}
			c.settle(err)
		})
	})
	if err != nil {
		return err
	}
	if c.isSettled() {
		return c.err
	}
	pending, err := o.state.Pending(ctx)
	if err != nil {
		return err
	}
	c.notify(func() { pending.Resume(nil) })
	o.waiting++
	o.checkHung(ctx)
	if err := pending.Await(ctx); err != nil {
		return err
	}
	o.waiting--
	return c.err
}

// method returns a start function for handle that calls a method with the values from args.
func (o *object) method(name string, args func() ([]engine.Value, error)) func(settleFunc) error {
	return func(settled settleFunc) error {
		function, err := o.this.Get(name)
		if err != nil {
			return err
		}
		defer function.Free()
		if function.Type() != engine.TypeFunction {
			if name == "webSocketClose" || name == "webSocketError" { // optional handlers
				settled(engine.Undefined(), nil)
				return nil
			}
			return engine.TypeError("Handler does not export a %s() function.", name)
		}
		list, err := args()
		defer free(list)
		if err != nil {
			return err
		}
		return o.vm.call(function, o.this, list, settled)
	}
}

// deliver runs a handler that has no caller to retry it, however long the VM is busy.
func (o *object) deliver(ctx context.Context, method string, args func() ([]engine.Value, error)) error {
	return o.failed(method, retryWhileBusy(func() error { return o.handle(ctx, method, o.method(method, args), nil) }))
}

func free(values []engine.Value) {
	for _, value := range values {
		value.Free()
	}
}

// Alarm implements actor.Alarmer.
func (o *object) Alarm(ctx context.Context, info actor.AlarmInfo) error {
	return o.deliver(ctx, "alarm", func() ([]engine.Value, error) {
		about := o.vm.js.Object()
		about.Set("scheduledTime", engine.Number(float64(info.Scheduled.UnixMilli())))
		about.Set("retryCount", engine.Number(float64(info.RetryCount)))
		about.Set("isRetry", engine.Bool(info.RetryCount > 0))
		return []engine.Value{about}, nil
	})
}

var _ interface {
	actor.Alarmer
	actor.SocketMessenger
	actor.SocketCloser
	actor.SocketErrorer
} = (*object)(nil)

// milliseconds converts a time to a JavaScript timestamp.
func milliseconds(t time.Time) engine.Value { return engine.Number(float64(t.UnixMilli())) }
