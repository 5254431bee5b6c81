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
	case ev.progress.finished():
		return actor.ErrNotInHandler
	case g.closed:
		return actor.ErrEnded
	case g.holder != ev || ev.progress.yielded():
		return actor.ErrNotInHandler
	}
	return nil
}

// start gives the gate to the constructor's event, which keeps it even at yield points.
func (g *inputGate) start(ev *event, now, limit time.Duration) {
	ev.progress = eventProgress{posted: now, since: now, blockDepth: 1}
	g.holder = ev
	g.begin(ev, now, limit)
}

func (g *inputGate) queue(ev *event, now time.Duration) {
	if ev.progress.posted = now; ev.isFirst() {
		ev.progress.since = now
	}
	g.mailbox.add(ev)
	if g.mailbox.draining != nil && ev.isHandler() { // the handler may need a continuation that is held back
		g.mailbox.requeue()
	}
}

// pushFront puts events at the front of the queue. The events must have size zero.
func (g *inputGate) pushFront(first []*event, now time.Duration) {
	for _, ev := range first {
		ev.progress = eventProgress{posted: now, since: now}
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
	from := ev.progress.state
	if from == eventQueued {
		g.mailbox.began(ev)
		g.begin(ev, now, limit)
		return true
	}
	ev.progress.run(now)
	g.watchdog.start(now, limit)
	if from != eventResumed {
		ev.progress.resume <- struct{}{}
		return false
	}
	if g.parked--; ev.progress.repeats {
		ev.progress.since, ev.progress.due = now, 0
	}
	return true
}

func (g *inputGate) begin(ev *event, now, limit time.Duration) {
	ev.progress.run(now)
	if ev.progress.began = now; ev.isFirst() {
		ev.progress.since = now
	}
	g.open.add(ev)
	g.watchdog.start(now, limit)
}

func (g *inputGate) release(ev *event) bool {
	if g.holder != ev {
		return false
	}
	g.holder = nil
	g.watchdog.pause()
	g.mailbox.draining.signal()
	return true
}

// yield marks the running event as yielded. It frees the gate unless the event is inside BlockConcurrencyWhile.
func (g *inputGate) yield(ev *event, state eventState) {
	ev.progress.become(state)
	g.hasAwaiters = g.hasAwaiters || state == eventAwaiting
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
	case p.finished():
		return nil, actor.ErrNotInHandler
	case p.blockDepth > 0:
		p.run(now)
		g.watchdog.restart(now)
		return nil, nil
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
	case ran < markAfter || ev.progress.yielded():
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
	if g.closed || ev.progress.finished() {
		return false, false
	}
	if stuck = g.holder == ev && !ev.progress.yielded(); stuck {
		g.stuck = ev
	}
	return true, stuck
}

// finish ends an event. If the event came from a socket, that socket's next event may now be queued.
func (g *inputGate) finish(ev *event) (wasStuck bool) {
	ev.progress.become(eventFinished)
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
		if ev.progress.parked() {
			g.open.remove(ev)
		}
		if wakeup := ev.progress.wakeup; wakeup != nil {
			wakeup.Stop()
		}
	}
	return g.mailbox.takeAll()
}

// idle reports whether no event is open or queued. Tasks older than taskTimeout are ignored.
func (g *inputGate) idle(now time.Duration) bool {
	keeps := func(ev *event) bool { return ev.kind != events.Task || now-ev.progress.began < taskTimeout }
	return g.holder == nil && g.mailbox.waiting.len() == 0 && g.mailbox.held.len() == 0 && g.mailbox.sections == nil && !g.open.any(keeps)
}

// any reports whether any event matches. It tests started events with began, and queued ones with waits.
func (g *inputGate) any(began, waits func(ev *event) bool) bool {
	return g.open.any(began) || slices.ContainsFunc(g.mailbox.waiting.all(), waits) || slices.ContainsFunc(g.mailbox.held.all(), waits)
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
	ev.progress.become(eventParked)
	ev.progress.posted, ev.progress.began, ev.progress.section = now, now, of
	g.open.add(ev)
}

// resume queues a parked event.
func (g *inputGate) resume(ev *event) {
	ev.progress.become(eventResumed)
	g.mailbox.wait(ev)
}

// cancel finishes a parked event without running it.
func (g *inputGate) cancel(ev *event) {
	g.parked--
	ev.progress.become(eventFinished)
	g.open.remove(ev)
	g.mailbox.draining.signal()
}

// shareEffect records an effect on every event that is waiting in PendingOperation.Await. The
// effect is the given sealed batch, or an outgoing call if batch is 0.
func (g *inputGate) shareEffect(batch uint64) {
	if !g.hasAwaiters {
		return
	}
	g.hasAwaiters = false
	for ev := range g.open.all() {
		if ev.progress.state != eventAwaiting {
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
