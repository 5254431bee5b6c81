package host

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// State implements actor.State. Its further methods serve interpreters and the SQL database; see [StateOf].
type State struct {
	act *activation
}

// ID implements actor.State.
func (s *State) ID() actor.ID { return s.act.target.ID }

// Class implements actor.State.
func (s *State) Class() string { return s.act.class.Name }

// Name implements actor.State.
func (s *State) Name() string { return s.act.name() }

// Storage implements actor.State.
func (s *State) Storage() actor.Storage { return &Storage{act: s.act} }

// Log implements actor.State.
func (s *State) Log() *slog.Logger { return s.act.log() }

// Outside implements actor.State.
func (s *State) Outside(ctx context.Context, f func(ctx context.Context) error) error {
	return s.act.yieldUntilCommitted(ctx, true, func() error { return f(ctx) })
}

// Yield implements actor.State.
func (s *State) Yield(ctx context.Context, wait func()) error {
	ev, err := s.act.yield(ctx, eventYielded)
	if err != nil {
		return err
	}
	wait()
	return ev.reacquire()
}

// BlockConcurrencyWhile implements actor.State.
func (s *State) BlockConcurrencyWhile(ctx context.Context, f func(ctx context.Context) error) error {
	act := s.act
	act.mu.Lock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	if ev.progress.blockDepth++; ev.progress.blockDepth == 1 {
		ev.startWatchdogLocked()
	}
	act.mu.Unlock()
	err = f(ctx)
	if err != nil {
		act.end(act.fault("BlockConcurrencyWhile failed", err.Error(), ""), ev)
		return err
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.lifecycle.ended() {
		return actor.ErrEnded
	}
	if ev.progress.blockDepth--; ev.progress.blockDepth == 0 {
		ev.startWatchdogLocked()
	}
	return nil
}

// PauseTimeout calls the wait function with the handler timeout paused. No other event runs
// meanwhile. It is for delays that the object does not cause, such as waiting for a shared
// interpreter. The function must always return. The error is ErrEnded if the activation has ended.
func (s *State) PauseTimeout(ctx context.Context, wait func()) error {
	act := s.act
	act.mu.Lock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	ev.suspendLocked()
	left := act.gate.watchdog.deadline - act.host.runners.now()
	act.gate.watchdog.pause()
	act.mu.Unlock()
	wait()
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.lifecycle.ended() {
		return actor.ErrEnded
	}
	act.gate.watchdog.start(act.host.runners.now(), left)
	return nil
}

// Reset ends the activation, and may be called from any goroutine. Requests in progress fail with an
// ErrAborted that wraps reason. The currently running handler counts as failed. Other socket messages
// are redelivered if their handlers have had no effect yet.
func (s *State) Reset(reason error) {
	var culprits responsibleInvocations
	s.act.mu.Lock()
	if holder := s.act.gate.holder; holder != nil {
		culprits = holder.attributionLocked()
	}
	s.act.mu.Unlock()
	s.act.reset(reason, culprits)
}

// Interrupt ends the activation from any goroutine, for a reason that is not the object's fault. As
// in a failover, requests are rejected or have an unknown outcome, and messages that have had no
// effect are redelivered. An interrupted alarm runs again without counting against its retry limit.
func (s *State) Interrupt(reason error) {
	s.act.log().Warn("activation interrupted", "reason", reason)
	s.act.end(errInterrupted, nil)
}

// Checkpoint marks the writes made so far as complete. A later Abort commits them instead of discarding
// them, unless the event changes storage again. It does nothing unless the event of ctx holds the gate.
func (s *State) Checkpoint(ctx context.Context) {
	s.act.mu.Lock()
	defer s.act.mu.Unlock()
	if _, err := s.act.holderLocked(ctx); err == nil {
		s.act.writes.Checkpoint()
	}
}

// Abort implements actor.State.
func (s *State) Abort(ctx context.Context, opt actor.AbortOptions) {
	act := s.act
	ev := eventOf(ctx)
	act.mu.Lock()
	foreign := ev == nil || ev.act != act || ev.progress.finished()
	act.mu.Unlock()
	if foreign {
		act.log().Error("Abort called without the context of a running handler")
		runtime.Goexit()
	}
	act.log().Warn("object aborted its activation", "reason", fmt.Sprint(opt.Reason))
	act.mu.Lock()
	if run := act.writes.Alarm.Running(); run != nil && opt.DropAlarm {
		run.GiveUp()
	}
	keep := act.gate.checkHolder(ev) == nil && !ev.effects.inTransaction() && (act.writes.AtCheckpoint() || act.writes.EndsEmpty())
	act.mu.Unlock()
	if keep {
		act.seal(ev)
	}
	act.end(aborted(opt.Reason), ev)
	runtime.Goexit()
}

// StateOf returns the concrete *State behind an actor.State. The concrete type has additional
// methods that interpreters and the SQL database need.
func StateOf(state actor.State) *State { return state.(*State) } //nolint:errcheck // there is no other implementation

// OnSync is Storage.Sync with a callback, and is not a yield point. f must not block, and must have no
// effect outside the object.
func (s *State) OnSync(ctx context.Context, f func(err error)) error {
	return s.act.emit(ctx, false, f)
}

// PendingOperation is an asynchronous operation, such as a timer, that completes in a later event.
type PendingOperation struct {
	ev   *event        // the parked continuation
	due  time.Duration // of a timer with a delay, by runnerPool.now; otherwise 0
	done chan struct{} // created by Await, closed by Resume; guarded by act.mu
}

// Pending registers an operation, which keeps the object in memory for up to 15 minutes. If MaxPending
// operations are already in progress, it returns ErrTooMuchPending.
func (s *State) Pending(ctx context.Context) (*PendingOperation, error) {
	return s.pending(ctx, false)
}

func (s *State) pending(ctx context.Context, waitUntil bool) (*PendingOperation, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.parkLocked(ctx)
	if err != nil {
		return nil, err
	}
	if waitUntil {
		ev.waitUntil = !ev.progress.ofTick
	}
	return &PendingOperation{ev: ev}, nil
}

// parkLocked registers a continuation of the running invocation.
func (act *activation) parkLocked(ctx context.Context) (*event, error) {
	by, err := act.holderLocked(ctx)
	if err != nil {
		return nil, err
	}
	act.reportUsage(events.LimitPending, int64(act.gate.parked)+1, actor.MaxPending)
	if act.gate.parked >= actor.MaxPending {
		return nil, actor.ErrTooMuchPending
	}
	ev := by.running().continuation(act)
	now := act.host.runners.now()
	ev.progress.inherit(by, now)
	act.gate.park(ev, sectionOf(ctx).live(), now)
	return ev, nil
}

// Resume completes the operation and queues f, if not nil, as an event. It succeeds even when the mailbox
// is full, because Pending reserved room for the event. Any goroutine may call Resume; calls after the
// first are ignored. f does not run if the activation ends first.
func (p *PendingOperation) Resume(f func(ctx context.Context)) {
	act := p.ev.act
	act.mu.Lock()
	if p.ev.progress.state != eventParked || act.lifecycle.ended() {
		act.mu.Unlock()
		return
	}
	if p.done != nil {
		close(p.done)
	}
	if f == nil {
		act.gate.cancel(p.ev)
		act.mu.Unlock()
		return
	}
	p.ev.body = func(ctx context.Context, ev *event) {
		if p.due != 0 {
			act.host.events.TimerRun(max(0, act.host.runners.now()-p.due), 0)
		}
		f(withSection(ctx, ev.progress.section))
	}
	act.gate.resume(p.ev)
	act.grantUntrackedAndUnlock()
}

// Await is a yield point that waits for Resume. Use it when other events produce the handler's result. If
// the activation fails after any of those events had an effect, the handler's outcome is unknown.
func (p *PendingOperation) Await(ctx context.Context) error {
	act := p.ev.act
	act.mu.Lock()
	ev, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return err
	}
	if p.ev.progress.state != eventParked {
		act.mu.Unlock()
		return nil
	}
	if p.done == nil {
		p.done = make(chan struct{})
	}
	act.mu.Unlock()
	if _, err := act.yield(ctx, eventAwaiting); err != nil {
		return err
	}
	select {
	case <-p.done:
		return ev.reacquire()
	case <-act.lifecycle.done:
		return actor.ErrEnded
	}
}

// Done is closed when the activation ends.
func (p *PendingOperation) Done() <-chan struct{} { return p.ev.act.lifecycle.done }
