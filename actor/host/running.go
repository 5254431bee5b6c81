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

// run runs an event on this goroutine, and then others of its object for as long as the gate
// falls to a new one at the end of the last.
func (rs *runners) run(ev *event) {
	compute.GrowStack()
	r := rs.take()
	defer rs.put(r)
	pprof.SetGoroutineLabels(r.labels)
	for ev != nil {
		ev.runner.Store(r)
		ev = ev.run()
	}
}

// run runs the event, which holds the gate, and returns the one to which the gate falls, if
// that is new.
func (ev *event) run() (next *event) {
	act, returned := ev.act, false
	defer func() {
		if !returned {
			ev.abnormal(recover())
			next = nil
		}
	}()
	if !ev.isFirst() || ev.caller.skip == nil || !ev.caller.skip() {
		ev.body(&eventContext{ev: ev, done: act.life.done}, ev)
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

// unfinished says what the event's code has left open and had to end before it returned; "" is
// nothing. finish would seal, and free the gate of, another event, or half of a transaction.
func (ev *event) unfinished() string {
	ev.act.mu.Lock()
	defer ev.act.mu.Unlock()
	switch {
	case ev.act.life.ended:
	case ev.progress.outside:
		return "an outside wait goes on, on another goroutine"
	case ev.effects.transaction != nil:
		return "a transaction was neither committed nor rolled back"
	}
	return ""
}

// abnormal ends an event that panicked (p) or left its goroutine (p is nil): by
// Abort, which has ended the activation already, or on its own.
func (ev *event) abnormal(p any) {
	act := ev.act
	act.mu.Lock()
	ended := act.life.ended
	act.mu.Unlock()
	switch {
	case ended && p != nil:
		// Its storage was taken from it, which is why it panicked, as a rule.
		act.log().Debug("panic in a handler of an ended activation", "detail", fmt.Sprint(p))
	case p != nil:
		ev.countFailure()
		act.end(act.fault("panic in a handler", fmt.Sprint(p), string(debug.Stack())), ev)
	case !ended:
		act.end(act.fault("a handler left its goroutine", "runtime.Goexit", ""), ev)
	}
	act.mu.Lock()
	ev.overLocked()
	act.pumpAndUnlock()
	act.host.eventDone(act, ev)
}

// finish ends the event: its batch is sealed and the gate goes on.
func (ev *event) finish() (next *event) {
	act := ev.act
	if ev.kind == events.Close {
		act.mu.Lock()
		if !act.life.ended {
			act.markAppliedLocked(ev.invocation)
		}
		act.mu.Unlock()
	}
	act.seal(ev)
	act.mu.Lock()
	ev.concludeLocked()
	ev.overLocked()
	if act.gate.release(ev) {
		next = act.grantLocked()
	}
	act.pumpAndUnlock()
	act.host.eventDone(act, ev)
	return next
}

func (ev *event) overLocked() {
	host := ev.act.host
	ev.completed = ev.completed || ev.isFirst()
	ev.restLocked()
	host.work.begun(ev, -1)
	if ev.act.gate.over(ev) {
		host.runners.returned()
	}
	ev.act.lastLocked()
}

// restLocked notes that the event does not run any more, or not now.
func (ev *event) restLocked() {
	act := ev.act
	act.host.bulk.rest(ev)
	act.suspicion.unmark(ev)
	if act.suspicion.dirty() {
		act.host.work.run(act.saveLocked()) // an event is running, so Close still waits
	}
}

// comeBack takes the gate again after leave. ErrEnded means that the activation
// has ended meanwhile.
func (ev *event) comeBack() error {
	act := ev.act
	act.mu.Lock()
	resume, err := act.gate.comeBack(ev, act.host.runners.age())
	if resume == nil {
		act.mu.Unlock()
		return err
	}
	act.grantAndUnlock()
	select {
	case <-resume:
		return nil
	case <-act.life.done:
		return actor.ErrEnded
	}
}

// limit returns how long the event may hold the gate. A run of Alarm is bounded as a
// whole, too, by runAlarm.
func (ev *event) limit() time.Duration {
	switch {
	case ev.progress.block > 0:
		return blockTimeout
	case ev.kind == events.Alarm:
		return ev.act.class.AlarmTimeout
	}
	return ev.act.class.HandlerTimeout
}

// watchLocked starts the clock of the event, which holds the gate, from the beginning.
func (ev *event) watchLocked() { ev.act.gate.watch.start(ev.act.host.runners.age(), ev.limit()) }

// expire ends the activation because the event is not over in time. Its goroutine
// cannot be ended; if it runs code of the object, the object is refused here
// until it returns.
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

// report logs that the event has run for long, and where it is.
func (ev *event) report(ran time.Duration, expired bool) {
	act := ev.act
	stack := act.host.runners.stack(ev.runner.Load())
	act.log().Warn("a handler runs for too long", "name", act.state.Name(), "kind", ev.kind.String(), "ran", ran.Round(time.Millisecond),
		"ended", expired, "stack", stack)
	act.host.events.StackLogged(act.class.name)
}

// fate is invocation.outcome for a caller without the lock.
func (ev *event) fate(cause error) error {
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
