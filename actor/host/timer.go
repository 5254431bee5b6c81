package host

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/prefetch"
)

// timerRole tells a reload or handover whether it is worth waiting for a continuation.
type timerRole uint8

const (
	notTimer  timerRole = iota
	oneShot             // a timer that runs once
	loopTimer           // a ticker, or a long chain of timers that each set the next; it may never end
	tickWork            // an operation, such as a fetch, that a loopTimer has started
)

// loopChain is the length at which a chain of timers counts as a loop.
const loopChain = 5

// timerState is the part of an event's progress that concerns timers.
type timerState struct {
	role   timerRole
	chain  uint8       // one-shot timers in the chain that ends with this one, up to loopChain
	inTick bool        // it is, or descends from, a one-shot timer that a tick has set and may be awaiting
	unref  bool        // see TimerOptions.Unref
	wakeup *time.Timer // stopped if the activation ends first; nil unless the event belongs to a Timer
}

// ofTimer returns the state of a timer that is set by an event in state s.
func (s timerState) ofTimer(repeats bool) timerState {
	switch {
	case repeats:
		return timerState{role: loopTimer}
	case s.chain+1 >= loopChain:
		return timerState{role: loopTimer, chain: loopChain}
	}
	return timerState{role: oneShot, chain: s.chain + 1, inTick: s.ofTick()}
}

// ofOperation returns the state of any other operation that is started by an event in state s. The
// operation does not interrupt a chain of timers.
func (s timerState) ofOperation() timerState {
	if s.ofLoop() {
		return timerState{role: tickWork, chain: s.chain}
	}
	return timerState{chain: s.chain, inTick: s.inTick}
}

func (s timerState) ofLoop() bool { return s.role == loopTimer || s.role == tickWork }

// ofTick reports whether the event is a tick or descends from one.
func (s timerState) ofTick() bool { return s.ofLoop() || s.inTick }

// expendable reports whether the event is a waiting timer that a planned deactivation drops instead
// of waiting for it. A loop would never finish, and an object with BeforeDeactivate saves its state
// there. See also TimerOptions.Unref. The caller holds activation.mu.
func (ev *event) expendable() bool {
	t := &ev.progress.timer
	return ev.progress.parked && (t.role == loopTimer || t.unref || t.role == oneShot && ev.act.lifecycle.hasHook)
}

// delaysReload reports whether an open event neither belongs to a loop nor is expendable. See
// inputGate.onlyLoops for indirect. The caller holds activation.mu.
func (ev *event) delaysReload(indirect bool) bool {
	ofLoop := ev.progress.timer.ofLoop() || indirect && ev.progress.timer.inTick
	return !ofLoop && !ev.expendable()
}

// hasTimers reports whether any timer is waiting or running.
func (g *inputGate) hasTimers() bool {
	return g.open.any(func(ev *event) bool { return ev.progress.timer.role != notTimer })
}

// hasLoop reports whether a ticker or a long chain of timers is waiting or running.
func (g *inputGate) hasLoop() bool {
	return g.open.any(func(ev *event) bool { return ev.progress.timer.ofLoop() })
}

// runsLoop reports whether the code of ctx is a tick or was started by one, and no handler is waiting for it.
func (act *activation) runsLoop(ctx context.Context) bool {
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.holderLocked(ctx)
	return err == nil && ev.progress.timer.ofTick() && ev.running().finishedAt != 0
}

// TimerOptions describes a timer of an interpreter.
type TimerOptions struct {
	// Repeats marks the next run of a ticker.
	Repeats bool
	// Unref marks a timer that no reload or handover waits for. It suits the timeout of another
	// operation: they wait for that operation, and once it has finished the timeout has no purpose.
	Unref bool
}

// PendingTimer is Pending for an interpreter that schedules its own timers. Reloads and handovers
// treat the operation like a [Timer].
func (s *State) PendingTimer(ctx context.Context, options TimerOptions) (actor.PendingOperation, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.parkLocked(ctx, func(by timerState) timerState { return by.ofTimer(options.Repeats) })
	if err != nil {
		return nil, err
	}
	ev.progress.timer.unref = options.Unref
	return &PendingOperation{ev: ev}, nil
}

// Timer implements actor.Timer. Each run is a continuation of the invocation that set the timer. A
// ticker schedules its next run when the previous one returns, so runs never overlap or pile up.
type Timer struct {
	// Immutable.
	act      *activation
	interval time.Duration // 0 if the timer runs once
	f        func(ctx context.Context, tick actor.Tick) error
	body     func(context.Context, *event) // the method run, bound once

	// Guarded by act.mu.
	next    *event // the waiting or running event
	due     time.Time
	wakeup  *time.Timer
	stopped bool
}

// AfterFunc implements actor.State.
func (s *State) AfterFunc(ctx context.Context, d time.Duration, f func(ctx context.Context) error) (actor.Timer, error) {
	t := &Timer{act: s.act, f: func(ctx context.Context, _ actor.Tick) error { return f(ctx) }}
	return t.start(ctx, max(d, 0))
}

// Every implements actor.State.
func (s *State) Every(ctx context.Context, interval time.Duration, f func(context.Context, actor.Tick) error) (actor.Timer, error) {
	if interval < actor.MinInterval {
		return nil, actor.ErrInterval
	}
	t := &Timer{act: s.act, interval: interval, f: f}
	return t.start(ctx, interval)
}

func (t *Timer) start(ctx context.Context, delay time.Duration) (actor.Timer, error) {
	act := t.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.parkLocked(ctx, func(by timerState) timerState { return by.ofTimer(t.interval > 0) })
	if err != nil {
		return nil, err
	}
	t.body, t.next, t.due = t.run, ev, time.Now().Add(delay)
	t.wakeup = time.AfterFunc(delay, t.fire)
	ev.progress.timer.wakeup = t.wakeup
	return t, nil
}

// Stop implements actor.Timer.
func (t *Timer) Stop() {
	act := t.act
	act.mu.Lock()
	defer act.mu.Unlock()
	t.stopped = true
	t.wakeup.Stop()
	if t.next.progress.parked && t.next.body == nil && !act.lifecycle.ended {
		act.gate.unpark(t.next)
	}
}

// fire queues the timer's event. It does not run the event, because growing the stack of the new
// goroutine that package time starts for each call costs more than a switch to a reused one.
func (t *Timer) fire() {
	act := t.act
	prefetch.Value(act)
	act.mu.Lock()
	if t.stopped || act.lifecycle.ended {
		act.mu.Unlock()
		return
	}
	act.prefetchLocked(t.next)
	t.next.body = t.body
	act.gate.mailbox.wait(t.next)
	act.grantUntrackedAndUnlock()
}

// run is the body of the timer's event.
func (t *Timer) run(ctx context.Context, ev *event) {
	act := t.act
	act.mu.Lock()
	tick, stopped := actor.Tick{Time: t.due}, t.stopped || act.lifecycle.ended
	ctx = withSection(ctx, ev.progress.section)
	act.mu.Unlock()
	if stopped {
		return
	}
	late := time.Since(tick.Time)
	if t.interval > 0 {
		tick.Skipped = int(late / t.interval)
		tick.Time = tick.Time.Add(time.Duration(tick.Skipped) * t.interval)
	}
	act.host.events.TimerRun(late, tick.Skipped)
	if err := t.f(ctx, tick); err != nil && !errors.Is(err, actor.ErrEnded) {
		act.log().Warn("timer function failed", "error", err)
	}
	if t.interval > 0 {
		t.repeat(ev, tick.Time.Add(t.interval))
	}
}

// repeat schedules the run that follows ev. It reuses the room that was reserved for ev.
func (t *Timer) repeat(ev *event, due time.Time) {
	act := t.act
	act.mu.Lock()
	defer act.mu.Unlock()
	if t.stopped || act.lifecycle.ended {
		return
	}
	t.next, t.due = ev.continuation(act), due
	now := act.host.runners.now()
	act.gate.park(t.next, ev.progress.section.live(), now)
	t.next.progress.timer = ev.progress.timer
	t.wakeup.Reset(due.Sub(act.host.runners.origin) - now)
}
