package host

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// hasTimers reports whether any timer is waiting or running.
func (g *inputGate) hasTimers() bool {
	return g.open.any(func(ev *event) bool { return ev.progress.due != 0 || ev.progress.repeats })
}

// TimerOptions describes a timer of an interpreter.
type TimerOptions struct {
	Delay   time.Duration
	Repeats bool // it is the next tick of a ticker
}

// parkTimerLocked registers the event of a timer.
func (act *activation) parkTimerLocked(ctx context.Context, options TimerOptions) (*event, error) {
	ev, err := act.parkLocked(ctx)
	if err != nil {
		return nil, err
	}
	p := &ev.progress
	p.due = p.posted + min(max(options.Delay, 0), math.MaxInt64-p.posted)
	p.repeats, p.ofTick = options.Repeats, p.ofTick || options.Repeats
	return ev, nil
}

// PendingTimer is Pending for an interpreter that schedules its own timers. A drain treats
// the operation like a [Timer].
func (s *State) PendingTimer(ctx context.Context, options TimerOptions) (*PendingOperation, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.parkTimerLocked(ctx, options)
	if err != nil {
		return nil, err
	}
	p := &PendingOperation{ev: ev}
	if options.Delay > 0 {
		p.due = ev.progress.due
	}
	return p, nil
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
	ev, err := act.parkTimerLocked(ctx, TimerOptions{Delay: delay, Repeats: t.interval > 0})
	if err != nil {
		return nil, err
	}
	t.body, t.next, t.due = t.run, ev, time.Now().Add(delay)
	t.wakeup = time.AfterFunc(delay, t.fire)
	ev.progress.wakeup = t.wakeup
	return t, nil
}

// Stop implements actor.Timer.
func (t *Timer) Stop() {
	act := t.act
	act.mu.Lock()
	defer act.mu.Unlock()
	t.stopped = true
	t.wakeup.Stop()
	if t.next.progress.state == eventParked && !act.lifecycle.ended() {
		act.gate.cancel(t.next)
	}
}

// fire queues the timer's event. It does not run the event, because growing the stack of the new
// goroutine that package time starts for each call costs more than a switch to a reused one.
func (t *Timer) fire() {
	act := t.act
	act.mu.Lock()
	if t.stopped || act.lifecycle.ended() {
		act.mu.Unlock()
		return
	}
	t.next.body = t.body
	act.gate.resume(t.next)
	act.grantUntrackedAndUnlock()
}

// run is the body of the timer's event.
func (t *Timer) run(ctx context.Context, ev *event) {
	act := t.act
	act.mu.Lock()
	tick, stopped := actor.Tick{Time: t.due}, t.stopped || act.lifecycle.ended()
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
	if t.stopped || act.lifecycle.ended() {
		return
	}
	t.next, t.due = ev.continuation(act), due
	now := act.host.runners.now()
	act.gate.park(t.next, ev.progress.section.live(), now)
	t.next.progress.repeats, t.next.progress.ofTick, t.next.progress.wakeup = true, true, t.wakeup
	t.wakeup.Reset(due.Sub(act.host.runners.origin) - now)
}
