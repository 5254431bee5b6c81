package host

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/cond"
)

const (
	// slowHandler is the age at which a handler is slow. It is also how long a drain holds back new
	// events in one attempt: a handler that is still in progress afterwards is slow.
	slowHandler = 500 * time.Millisecond
	// backgroundGrace is how long a drain waits for work that a handler or tick has started, counted from
	// that start. It is short, because new events wait meanwhile.
	backgroundGrace = 400 * time.Millisecond
	// lastAttempt is how long a handover may hold back the events of a whole shard, to let slow handlers finish. It
	// does not wait for those that have run for endlessHandler, such as streams.
	lastAttempt    = 2 * time.Second
	endlessHandler = 10 * time.Second
	// endingTime is the last part of a shutdown, in which interrupted handlers can return.
	endingTime = 250 * time.Millisecond
)

// drainStage is the progress of a drain. Any stage can be followed by drainReleased.
//
//	serving ⇄ draining → stopped
type drainStage uint8

const (
	drainServing  drainStage = iota // events run as usual, until no handler is slow
	drainDraining                   // only the work that was open when this stage began may continue
	drainStopped                    // only BeforeDeactivate runs
	drainReleased                   // the drain has no further effect
)

// A drain brings a set of activations to a stop without interrupting their handlers. Reloads, handovers
// and shutdowns all use it: they call try, force if that fails, and runBeforeDeactivate. The
// activations then run nothing until they end or are released. See "Draining" in DESIGN.md.
type drain struct {
	// Immutable.
	host   *Host
	reason actor.DeactivationReason
	scope  func() []*activation

	mu       sync.Mutex // guards the following fields; leaf lock
	stage    drainStage
	began    time.Time // when the stage last became drainDraining
	admitted int       // counts the handlers that were admitted in that stage
	changed  cond.Var  // of the stage
}

// try waits until no handler is slow, and then makes a short attempt to stop. It repeats that until it
// succeeds or ctx ends.
func (d *drain) try(ctx context.Context) (stopped bool) {
	for ctx.Err() == nil && d.await(ctx, (*activation).hasSlowHandlerLocked) {
		d.setStage(drainDraining)
		if stopped = d.attempt(ctx); stopped || ctx.Err() != nil {
			return stopped
		}
		d.setStage(drainServing)
		select { // serve the events that have waited
		case <-time.After(slowHandler):
		case <-ctx.Done():
		}
	}
	return false
}

// force makes the last attempt. It stops when ctx ends, even if that interrupts handlers.
func (d *drain) force(ctx context.Context) {
	d.setStage(drainDraining)
	if !d.stopWhenIdle(ctx) {
		d.setStage(drainStopped)
	}
	if !errors.Is(ctx.Err(), context.Canceled) {
		d.warnUnfinished()
	}
}

// reserveForBeforeDeactivate returns a context that ends early enough for runBeforeDeactivate to follow
// within ctx.
func (d *drain) reserveForBeforeDeactivate(ctx context.Context) (context.Context, context.CancelFunc) {
	if !slices.ContainsFunc(d.scope(), (*activation).hasBeforeDeactivate) {
		return context.WithCancel(ctx)
	}
	return reserveTime(ctx, actor.DeactivateTimeout)
}

// attempt gives the handlers slowHandler to finish, and as long again to what they leave behind.
func (d *drain) attempt(ctx context.Context) bool {
	handlers, cancel := context.WithTimeout(ctx, slowHandler)
	defer cancel()
	if !d.await(handlers, func(act *activation) (bool, time.Duration) { return act.gate.hasHandler(), 0 }) {
		return false
	}
	rest, cancel := context.WithTimeout(ctx, slowHandler)
	defer cancel()
	return d.stopWhenIdle(rest)
}

// reserveTime returns a context that ends d before ctx does, or halfway if that is later.
func reserveTime(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, end.Add(-min(d, time.Until(end)/2)))
}

// stopWhenIdle enters drainStopped once the whole scope is idle. It reports false if ctx ends first.
func (d *drain) stopWhenIdle(ctx context.Context) bool {
	for stopped := false; !stopped; {
		d.mu.Lock()
		admitted := d.admitted
		d.mu.Unlock()
		if !d.await(ctx, d.hasWorkLocked) {
			return false
		}
		// A call may have reached an activation that await had already seen idle.
		d.mu.Lock()
		if stopped = d.admitted == admitted; stopped {
			d.stage = max(d.stage, drainStopped)
		}
		d.mu.Unlock()
	}
	d.join()
	return true
}

// A drainCondition reports whether a drain must wait for an activation. If time alone can change that, it also
// returns how long that takes. It is called with activation.mu held.
type drainCondition func(act *activation) (busy bool, atMost time.Duration)

// await returns true once it has found every activation in turn not busy, or false when ctx ends.
func (d *drain) await(ctx context.Context, condition drainCondition) bool {
	for waited := true; waited; {
		waited = false
		for _, act := range d.scope() {
			for {
				changed, atMost := d.watch(act, condition)
				if changed == nil {
					break
				}
				var expired <-chan time.Time
				if atMost > 0 {
					expired = time.After(atMost)
				}
				select {
				case <-changed:
				case <-expired:
				case <-act.lifecycle.done:
				case <-ctx.Done():
					return false
				}
				waited = true
			}
		}
	}
	return true
}

// watch returns nil unless the activation is busy. The channel is closed when that may have changed.
func (d *drain) watch(act *activation, condition drainCondition) (changed <-chan struct{}, atMost time.Duration) {
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.lifecycle.ended() || !act.joinLocked(d) {
		return nil, 0
	}
	busy, atMost := condition(act)
	if !busy {
		return nil, 0
	}
	return act.gate.mailbox.draining.changed.Changed(), atMost
}

func (d *drain) holdsLocked() bool { return d.stage == drainDraining || d.stage == drainStopped }

func (d *drain) is(stage drainStage) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stage == stage
}

// setStage enters a stage, unless the drain is already in it or has been released.
func (d *drain) setStage(stage drainStage) {
	d.mu.Lock()
	if d.stage != stage && d.stage != drainReleased {
		d.stage, d.began = stage, time.Now()
		d.changed.Broadcast()
	}
	d.mu.Unlock()
	d.join()
}

// join applies the current stage to the events that are waiting in the scope.
func (d *drain) join() {
	for _, act := range d.scope() {
		act.mu.Lock()
		act.joinLocked(d)
		act.gate.mailbox.requeue()
		act.grantUntrackedAndUnlock()
	}
}

// release lets the activations of the scope serve again, except those whose BeforeDeactivate has begun.
func (d *drain) release() {
	d.mu.Lock()
	d.stage = drainReleased
	d.changed.Broadcast()
	d.mu.Unlock()
	for _, act := range d.scope() {
		act.mu.Lock()
		if m := &act.gate.mailbox; m.draining != nil {
			m.draining.drains = slices.DeleteFunc(m.draining.drains, func(other *drain) bool { return other == d })
			m.draining.paused = nil
			if m.draining.signal(); len(m.draining.drains) == 0 && m.draining.final == nil {
				m.draining = nil
			}
			m.requeue()
		}
		act.grantUntrackedAndUnlock()
	}
}

// warnUnfinished logs the activations whose handlers the drain has stopped waiting for.
func (d *drain) warnUnfinished() {
	for _, act := range d.scope() {
		act.mu.Lock()
		busy := !act.lifecycle.ended() && act.gate.open.any((*event).isHandler)
		act.mu.Unlock()
		if busy {
			act.log().Warn("handlers did not finish in time; the deactivation may interrupt them", "reason", string(d.reason))
		}
	}
}

// blocks returns nil if a request of the given call chain may be queued. Otherwise it returns a channel that
// is closed when that may have changed. d may be nil.
func (d *drain) blocks(chain int64) (changed <-chan struct{}) {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.holdsLocked() || d.stage == drainDraining && chain <= d.began.UnixNano() {
		return nil
	}
	return d.changed.Changed()
}

// admits reports whether an event may wait for the input gate. The caller holds activation.mu.
func (d *drain) admits(ev *event) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	gate := &ev.act.gate
	switch {
	case !d.holdsLocked():
		return ev.progress.state != eventQueued || !slices.Contains(gate.mailbox.draining.paused, ev.source.conn)
	case d.stage == drainStopped:
		return false
	case ev.isFirst() && ev.progress.state != eventQueued, ev.waitUntil:
		return true
	case !ev.isFirst(): // a handler may be waiting for any continuation, even a tick
		return ev.graceLeft(d.host.runners.now()) > 0 || gate.hasHandler()
	}
	admitted := false
	switch {
	case ev.followUp: // it continues a call, but the Worker that makes it knows no chain
		admitted = time.Since(d.began) < backgroundGrace || gate.open.any(func(other *event) bool { return other.isHandler() && !other.followUp })
	case ev.kind == events.Request:
		admitted = ev.chain <= d.began.UnixNano() && !gate.mailbox.holdsEarlierCall(ev)
	case d.reason == actor.ReasonShutdown: // otherwise the next activation gets the event
		admitted = ev.progress.posted <= d.began.Sub(d.host.runners.origin)
	}
	if admitted {
		d.admitted++
	}
	return admitted
}

// activationDrain is the state of an activation that is in the scope of at least one drain, or is
// being evicted. It is guarded by activation.mu.
type activationDrain struct {
	drains  []*drain
	paused  []actor.SocketID // connections with a slow handler, whose further events wait
	final   *finalEvent      // nil until BeforeDeactivate is about to run
	changed cond.Var         // an event has finished or yielded, or an output was sent
}

func (act *activation) drainingLocked() *activationDrain {
	m := &act.gate.mailbox
	if m.draining == nil {
		m.draining = new(activationDrain)
	}
	return m.draining
}

// joinLocked makes the drain apply to the activation. It reports false if the drain has been released.
func (act *activation) joinLocked(d *drain) bool {
	if d.is(drainReleased) {
		return false
	}
	if a := act.drainingLocked(); !slices.Contains(a.drains, d) {
		a.drains = append(a.drains, d)
	}
	return true
}

// admits reports whether an event may wait for the input gate. a may be nil.
func (a *activationDrain) admits(ev *event) bool {
	switch {
	case a == nil, ev.trigger == events.Deactivate && (ev.isFirst() || !ev.completed):
		return true
	case a.final != nil:
		return ev.progress.repeats && ev.act.host.fault.Has(fault.TickAfterSave)
	}
	return !slices.ContainsFunc(a.drains, func(d *drain) bool { return !d.admits(ev) })
}

// signal wakes the drains that wait for the activation. a may be nil.
func (a *activationDrain) signal() {
	if a != nil {
		a.changed.Broadcast()
	}
}

// holding returns when the earliest drain that holds back events began to do so. a may be nil.
func (a *activationDrain) holding() (began time.Time, ok bool) {
	if a == nil {
		return began, false
	}
	for _, d := range a.drains {
		d.mu.Lock()
		if d.holdsLocked() && (!ok || d.began.Before(began)) {
			began, ok = d.began, true
		}
		d.mu.Unlock()
	}
	return began, ok
}

// chainOfCallLocked returns the call chain of a call that the running event makes: the time, in Unix
// nanoseconds, of the first call that has led to it. A call that a drain of this activation may be
// waiting for counts as made before that drain began, so that it can come back through other objects.
func (ev *event) chainOfCallLocked() int64 {
	now, gate := time.Now(), &ev.act.gate
	chain := now.UnixNano()
	if inv := ev.running(); inv.fromObject && !inv.completed {
		chain = inv.chain
	}
	began, draining := gate.mailbox.draining.holding()
	origin := ev.act.host.runners.origin
	lateTick := ev.progress.ofTick && ev.progress.since > began.Sub(origin)
	if draining && !lateTick && (gate.hasHandler() || ev.graceLeft(now.Sub(origin)) > 0) {
		chain = min(chain, began.UnixNano())
	}
	return chain
}

// isHandler reports whether the event is one that a drain waits for until its deadline: the handler of
// an invocation, or work that a handler has passed to WaitUntil.
func (ev *event) isHandler() bool { return ev.isFirst() || ev.waitUntil }

// graceLeft returns how much longer a drain waits for an event that is not a handler. It waits neither
// for the next tick nor for a timer that is due too late.
func (ev *event) graceLeft(now time.Duration) time.Duration {
	p := &ev.progress
	end := p.since + backgroundGrace
	if p.repeats && p.parked() || p.due > end {
		return 0
	}
	return end - now
}

// hasHandler reports whether a handler or critical section is in progress, or admitted and about to start.
func (g *inputGate) hasHandler() bool {
	return g.mailbox.sections != nil || g.open.any((*event).isHandler) || slices.ContainsFunc(g.mailbox.waiting.all(), (*event).isHandler)
}

// hasWorkLocked is the drainCondition of an activation that cannot stop yet.
func (d *drain) hasWorkLocked(act *activation) (busy bool, atMost time.Duration) {
	g, now := &act.gate, act.host.runners.now()
	finite := func(ev *event) bool { return ev.isHandler() && now-ev.progress.since < endlessHandler }
	if d.reason == actor.ReasonMove && g.open.any((*event).isHandler) &&
		!g.open.any(finite) && !slices.ContainsFunc(g.mailbox.waiting.all(), finite) {
		return !act.outputs.idle(), 0
	}
	if g.holder != nil || g.mailbox.waiting.len() > 0 || g.hasHandler() || !act.outputs.idle() {
		return true, 0
	}
	for ev := range g.open.all() {
		atMost = max(atMost, ev.graceLeft(now))
	}
	return atMost > 0, atMost
}

// hasSlowHandlerLocked is the drainCondition of an activation with a slow handler. It pauses the sockets
// of such handlers, because a client that keeps sending slow messages would never leave a moment to drain.
func (act *activation) hasSlowHandlerLocked() (busy bool, atMost time.Duration) {
	g, now := &act.gate, act.host.runners.now()
	slow := func(ev *event) bool {
		return (ev.isHandler() || ev == g.holder) && now-ev.progress.since >= slowHandler
	}
	for ev := range g.open.all() {
		if !slow(ev) {
			continue
		}
		busy = true
		if a, conn := g.mailbox.draining, ev.source.conn; ev.isFirst() && conn != (actor.SocketID{}) && !slices.Contains(a.paused, conn) {
			a.paused = append(a.paused, conn)
		}
	}
	return busy || slices.ContainsFunc(g.mailbox.waiting.all(), func(ev *event) bool { return ev.kind == events.Request && slow(ev) }), 0
}

// drainTable lists the drains that also apply to activations that start while they last.
type drainTable struct {
	count atomic.Int32 // len(byShard), so that requests need no lock while there is no drain

	mu       sync.Mutex // guards the following fields; leaf lock
	byShard  map[uint32]*drain
	shutdown *drain
}

// swap sets or, if d is nil, removes the drain of a shard. It returns the previous one, or nil.
func (t *drainTable) swap(shard uint32, d *drain) (previous *drain) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous = t.byShard[shard]
	if delete(t.byShard, shard); d != nil {
		if t.byShard == nil {
			t.byShard = make(map[uint32]*drain)
		}
		t.byShard[shard] = d
	}
	t.count.Store(int32(len(t.byShard)))
	return previous
}

// setShutdown registers the drain of the node, and returns those of the shards, which it replaces.
func (t *drainTable) setShutdown(d *drain) (replaced []*drain) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shutdown = d
	return slices.Collect(maps.Values(t.byShard))
}

// ofShard returns the drain of a shard, or nil.
func (t *drainTable) ofShard(shard uint32) *drain {
	if t.count.Load() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byShard[shard]
}

// joinLocked adds a new activation to the drains of its shard and node. The caller holds
// activationTable.mu, so a drain that is registered later finds the activation in its scope.
func (t *drainTable) joinLocked(act *activation, shard uint32) {
	t.mu.Lock()
	drains := [...]*drain{t.byShard[shard], t.shutdown}
	t.mu.Unlock()
	for _, d := range drains {
		if d != nil {
			act.joinLocked(d)
		}
	}
}
