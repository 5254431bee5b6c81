package actor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// State is what an object has besides its own fields: identity, storage,
// sockets and the gate. There is one for each activation.
type State struct {
	act *activation
}

// ID returns the object's ID.
func (s *State) ID() record.ID { return s.act.target.ID }

// Class returns the name of the object's class.
func (s *State) Class() string { return s.act.class.name }

// Name returns the object's name. It is "" for an object with a unique ID, and for
// a named one that was only ever reached by its ID and has stored nothing.
func (s *State) Name() string {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	return s.act.name
}

// Storage returns the object's private storage.
func (s *State) Storage() *Storage { return &Storage{act: s.act} }

// Log returns a logger whose lines name the object.
func (s *State) Log() *slog.Logger { return s.act.log() }

// Outside runs f, which calls an external service, with the input gate open: other events run
// meanwhile, and storage, sockets and stubs return ErrNotInHandler in f.
//
// f starts when all earlier writes have committed, together with the idempotency key or message
// number of the invocation, so neither a retry nor a redelivery runs f again. Outside returns the
// error of f, or ErrEnded if the activation has ended. For waits without side effects use
// [State.Yield].
func (s *State) Outside(ctx context.Context, f func(ctx context.Context) error) error {
	return s.act.yieldUntilCommitted(ctx, true, func() error { return f(ctx) })
}

// Yield runs wait with the input gate open, without waiting for earlier writes to commit. wait
// must have no side effects: it may sleep, compute or read. A message whose handler has only
// yielded is redelivered after a failover. Yield returns ErrEnded if the activation has ended.
func (s *State) Yield(ctx context.Context, wait func()) error {
	ev, err := s.act.leave(ctx)
	if err != nil {
		return err
	}
	wait()
	return ev.comeBack()
}

// BlockConcurrencyWhile runs f while no other event of the object runs, not even
// during outside waits. If f returns an error, panics, or takes more than 30 s, the
// activation ends and the next event starts a new one. It may be nested.
func (s *State) BlockConcurrencyWhile(ctx context.Context, f func(ctx context.Context) error) error {
	act := s.act
	act.mu.Lock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	if ev.progress.block++; ev.progress.block == 1 {
		ev.watchLocked()
	}
	act.mu.Unlock()
	err = f(ctx)
	if err != nil {
		act.end(act.fault("BlockConcurrencyWhile failed", err.Error(), ""), ev)
		return err
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.life.ended {
		return ErrEnded
	}
	if ev.progress.block--; ev.progress.block == 0 {
		ev.watchLocked()
	}
	return nil
}

// WaitUntil runs f as an event of its own, after the events that wait already.
// The answer of this event does not wait for it. It keeps the object in memory
// for up to 15 min. It is lost with the activation: what must happen needs an
// alarm. The error may be ErrMailboxFull.
func (s *State) WaitUntil(ctx context.Context, f func(ctx context.Context)) error {
	act := s.act
	act.mu.Lock()
	by, err := act.enterLocked(ctx)
	if err == nil {
		by.escaped = true
	}
	act.mu.Unlock()
	if err != nil {
		return err
	}
	ev := by.running().continuation(act)
	ev.body = func(ctx context.Context, _ *event) { f(ctx) }
	if _, err = act.post(ev); errors.Is(err, errPostEnded) {
		return ErrEnded
	}
	return err
}

// PauseTimeout runs wait, which waits for something that is not the object's fault, such as a turn at an
// interpreter that many objects share. The gate stays closed, and the clock stops that bounds how long a
// handler may hold it. So wait must be sure to return. It returns ErrEnded if the
// activation has ended meanwhile.
func (s *State) PauseTimeout(ctx context.Context, wait func()) error {
	act := s.act
	act.mu.Lock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	ev.restLocked()
	left := act.gate.watch.until - act.host.runners.age()
	act.gate.watch.pause()
	act.mu.Unlock()
	wait()
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.life.ended {
		return ErrEnded
	}
	act.gate.watch.start(act.host.runners.age(), left)
	return nil
}

// Reset ends the activation from any goroutine, as one that finds the object's state broken: what was sealed is
// still committed, callers get an ErrAborted that wraps reason, and the next event starts a new
// activation. A handler that runs goes on without its storage. Sockets stay open.
//
// The handler that holds the input gate counts as failed. Other messages and alarms are redelivered.
func (s *State) Reset(reason error) {
	var culprits attribution
	s.act.mu.Lock()
	if holder := s.act.gate.holder; holder != nil {
		culprits = holder.attributionLocked()
	}
	s.act.mu.Unlock()
	s.act.reset(reason, culprits)
}

// Interrupt ends the activation from any goroutine, for a reason that is not the object's fault.
// It acts like a failover: requests are rejected or have an unknown outcome, messages that have
// had no effect are redelivered, and an alarm runs again without using a retry.
func (s *State) Interrupt(reason error) {
	s.act.log().Warn("activation interrupted", "reason", reason)
	s.act.end(errInterrupted, nil)
}

// AbortOptions say how Abort ends the activation.
type AbortOptions struct {
	Reason    error // for the log, and for objects and programs that call; never for clients
	DropAlarm bool  // do not retry the alarm whose run is aborted
}

// Abort ends the activation at once: what the event wrote since its last outside
// wait is dropped, callers get an error, the next event starts a new activation.
// It does not return; deferred functions run, and cannot stop it. Sockets stay open.
//
// An object can delete itself with [Storage.DeleteAll] and Abort: the writes are committed if no
// key or row was written after DeleteAll.
func (s *State) Abort(ctx context.Context, opt AbortOptions) {
	act := s.act
	ev := eventOf(ctx)
	act.mu.Lock()
	foreign := ev == nil || ev.act != act || ev.progress.over
	act.mu.Unlock()
	if foreign {
		act.log().Error("Abort was called without the context of an event of the object")
		runtime.Goexit()
	}
	act.log().Warn("an object aborted its activation", "reason", fmt.Sprint(opt.Reason))
	act.mu.Lock()
	if run := act.writes.Alarm.Running(); run != nil && opt.DropAlarm {
		run.GiveUp()
	}
	deletesItself := act.gate.enter(ev) == nil && !ev.effects.whole() && act.writes.EndsEmpty()
	act.mu.Unlock()
	if deletesItself {
		act.seal(ev)
	}
	act.end(aborted(opt.Reason), ev)
	runtime.Goexit()
}
