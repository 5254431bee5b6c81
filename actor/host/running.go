package host

import (
	"fmt"
	"runtime/debug"
	"runtime/pprof"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// run runs ev and then the object's following events on this goroutine, which saves context
// switches.
func (rs *runnerPool) run(ev *event) {
	compute.GrowStack()
	r := rs.get()
	defer rs.put(r)
	pprof.SetGoroutineLabels(r.labels)
	for ev != nil {
		ev.runner.Store(r)
		ev = ev.run()
	}
}

// run executes an event that holds the input gate, and returns the next event to run, if any.
func (ev *event) run() (next *event) {
	act, returned := ev.act, false
	defer func() {
		if !returned {
			ev.finishAbnormally(recover())
			next = nil
		}
	}()
	if !ev.isFirst() || ev.caller.skip == nil || !ev.caller.skip() {
		ev.body(&eventContext{ev: ev, done: act.lifecycle.done}, ev)
	}
	returned = true
	ev.enforceFinished()
	return ev.finish()
}

// enforceFinished ends the activation if the handler returned with a wait or transaction open.
func (ev *event) enforceFinished() {
	if detail := ev.unfinished(); detail != "" {
		ev.act.end(ev.act.fault("a handler returned too early", detail, ""), ev)
	}
}

// unfinished describes a yield or transaction that the handler left open, or returns "". Finishing
// such an event would seal another event's writes or half a transaction.
func (ev *event) unfinished() string {
	ev.act.mu.Lock()
	defer ev.act.mu.Unlock()
	switch {
	case ev.act.lifecycle.ended:
	case ev.progress.yielded:
		return "another goroutine is still at a yield point"
	case ev.effects.transaction != nil:
		return "a transaction was neither committed nor rolled back"
	}
	return ""
}

// finishAbnormally ends an event after a panic or, if p is nil, after runtime.Goexit.
func (ev *event) finishAbnormally(p any) {
	act := ev.act
	act.mu.Lock()
	ended := act.lifecycle.ended
	act.mu.Unlock()
	switch {
	case ended && p != nil:
		// The panic is usually a reaction to ErrEnded.
		act.log().Debug("panic in a handler of an ended activation", "detail", fmt.Sprint(p))
	case p != nil:
		ev.countFailure()
		act.end(act.fault("panic in a handler", fmt.Sprint(p), string(debug.Stack())), ev)
	case !ended:
		act.end(act.fault("a handler exited its goroutine", "runtime.Goexit", ""), ev)
	}
	act.mu.Lock()
	ev.finishLocked()
	act.flushAndUnlock()
	act.host.eventDone(act, ev)
}

// finish seals the event's batch and passes on the input gate.
func (ev *event) finish() (next *event) {
	act := ev.act
	if ev.kind == events.Close {
		act.mu.Lock()
		if !act.lifecycle.ended {
			act.markAppliedLocked(ev.invocation)
		}
		act.mu.Unlock()
	}
	act.seal(ev)
	act.mu.Lock()
	ev.concludeLocked()
	ev.finishLocked()
	if act.gate.release(ev) {
		next = act.grantLocked()
	}
	act.flushAndUnlock()
	act.host.eventDone(act, ev)
	return next
}

func (ev *event) finishLocked() {
	host := ev.act.host
	ev.completed = ev.completed || ev.isFirst()
	ev.suspendLocked()
	host.work.begun(ev, -1)
	if ev.act.gate.finish(ev) {
		host.runners.returned()
	}
	ev.act.maybeDeactivateLocked()
}

// suspendLocked releases the throttle capacity and crash mark of an event that ends or yields.
func (ev *event) suspendLocked() {
	act := ev.act
	act.host.throttle.releaseEvent(ev)
	act.crashes.unmark(ev)
	if act.crashes.dirty() {
		act.host.work.spawn(act.saveQuarantineStateLocked()) // an event is running, so Close still waits
	}
}

// reacquire waits for the input gate after a yield. It returns ErrEnded if the activation has
// ended.
func (ev *event) reacquire() error {
	act := ev.act
	act.mu.Lock()
	resume, err := act.gate.reacquire(ev, act.host.runners.now())
	if resume == nil {
		act.mu.Unlock()
		return err
	}
	act.grantAndUnlock()
	select {
	case <-resume:
		return nil
	case <-act.lifecycle.done:
		return actor.ErrEnded
	}
}

// limit returns how long the event may hold the input gate. runAlarm also limits an alarm's total
// time.
func (ev *event) limit() time.Duration {
	switch {
	case ev.progress.blockDepth > 0:
		return blockTimeout
	case ev.kind == events.Alarm:
		return ev.act.class.AlarmTimeout
	}
	return ev.act.class.HandlerTimeout
}

// startWatchdogLocked gives the event, which holds the input gate, its full time limit.
func (ev *event) startWatchdogLocked() {
	ev.act.gate.watchdog.start(ev.act.host.runners.now(), ev.limit())
}

// expire ends the activation because the event has timed out. If the handler is still running, this
// node rejects the object until it returns.
func (ev *event) expire() {
	act := ev.act
	act.mu.Lock()
	expired, stuck := act.gate.expire(ev)
	ran := time.Since(ev.progress.began)
	act.mu.Unlock()
	if !expired {
		return
	}
	ev.countFailure()
	act.end(actor.ErrHandlerTimeout, ev)
	act.host.events.GateTimeout(act.class.name)
	ev.report(ran, true)
	if stuck {
		act.host.runners.abandon()
	}
}

// report logs the stack of a slow handler.
func (ev *event) report(ran time.Duration, expired bool) {
	act := ev.act
	stack := act.host.runners.stack(ev.runner.Load())
	act.log().Warn("slow handler", "name", act.state.Name(), "kind", ev.kind.String(), "ran", ran.Round(time.Millisecond),
		"ended", expired, "stack", stack)
	act.host.events.StackLogged(act.class.name)
}

// outcomeOf is invocation.outcome for a caller without the lock.
func (ev *event) outcomeOf(cause error) error {
	ev.act.mu.Lock()
	defer ev.act.mu.Unlock()
	return ev.outcome(cause, ev.act.outputs.lost)
}

// fail tells the caller of an invocation, at most once, that there will be no result.
func (act *activation) fail(inv *invocation, err error) {
	act.mu.Lock()
	fail := inv.caller.take()
	act.mu.Unlock()
	if fail != nil {
		fail(err)
	}
}
