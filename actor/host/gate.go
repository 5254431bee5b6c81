package host

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// inputGate lets at most one event of an activation run. New events and events that return from a
// yield point share one FIFO queue. It is guarded by activation.mu. The now parameters are readings
// of runnerPool.now.
type gate struct {
	mailbox mailbox
	holder  *event
	open    openEvents
	stuck   *event // timed out but still running
	watch   watch
	closed  bool  // the activation has ended
	shared  bool  // some event may be in Pending.Await; see shareEffect
	parked  int32 // open events without a goroutine
}

// checkHolder returns an error unless ev holds the gate.
func (g *gate) enter(ev *event) error {
	switch {
	case ev.progress.over:
		return actor.ErrNotInHandler
	case g.closed:
		return actor.ErrEnded
	case g.holder != ev || ev.progress.outside:
		return actor.ErrNotInHandler
	}
	return nil
}

// start gives the gate to the constructor's event, which keeps it even at yield points.
func (g *gate) start(ev *event, now, limit time.Duration) {
	ev.progress = progress{posted: time.Now(), block: 1}
	g.holder = ev
	g.begin(ev, now, limit)
}

// queue adds a new event to the mailbox.
func (g *gate) queue(ev *event) {
	ev.progress = progress{posted: time.Now()}
	g.mailbox.add(ev)
}

// pushFront queues events of size zero ahead of all others.
func (g *gate) precede(first []*event) {
	for _, ev := range first {
		ev.progress = progress{posted: time.Now()}
	}
	g.mailbox.precede(first)
}

// next returns the first queued event if the gate is free, and otherwise nil.
func (g *gate) next() *event {
	if g.holder != nil || g.closed {
		return nil
	}
	if next := g.mailbox.waiting.peek(); next != nil {
		return *next
	}
	return nil
}

// grant gives the gate to the event that next returned. It wakes the event's goroutine, or reports
// true if the event has none and the caller must run it.
func (g *gate) grant(now, limit time.Duration) (begins bool) {
	ev := g.mailbox.waiting.pop()
	g.holder = ev
	if ev.progress.began.IsZero() {
		g.mailbox.began(ev)
		g.begin(ev, now, limit)
		return true
	}
	ev.progress.outside, ev.progress.shares = false, false
	g.watch.start(now, limit)
	if ev.progress.parked {
		g.unpark(ev)
		return true
	}
	ev.progress.resume <- struct{}{}
	return false
}

func (g *gate) begin(ev *event, now, limit time.Duration) {
	ev.progress.began = time.Now()
	g.open.add(ev)
	g.watch.start(now, limit)
}

// release frees the gate if ev holds it, and reports whether it did.
func (g *gate) release(ev *event) bool {
	if g.holder != ev {
		return false
	}
	g.holder = nil
	g.watch.pause()
	return true
}

// yield puts the holder at a yield point, and frees the gate except in BlockConcurrencyWhile.
func (g *gate) leave(ev *event) {
	ev.progress.outside = true
	if ev.progress.block == 0 {
		g.release(ev)
	}
}

// reacquire ends a yield. If resume is not nil, the event must receive from it before continuing.
func (g *gate) comeBack(ev *event, now time.Duration) (resume <-chan struct{}, err error) {
	p := &ev.progress
	switch {
	case g.closed:
		return nil, actor.ErrEnded
	case p.block > 0:
		p.outside = false
		g.watch.restart(now)
		return nil, nil
	case p.over:
		return nil, actor.ErrNotInHandler
	}
	if p.resume == nil {
		p.resume = make(chan struct{}, 1)
	}
	g.mailbox.wait(ev)
	return p.resume, nil
}

// watchdogAction is the reaction to a long-running handler.
type lapse int

const (
	lapseNone   lapse = iota
	lapseMark         // store a crash mark
	lapseReport       // store a crash mark and log the stack
	lapseExpire       // end the activation
)

// checkWatchdog returns the holder, its running time and the action that is due. The timer may have
// fired for an earlier event, so ev can be nil.
func (g *gate) overrun(now time.Duration) (ev *event, ran time.Duration, due lapse) {
	ev = g.holder
	switch {
	case ev == nil || g.closed || !g.watch.on:
		return nil, 0, lapseNone
	case now >= g.watch.until:
		return ev, 0, lapseExpire
	}
	ran = now - g.watch.since
	g.watch.next(now)
	switch {
	case ran < markAfter || ev.progress.outside:
		return ev, ran, lapseNone
	case ran < reportAfter || ev.progress.reported:
		return ev, ran, lapseMark
	}
	ev.progress.reported = true
	return ev, ran, lapseReport
}

// expire times out an event that is still open. A goroutine cannot be killed, so an event that is
// running the object's code is stuck until it returns.
func (g *gate) expire(ev *event) (expired, stuck bool) {
	if g.closed || ev.progress.over {
		return false, false
	}
	if stuck = g.holder == ev && !ev.progress.outside; stuck {
		g.stuck = ev
	}
	return true, stuck
}

// finish ends an event and admits the next message of its socket.
func (g *gate) over(ev *event) (wasStuck bool) {
	ev.progress.over = true
	g.open.remove(ev)
	if !g.closed {
		g.mailbox.ended(ev)
	}
	if wasStuck = g.stuck == ev; wasStuck {
		g.stuck = nil
	}
	return wasStuck
}

// close shuts the gate permanently, drops the parked events, and returns the unstarted ones in
// order.
func (g *gate) close() []*event {
	g.closed = true
	g.watch.stop()
	for ev := range g.open.all() {
		if ev.progress.parked {
			g.open.remove(ev)
		}
	}
	return g.mailbox.takeAll()
}

// idle reports whether no event is open or queued. Tasks older than taskTimeout are ignored.
func (g *gate) idle() bool {
	keeps := func(ev *event) bool { return ev.kind != events.Task || time.Since(ev.progress.began) < taskTimeout }
	return g.holder == nil && g.mailbox.waiting.len() == 0 && g.mailbox.sections == nil && !g.open.any(keeps)
}

// any reports whether an open event satisfies began or a queued event satisfies waits.
func (g *gate) any(began, waits func(ev *event) bool) bool {
	return g.open.any(began) || slices.ContainsFunc(g.mailbox.waiting.all(), waits) ||
		g.mailbox.sections != nil && slices.ContainsFunc(g.mailbox.sections.held.all(), waits)
}

// failures returns functions that tell the callers of open invocations that the activation has
// ended. Blamed invocations get the cause, the others their outcome.
func (g *gate) failures(cause error, b blame, lost loss) (tell []func()) {
	for ev := range g.open.all() {
		blamed := b.culprits.has(ev.invocation)
		if !ev.isFirst() || blamed && !ev.tellsFault() {
			continue
		}
		fail := ev.caller.take()
		if fail == nil {
			continue
		}
		err := cause
		if !blamed && !(b.reset && ev.kind == events.Request) {
			err = ev.outcome(cause, lost)
		}
		tell = append(tell, func() { fail(err) })
	}
	return tell
}
