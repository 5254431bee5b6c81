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

// object is an instance of a class in its VM, for one activation. Its fields change only in
// turns of its own, or by the event that holds the gate.
type object struct {
	// Fixed once it has started.
	class *class
	vm    *vm
	state *actor.State
	this  engine.Value

	account    account
	exclusives exclusives
	postponed  map[actor.Scope][]engine.Job // see postpone; changed in any turn of the VM
	database   *sqlite.DB                   // nil: not used yet
	sockets    socketTable
	works      works
	sending    sending
	waiting    int  // handlers whose promise is not settled
	doubted    bool // the VM is about to look whether they hang
}

// books implements party.
func (o *object) books() *account { return &o.account }

// run runs f as a turn of the object, however long it has to wait for its VM.
func (o *object) run(ctx context.Context, f func() error) error {
	return patiently(func() error { return o.try(ctx, f) })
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
		err = errors.Join(err, o.sending.flush(o))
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

// hasTurn refuses the use of what belongs to the object in a turn of anybody else.
func (o *object) hasTurn() error {
	if o.vm.turn == nil || o.vm.turn.party != party(o) {
		return &engine.Error{Name: "Error", Message: foreign}
	}
	return nil
}

// suspend implements party.
func (o *object) suspend(ctx context.Context, wait func()) error { return o.state.Suspend(ctx, wait) }

// origin implements party.
func (o *object) origin() Origin {
	s := o.class.script
	from := s.origin()
	from.Class, from.Object = s.targets[o.class.number].name, o.state.ID().String()
	return from
}

// hold implements party.
func (o *object) hold(ctx context.Context) (release func(), err error) {
	pending, err := o.state.Pending(ctx)
	return func() { pending.Resume(nil) }, err
}

// fail implements party.
func (o *object) fail(cause error) { o.state.Interrupt(cause) }

// failed reports the error of a handler that has no caller, and returns it for package actor. nil stays nil.
func (o *object) failed(event string, err error) error {
	if err == nil || errors.Is(err, actor.ErrEnded) {
		return err
	}
	return fmt.Errorf("%s of %s failed (fault %s): %w", event, o.class.name, o.class.script.report(o.origin(), event, err).ID, err)
}

// End implements actor.Ender: it gives back what the object has in its VM.
func (o *object) End(error) {
	finish := o.works.end()
	o.vm.later(func() {
		for _, f := range finish {
			f(errEnded)
		}
		o.sockets.free()
		o.exclusives.free()
		o.this.Free()
	})
	o.vm.part(o)
}

// handle has start call a handler within a turn, and returns when that is settled. With take the value
// is read in the turn in which it comes. The gate is open while the handler waits for the outside.
// After ErrBusy it has not run.
func (o *object) handle(ctx context.Context, event string, start func(settled) error, take func(engine.Value) error) error {
	c, own := &outcome{}, o.state.Scope(ctx)
	err := o.try(ctx, func() error {
		o.account.open(event)
		return start(func(value engine.Value, err error) {
			if err == nil && take != nil {
				err = take(value)
			}
			if t := o.vm.turn; t.party == party(o) { // a hung handler may be detected in any turn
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
	o.doubtHung(ctx)
	if err := pending.Await(ctx); err != nil {
		return err
	}
	o.waiting--
	return c.err
}

// method returns a start for handle that calls a method of the object. args makes its arguments.
func (o *object) method(name string, args func() ([]engine.Value, error)) func(settled) error {
	return func(settled settled) error {
		function, err := o.this.Get(name)
		if err != nil {
			return err
		}
		defer function.Free()
		if function.Type() != engine.TypeFunction {
			if name == "webSocketClose" || name == "webSocketError" { // not every class wants to know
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

// deliver has a method handle an event that has no caller, and so cannot be refused.
func (o *object) deliver(ctx context.Context, method string, args func() ([]engine.Value, error)) error {
	return o.failed(method, patiently(func() error { return o.handle(ctx, method, o.method(method, args), nil) }))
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

// milliseconds returns a time as JavaScript has it.
func milliseconds(t time.Time) engine.Value { return engine.Number(float64(t.UnixMilli())) }
