package host

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// inputGate lets at most one event of an activation run. New events and events that return from a yield point
// share one FIFO queue. It is guarded by activation.mu. Timestamps named now come from runnerPool.now.
type inputGate struct {
	mailbox     mailbox
	holder      *event
	open        unfinishedEventList
	stuck       *event // timed out but still running
	watchdog    watchdog
	closed      bool  // the activation has ended
	hasAwaiters bool  // some event may be in PendingOperation.Await; see shareEffect
	parked      int32 // open events without a goroutine
}

func (g *inputGate) checkHolder(ev *event) error {
	switch {
	case ev.progress.finished:
		return actor.ErrNotInHandler
	case g.closed:
		return actor.ErrEnded
	case g.holder != ev || ev.progress.yielded:
		return actor.ErrNotInHandler
	}
	return nil
}

// start gives the gate to the constructor's event, which keeps it even at yield points.
func (g *inputGate) start(ev *event, now, limit time.Duration) {
	ev.progress = eventProgress{posted: now, blockDepth: 1}
	g.holder = ev
	g.begin(ev, now, limit)
}

func (g *inputGate) queue(ev *event, now time.Duration) {
	ev.progress = eventProgress{posted: now}
	g.mailbox.add(ev)
}

// pushFront puts events at the front of the queue. The events must have size zero.
func (g *inputGate) pushFront(first []*event, now time.Duration) {
	for _, ev := range first {
		ev.progress = eventProgress{posted: now}
	}
	g.mailbox.pushFront(first)
}

// next returns the first queued event if the gate is free, and otherwise nil.
func (g *inputGate) next() *event {
	if g.holder != nil || g.closed {
		return nil
	}
	if next := g.mailbox.waiting.peek(); next != nil {
		return *next
	}
	return nil
}

// grant gives the gate to the first queued event. If a goroutine is waiting to continue the event,
// grant wakes it. Otherwise grant returns true, and the caller must run the event.
func (g *inputGate) grant(now, limit time.Duration) (begins bool) {
	ev := g.mailbox.waiting.pop()
	g.holder = ev
	if ev.progress.began == 0 {
		g.mailbox.began(ev)
		g.begin(ev, now, limit)
		return true
	}
	ev.progress.yielded, ev.progress.awaiting = false, false
	g.watchdog.start(now, limit)
	if ev.progress.parked {
		g.unpark(ev)
		return true
	}
	ev.progress.resume <- struct{}{}
	return false
}

func (g *inputGate) begin(ev *event, now, limit time.Duration) {
	ev.progress.began = now
	g.open.add(ev)
	g.watchdog.start(now, limit)
}

func (g *inputGate) release(ev *event) bool {
	if g.holder != ev {
		return false
	}
	g.holder = nil
	g.watchdog.pause()
	return true
}

// yield marks the running event as yielded. It frees the gate unless the event is inside BlockConcurrencyWhile.
func (g *inputGate) yield(ev *event) {
	ev.progress.yielded = true
	if ev.progress.blockDepth == 0 {
		g.release(ev)
	}
}

// reacquire ends a yield. If resume is not nil, the event must receive from it before continuing.
func (g *inputGate) reacquire(ev *event, now time.Duration) (resume <-chan struct{}, err error) {
	p := &ev.progress
	switch {
	case g.closed:
		return nil, actor.ErrEnded
	case p.blockDepth > 0:
		p.yielded = false
		g.watchdog.restart(now)
		return nil, nil
	case p.finished:
		return nil, actor.ErrNotInHandler
	}
	if p.resume == nil {
		p.resume = make(chan struct{}, 1)
	}
	g.mailbox.wait(ev)
	return p.resume, nil
}

// watchdogAction is the reaction to a long-running handler.
type watchdogAction int

const (
	watchdogNone   watchdogAction = iota
	watchdogMark                  // store a crash mark
	watchdogReport                // store a crash mark and log the stack
	watchdogExpire                // end the activation
)

// checkWatchdog returns the event that holds the gate, how long it has run, and the action that is
// due. ev is nil if no event is being timed, which happens when the timer fires late.
func (g *inputGate) checkWatchdog(now time.Duration) (ev *event, ran time.Duration, due watchdogAction) {
	ev = g.holder
	switch {
	case ev == nil || g.closed || !g.watchdog.on():
		return nil, 0, watchdogNone
	case now >= g.watchdog.deadline:
		return ev, 0, watchdogExpire
	}
	ran = now - g.watchdog.since
	g.watchdog.next(now)
	switch {
	case ran < markAfter || ev.progress.yielded:
		return ev, ran, watchdogNone
	case ran < reportAfter || ev.progress.reported:
		return ev, ran, watchdogMark
	}
	ev.progress.reported = true
	return ev, ran, watchdogReport
}

// expire times out an unfinished event. A goroutine cannot be killed, so if the event is running
// the object's code, it is recorded as stuck until that code returns.
func (g *inputGate) expire(ev *event) (expired, stuck bool) {
	if g.closed || ev.progress.finished {
		return false, false
	}
	if stuck = g.holder == ev && !ev.progress.yielded; stuck {
		g.stuck = ev
	}
	return true, stuck
}

// finish ends an event. If the event came from a socket, that socket's next event may now be queued.
func (g *inputGate) finish(ev *event) (wasStuck bool) {
	ev.progress.finished = true
	g.open.remove(ev)
	if !g.closed {
		g.mailbox.ended(ev)
	}
	if wasStuck = g.stuck == ev; wasStuck {
		g.stuck = nil
	}
	return wasStuck
}

// close shuts the gate permanently and drops the parked events. It returns the unstarted events in order.
func (g *inputGate) close() []*event {
	g.closed = true
	g.watchdog.pause()
	for ev := range g.open.all() {
		if ev.progress.parked {
			g.open.remove(ev)
		}
		if wakeup := ev.progress.timer.wakeup; wakeup != nil {
			wakeup.Stop()
		}
	}
	return g.mailbox.takeAll()
}

// idle reports whether no event is open or queued. Tasks older than taskTimeout are ignored.
func (g *inputGate) idle(now time.Duration) bool {
	keeps := func(ev *event) bool { return ev.kind != events.Task || now-ev.progress.began < taskTimeout }
	return g.holder == nil && g.mailbox.waiting.len() == 0 && g.mailbox.sections == nil && !g.open.any(keeps)
}

// any reports whether any event matches. It tests started events with began, and queued ones with waits.
func (g *inputGate) any(began, waits func(ev *event) bool) bool {
	return g.open.any(began) || slices.ContainsFunc(g.mailbox.waiting.all(), waits) ||
		g.mailbox.sections != nil && slices.ContainsFunc(g.mailbox.sections.held.all(), waits)
}

// failures returns functions that tell the callers of open invocations that the activation has
// ended. Invocations that caused the end get the cause as their error. The others get the result of
// invocation.outcome.
func (g *inputGate) failures(cause error, b failureBlame, lost commitFailure) (tell []func()) {
	for ev := range g.open.all() {
		blamed := b.covers(ev)
		if !ev.isFirst() || blamed && !ev.reportsFailure() {
			continue
		}
		fail := ev.caller.take()
		if fail == nil {
			continue
		}
		err := cause
		switch {
		case blamed, b.reset && ev.kind == events.Request:
		case b.recurs(ev):
			err = actor.ErrAborted // closes the socket: the message must not be dropped silently
		default:
			err = ev.outcome(cause, lost)
		}
		tell = append(tell, func() { fail(err) })
	}
	return tell
}

// park registers an event that waits to be resumed and has no goroutine until then.
func (g *inputGate) park(ev *event, of *criticalSection, now time.Duration) {
	g.parked++
	ev.progress = eventProgress{posted: now, began: now, yielded: true, parked: true, section: of}
	g.open.add(ev)
}

// unpark undoes park, and finishes the event if it has no body to run.
func (g *inputGate) unpark(ev *event) {
	g.parked--
	ev.progress.parked = false
	if ev.body == nil {
		ev.progress.finished = true
		g.open.remove(ev)
	}
}

// shareEffect records an effect on every event that is waiting in PendingOperation.Await. The
// effect is the given sealed batch, or an outgoing call if batch is 0.
func (g *inputGate) shareEffect(batch uint64) {
	if !g.hasAwaiters {
		return
	}
	g.hasAwaiters = false
	for ev := range g.open.all() {
		if !ev.progress.awaiting {
			continue
		}
		g.hasAwaiters = true
		if batch == 0 {
			ev.escaped = true
		} else {
			ev.addBatch(batch)
		}
	}
}

// onlyLoops reports whether all work in progress belongs to loops or is expendable. Events that have
// not started do not count if they can move to the next activation. If indirect is set, the timers that
// a tick has set belong to its loop, and so does everything that they start.
func (g *inputGate) onlyLoops(indirect bool) bool {
	return (g.mailbox.sections == nil || g.mailbox.sections.inner == 0) &&
		!g.open.any(func(ev *event) bool { return ev.delaysReload(indirect) }) &&
		!slices.ContainsFunc(g.mailbox.waiting.all(), func(ev *event) bool { return !ev.isFirst() && ev.progress.began == 0 })
}

// holdCalls stops the calls that mailbox.holdNew lets pass, once the earlier handlers have finished or
// half of reloadGrace is over. The calls that have passed do not count, because they could overlap forever.
func (g *inputGate) holdCalls(now time.Duration) {
	s := g.mailbox.sections
	if s == nil || !s.callsPass {
		return
	}
	earlier := func(ev *event) bool { return ev.delaysReload(true) && !ev.calledAfter(s.heldSince) }
	if now-s.heldSince >= reloadGrace/2 || !g.open.any(earlier) {
		s.callsPass = false
		g.mailbox.requeue()
	}
}

// quiescent is like onlyLoops, but also requires that no tick is in progress.
func (g *inputGate) quiescent() bool {
	return g.onlyLoops(false) && !g.open.any(func(ev *event) bool { return !ev.expendable() })
}
