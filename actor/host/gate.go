package host

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
)

// gate is the input gate of an activation: exactly one event holds it. Events that wait
// for it, new ones and those that come back from an outside wait, stand in one queue in the
// order in which they came. The gate runs nothing: it returns the event that is to be run, and
// what is to be done about one that takes too long. It is guarded by activation.mu.
//
// Time limits are measured by a clock that only counts (now); see runners.age.
type gate struct {
	mailbox mailbox
	holder  *event
	open    openEvents
	stuck   *event // ran into its time limit, and its code has not returned
	watch   watch
	closed  bool  // the activation has ended
	shared  bool  // an event may answer for what the others do, see share
	parked  int32 // open events without a goroutine
}

// enter returns nil if an event holds the gate. It is the first thing that every method of
// storage, sockets and stubs asks.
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

// start lets the event that makes the object hold the gate of a new activation. Nothing else
// runs before it is over, whatever it waits for.
func (g *gate) start(ev *event, now, limit time.Duration) {
	ev.progress = progress{posted: time.Now(), block: 1}
	g.holder = ev
	g.begin(ev, now, limit)
}

// queue lets an event that did not begin wait for the gate.
func (g *gate) queue(ev *event) {
	ev.progress = progress{posted: time.Now()}
	g.mailbox.add(ev)
}

// precede lets events without bytes wait in front of all others.
func (g *gate) precede(first []*event) {
	for _, ev := range first {
		ev.progress = progress{posted: time.Now()}
	}
	g.mailbox.precede(first)
}

// next returns the event to which the gate can be granted now; nil: it is not free, or
// none waits.
func (g *gate) next() *event {
	if g.holder != nil || g.closed {
		return nil
	}
	if next := g.mailbox.waiting.peek(); next != nil {
		return *next
	}
	return nil
}

// grant lets the event that next has returned hold the gate, and reports whether it is a new
// one, which is to be run now. One that comes back is told to go on.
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

// release takes the gate from an event, and reports whether that held it.
func (g *gate) release(ev *event) bool {
	if g.holder != ev {
		return false
	}
	g.holder = nil
	g.watch.pause()
	return true
}

// leave begins an outside wait of the event that holds the gate: others run until it comes
// back, but not in BlockConcurrencyWhile.
func (g *gate) leave(ev *event) {
	ev.progress.outside = true
	if ev.progress.block == 0 {
		g.release(ev)
	}
}

// comeBack ends an outside wait. If it returns a channel the event has to wait until that
// has something: others have the gate.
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

// lapse is what is to be done about a handler that has held the gate for long.
type lapse int

const (
	lapseNone   lapse = iota
	lapseMark         // the object is to be marked
	lapseReport       // likewise, and the handler's stack logged
	lapseExpire       // its time is up
)

// overrun returns the event that holds the gate, for how long, and what is to be done about
// it. It is called when the watch looks, which may have been stopped, or started again for another
// event, meanwhile. Without an event nothing is to be done at all.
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

// expire notes that an event's time is up, unless it is over or the activation has ended. If
// it runs code of the object it is stuck until that returns: no goroutine can be ended.
func (g *gate) expire(ev *event) (expired, stuck bool) {
	if g.closed || ev.progress.over {
		return false, false
	}
	if stuck = g.holder == ev && !ev.progress.outside; stuck {
		g.stuck = ev
	}
	return true, stuck
}

// over notes the end of an event, which lets the next message of its socket wait for the
// gate. It reports whether the event was stuck.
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

// close lets no event in any more, and returns those that did not begin, in order. Those
// without a goroutine are over.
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

// idle reports whether no event runs or waits, but for tasks that have run for too long to
// keep their object in memory.
func (g *gate) idle() bool {
	keeps := func(ev *event) bool { return ev.kind != events.Task || time.Since(ev.progress.began) < taskTimeout }
	return g.holder == nil && g.mailbox.waiting.len() == 0 && g.mailbox.sections == nil && !g.open.any(keeps)
}

// any reports whether began is true for an event that is open, or waits for one that waits.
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
