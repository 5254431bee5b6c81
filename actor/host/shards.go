package host

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/internal/gateways"
	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
)

// ShardOwnership receives ownership changes and handover requests from the cluster.
type ShardOwnership struct {
	// Immutable.
	shardOf     func(actor.ID) uint32
	activations *activationTable
	alarms      *schedule.ShardTimer
	keys        *schedule.ShardTimer // expiry of idempotency keys
	gateways    *gateways.Registry
	undelivered *undeliveredCloses
	fault       fault.Set // empty except in tests

	barriers handoverBarriers
	hooks    hookTable
	restarts pendingRestarts
}

// SetOwnership sets the ownership epoch of a shard; 0 means not owned. Activations that started
// under a different epoch are ended, and their pending outputs are dropped.
func (s *ShardOwnership) SetOwnership(shard uint32, ownership uint64) {
	for _, act := range s.activations.ofShard(shard) {
		if act.ownership != ownership {
			act.fence(actor.ErrNotOwner, 0)
		}
	}
	s.activations.forgetHibernated(shard) // after fencing, so that no eviction adds to the set
	s.Stay(shard)
	s.alarms.SetOwned(shard, ownership != 0)
	s.keys.SetOwned(shard, ownership != 0)
	of := func(object actor.ID) bool { return s.shardOf(object) == shard }
	if ownership == 0 {
		s.undelivered.forget(of)
	}
	s.restarts.forget(of)
	s.gateways.OwnershipEnded(of)
}

// AlarmSet tells the scheduler that the state store has a new alarm in the shard. due is the
// alarm's time in Unix milliseconds. AlarmSet does not block.
func (s *ShardOwnership) AlarmSet(shard uint32, due int64) { s.alarms.Schedule(shard, due) }

// Yield removes the crash marks of running handlers just before a planned handover, so that the
// next owner counts no strikes. Stuck handlers keep their marks. Yield need not wait for the
// removals to commit, because they precede the handover in the log.
func (s *ShardOwnership) Yield(shard uint32) {
	for _, act := range s.activations.ofShard(shard) {
		act.yieldCrashMark()
	}
}

// A handover needs a moment with no request in progress. The shard keeps serving until its slow
// requests finish. It then closes a barrier, which holds back new requests while the remaining ones
// finish. If one of those turns out to be slow, the barrier reopens.

const (
	// barrierTimeout limits how long the barrier stays closed in one attempt to drain a shard. A
	// request that has run for at least this long is considered slow.
	barrierTimeout = 500 * time.Millisecond
	// backgroundGrace is how long a handover waits for the timers and unawaited calls of a finished handler.
	// It is below barrierTimeout, so that endless background work cannot make a drain attempt time out.
	backgroundGrace = 400 * time.Millisecond
	// A handover polls at the first interval while the barrier is closed, and at the second while it is open.
	closedPollInterval = 2 * time.Millisecond
	openPollInterval   = 20 * time.Millisecond
)

// Leave drains a shard before a planned handover. It returns when all requests, socket events and
// WaitUntil work have finished and their outputs are sent, or when ctx ends. Leave waits up to 500 ms for
// alarms, and up to 400 ms for a handler's other background work. New requests then wait until Stay or
// SetOwnership, and are rejected if the shard has moved.
//
// Finally Leave calls BeforeDeactivate on the objects that have it, and waits for their writes to
// commit. Those objects run nothing afterwards.
func (s *ShardOwnership) Leave(ctx context.Context, shard uint32) {
	if s.fault.Has(fault.EarlyHandover) {
		return
	}
	draining, cancel := ctx, context.CancelFunc(func() {})
	if s.hooks.has(shard) {
		draining, cancel = reserveForHooks(ctx)
	}
	defer cancel()
	if !s.drain(draining, shard) && !errors.Is(ctx.Err(), context.Canceled) {
		warnUnfinished(s.activations.ofShard(shard), actor.ReasonMove)
	}
	runHooks(ctx, s.hooks.setLeaving(shard, true), actor.ReasonMove)
}

// drain returns with the barrier closed, once the shard is idle or ctx has ended.
func (s *ShardOwnership) drain(ctx context.Context, shard uint32) (idle bool) {
	attempts, cancel := ctx, context.CancelFunc(func() {})
	if end, ok := ctx.Deadline(); ok { // reserve time for a last attempt
		attempts, cancel = context.WithDeadline(ctx, end.Add(-barrierTimeout))
	}
	defer cancel()
	returned := make(chan struct{})
	defer close(returned)
	for strict := false; ; strict = !strict {
		s.await(attempts, shard, openPollInterval, func(busy []*activation) []*activation {
			return slices.DeleteFunc(busy, func(act *activation) bool { return !hasSlowHandler(act, returned) })
		})
		if idle = s.tryDrain(ctx, shard, strict); idle || attempts.Err() != nil {
			return idle
		}
		s.barriers.open(shard)
		pause := time.NewTimer(barrierTimeout) // serve the requests that waited at the barrier
		select {
		case <-pause.C:
		case <-attempts.Done():
			pause.Stop()
		}
	}
}

// tryDrain closes the barrier and reports whether the shard became idle in time. While a handler is at a
// yield point, object calls still pass the barrier, because the handler may be waiting for them.
//
// If strict is set, the calls that have passed do not let further calls pass. Only such an attempt drains
// an object whose calls always overlap, but it fails if one of them needs another call into the shard.
func (s *ShardOwnership) tryDrain(ctx context.Context, shard uint32, strict bool) bool {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	began := time.Now()
	s.barriers.close(shard, true)
	return s.await(ctx, shard, closedPollInterval, func(busy []*activation) []*activation {
		outside := false
		busy = slices.DeleteFunc(busy, func(act *activation) bool {
			waits, out := drainStatus(act, began, strict)
			outside = outside || out
			return !waits
		})
		s.barriers.close(shard, outside)
		return busy
	})
}

// await is awaitNone for the activations of a shard.
func (s *ShardOwnership) await(ctx context.Context, shard uint32, every time.Duration, filter func([]*activation) []*activation) bool {
	return awaitNone(ctx, every, func() []*activation { return s.activations.ofShard(shard) }, filter)
}

// awaitNone polls until filter keeps none of the listed activations. It returns false if ctx ends first.
// Each poll checks only the previous matches; once none is left, it lists them all again.
func awaitNone(ctx context.Context, every time.Duration, list func() []*activation, filter func([]*activation) []*activation) bool {
	poll := time.NewTicker(every)
	defer poll.Stop()
	for busy := filter(list()); len(busy) > 0; {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return false
		}
		if busy = filter(busy); len(busy) == 0 {
			busy = filter(list())
		}
	}
	return true
}

// Stay opens the barrier after a completed or cancelled handover. Objects whose BeforeDeactivate has
// run for a cancelled handover restart on this node.
func (s *ShardOwnership) Stay(shard uint32) {
	for _, act := range s.hooks.setLeaving(shard, false) {
		act.mu.Lock()
		if run := act.gate.mailbox.hookRun(); run != nil && run.reason == actor.ReasonMove {
			act.endAndUnlock(errReloaded, failureBlame{})
		} else {
			act.mu.Unlock()
		}
	}
	s.barriers.open(shard)
}

func (s *ShardOwnership) blocked(object actor.ID, client bool) (changed <-chan struct{}) {
	if s.barriers.allOpen() {
		return nil
	}
	return s.barriers.blocked(s.shardOf(object), client)
}

// awaitBarrier waits until a request may pass. The error is ErrClosing or ErrCallerLeft.
func (s *ShardOwnership) awaitBarrier(caller context.Context, object actor.ID, client bool, closing <-chan struct{}) error {
	for {
		changed := s.blocked(object, client)
		if changed == nil {
			return nil
		}
		select {
		case <-changed:
		case <-closing:
			return actor.ErrClosing
		case <-caller.Done():
			return actor.ErrCallerLeft
		}
	}
}

// awaitHandover keeps the handler of a socket event from starting while its shard is about to
// move. It returns ErrEnded if the shard has moved.
func (s *ShardOwnership) awaitHandover(ctx context.Context, ev *event) error {
	act := ev.act
	for {
		var wait <-chan struct{}
		act.mu.Lock()
		if socket := act.sockets.byConn.Get(ev.source.conn); socket != nil {
			wait, socket.paused = socket.paused, nil
		}
		if wait == nil {
			wait = s.blocked(act.target.ID, true)
		}
		postponed := wait != nil && !act.host.work.isClosing()
		if ev.progress.postponed {
			ev.progress.began = act.host.runners.now()
		}
		ev.progress.postponed = postponed
		act.mu.Unlock()
		if !postponed {
			return nil
		}
		err := act.state.Yield(ctx, func() {
			select {
			case <-wait:
			case <-ctx.Done():
			case <-act.host.work.closing:
			}
		})
		if err != nil {
			return err
		}
	}
}

// blocksHandover reports whether a handover must wait for the event to finish. It must wait for
// requests and socket events, because the next owner might not run them again.
func (ev *event) blocksHandover() bool {
	return ev.kind == events.Request || (ev.kind == events.Message || ev.kind == events.Close) && !ev.progress.postponed
}

// hasSlowHandler reports whether any handler has been running, or any request waiting, for at least
// barrierTimeout. It pauses the sockets of such handlers until resume is closed: otherwise a client
// that keeps sending slow messages would never leave a moment for the handover.
func hasSlowHandler(act *activation, resume <-chan struct{}) bool {
	now := act.host.runners.now()
	slow := func(ev *event) bool { return ev.blocksHandover() && now-ev.progress.began >= barrierTimeout }
	act.mu.Lock()
	for ev := range act.gate.open.all() {
		if slow(ev) && ev.source.socket != nil {
			ev.source.socket.paused = resume
		}
	}
	act.mu.Unlock()
	// The age of WaitUntil work is that of its handler's end, so that a chain of short tasks counts as slow.
	late := func(ev *event) bool { return ev.waitUntil && ev.finishedAt != 0 && now-ev.finishedAt >= barrierTimeout }
	return act.any(func(ev *event) bool { return slow(ev) || late(ev) }, func(ev *event) bool {
		return late(ev) || ev.kind == events.Request && now-ev.progress.posted >= barrierTimeout
	})
}

// drainStatus reports whether the handover must wait for any event of the activation, and whether
// such an event is at a yield point. An event that the next owner can rerun, such as an alarm,
// delays the handover only if it began shortly before the barrier closed. See tryDrain for strict.
func drainStatus(act *activation, shut time.Time, strict bool) (waits, outside bool) {
	now, shutAt := act.host.runners.now(), shut.Sub(act.host.runners.origin)
	background := func(ev *event) bool {
		return ev.waitUntil || !ev.isFirst() && !ev.expendable() && ev.finishedAt != 0 && now-min(ev.finishedAt, shutAt) < backgroundGrace
	}
	counts := func(ev *event) bool {
		began := ev.progress.began
		return ev.blocksHandover() || background(ev) ||
			ev.isFirst() && !ev.progress.postponed && began < shutAt && now-began < barrierTimeout
	}
	waits = act.any(counts, func(ev *event) bool { return ev.kind == events.Request || background(ev) })
	needsCalls := func(ev *event) bool { return ev.progress.yielded && counts(ev) && (!strict || !ev.calledAfter(shutAt)) }
	outside = act.any(needsCalls, func(*event) bool { return false })
	return waits, outside
}

// any is like inputGate.any, but also calls the began predicate for events that have queued outputs.
func (act *activation) any(began, waits func(ev *event) bool) bool {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.gate.any(began, waits) || act.outputs.any(began)
}

// handoverBarriers holds back new requests to shards that are about to move. The zero value has no
// barriers.
type handoverBarriers struct {
	count atomic.Int32 // len(byShard), for a lock-free fast path

	mu      sync.Mutex // guards the following field; leaf lock
	byShard map[uint32]*shardBarrier
}

type shardBarrier struct {
	allowObjects bool          // object calls may pass, because a running handler may depend on them
	changed      chan struct{} // closed when the barrier is opened or replaced
}

// close blocks client requests to a shard. It also blocks object calls unless allowObjects is set.
func (b *handoverBarriers) close(shard uint32, allowObjects bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	current := b.byShard[shard]
	switch {
	case current == nil:
		b.count.Add(1)
	case current.allowObjects == allowObjects:
		return
	default:
		close(current.changed)
	}
	if b.byShard == nil {
		b.byShard = make(map[uint32]*shardBarrier)
	}
	b.byShard[shard] = &shardBarrier{allowObjects: allowObjects, changed: make(chan struct{})}
}

func (b *handoverBarriers) open(shard uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if current := b.byShard[shard]; current != nil {
		close(current.changed)
		delete(b.byShard, shard)
		b.count.Add(-1)
	}
}

func (b *handoverBarriers) allOpen() bool { return b.count.Load() == 0 }

// blocked returns nil if a request may pass, or else a channel that is closed when the barrier
// changes.
func (b *handoverBarriers) blocked(shard uint32, client bool) (changed <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if current := b.byShard[shard]; current != nil && (client || !current.allowObjects) {
		return current.changed
	}
	return nil
}
