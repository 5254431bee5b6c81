package host

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// In this package, "the hook" is actor.BeforeDeactivateHandler.

// maxHookRuns limits the hooks that a handover or shutdown runs at once, including their commits.
// Without a limit, their batches could exceed the shard's capacity and be rejected.
const maxHookRuns = 128

// errEvicted ends an idle activation after its hook has run.
var errEvicted = errors.New("actor: the activation was evicted")

// hookRun is the only call of an activation's hook. Once it exists, the activation starts no other
// handler, and whoever created it must see to it that the activation ends.
type hookRun struct {
	reason actor.DeactivationReason
	done   chan struct{} // closed when the hook's writes have committed, or it has failed or timed out
}

// claimHookLocked holds back new events and ticks, and returns the activation's hookRun. If first
// is true, the caller must pass it to runHook. The activation must not have ended.
func (act *activation) claimHookLocked(reason actor.DeactivationReason) (run *hookRun, first bool) {
	if run := act.gate.mailbox.hookRun(); run != nil {
		return run, false
	}
	act.pauseLoopsLocked()
	run = &hookRun{reason: reason, done: make(chan struct{})}
	act.gate.mailbox.sections.hook = run
	return run, true
}

// pauseLoopsLocked holds back new events and ticks for the rest of the activation.
func (act *activation) pauseLoopsLocked() {
	act.lifecycle.hadTimers = act.lifecycle.hadTimers || act.gate.hasTimers()
	act.gate.mailbox.drain(drainLoops)
}

// runHook calls the hook as the activation's last event, and waits for its writes to commit. It
// returns after actor.DeactivateTimeout at the latest, or when ctx ends.
func (act *activation) runHook(ctx context.Context, run *hookRun) {
	defer close(run.done)
	limit := time.NewTimer(actor.DeactivateTimeout)
	defer limit.Stop()
	act.awaitTick(ctx)

	result := make(chan error, 1)
	report := func(err error) {
		select {
		case result <- err:
		default:
		}
	}
	ev := newEvent(events.Deactivate, report)
	ev.body = func(ctx context.Context, ev *event) { callHook(ctx, ev, run.reason, report) }
	act.mu.Lock()
	if act.lifecycle.ended {
		act.mu.Unlock()
		return
	}
	act.gate.mailbox.drain(drainAll)
	if act.host.fault.Has(fault.TickAfterHook) {
		act.gate.mailbox.sections.stage = drainNew
	}
	act.host.work.count(ev, 1)
	act.queueLocked(ev)
	act.grantUntrackedAndUnlock()

	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-limit.C:
		err = actor.ErrHandlerTimeout
		act.mu.Lock()
		running := act.gate.holder == ev && act.gate.watchdog.on()
		act.mu.Unlock()
		if running {
			ev.expire()
		}
	}
	if err != nil {
		act.log().Warn("BeforeDeactivate failed; the object may lose its unsaved state", "reason", string(run.reason), "error", err)
	}
	act.host.events.HookRun(act.class.name, err)
}

// awaitTick waits up to backgroundGrace for a tick that is at a yield point, so that the hook runs
// between two ticks.
func (act *activation) awaitTick(ctx context.Context) {
	inProgress := func(ev *event) bool {
		return ev.progress.timer.inTick || ev.progress.timer.role != notTimer && !ev.expendable()
	}
	poll := time.NewTicker(closedPollInterval)
	defer poll.Stop()
	for began := time.Now(); time.Since(began) < backgroundGrace; {
		act.mu.Lock()
		busy := !act.lifecycle.ended && act.gate.open.any(inProgress)
		act.mu.Unlock()
		if !busy {
			return
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}

// callHook is the body of a Deactivate event. It calls done once the hook's writes have committed.
func callHook(ctx context.Context, ev *event, reason actor.DeactivationReason, done func(error)) {
	act := ev.act
	act.mu.Lock()
	object, ok := unwrapObject(act.object).(actor.BeforeDeactivateHandler)
	ok = ok && !act.lifecycle.ended
	act.mu.Unlock()
	if !ok {
		return // ending the activation has already failed the event
	}
	err := object.BeforeDeactivate(ctx, reason)
	ev.enforceFinished()
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev.enforceDeferredLocked()
	if !act.lifecycle.ended {
		act.emitLocked(gatedOutput{ev: ev, send: func(lost error) { done(errors.Join(err, lost)) }})
	}
}

// recordHandledLocked stores the sequence numbers of all handled messages in the current batch. A
// message that changed only memory has not been recorded, and the hook is now saving that memory.
// If its acknowledgement were lost in the move, the message would otherwise take effect twice.
func (act *activation) recordHandledLocked() {
	if act.host.fault.Has(fault.UnrecordedInput) {
		return
	}
	unfinished := make(map[*Socket]bool)
	for ev := range act.gate.open.all() {
		if ev.kind == events.Message && !ev.completed {
			unfinished[ev.source.socket] = true
		}
	}
	for _, socket := range act.sockets.byConn.All() {
		handled := socket.number
		if unfinished[socket] && handled > 0 {
			handled--
		}
		if handled > socket.recorded {
			socket.storeLocked(record.SocketChange{Op: record.SocketMessage, Socket: socket.id, Number: handled})
		}
	}
}

// runHooks runs the hooks of the given activations, and returns when all have finished or ctx has
// ended. The activations then run nothing more; the caller must end them.
func runHooks(ctx context.Context, acts []*activation, reason actor.DeactivationReason) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, maxHookRuns)
	for _, act := range acts {
		slots <- struct{}{}
		act.mu.Lock()
		if act.lifecycle.ended || ctx.Err() != nil {
			act.mu.Unlock()
			<-slots
			continue
		}
		run, first := act.claimHookLocked(reason)
		act.mu.Unlock()
		wg.Go(func() {
			defer func() { <-slots }()
			if first {
				act.runHook(ctx, run)
				return
			}
			select {
			case <-run.done:
			case <-ctx.Done():
			}
		})
	}
}

// warnInterrupted logs that a planned deactivation has stopped waiting for the object's work.
func (act *activation) warnInterrupted(reason actor.DeactivationReason) {
	act.log().Warn("handlers did not finish in time; the deactivation may interrupt them", "reason", string(reason))
}

// warnUnfinished calls warnInterrupted for each activation with a request or socket event in progress.
func warnUnfinished(acts []*activation, reason actor.DeactivationReason) {
	for _, act := range acts {
		act.mu.Lock()
		busy := !act.lifecycle.ended && act.gate.open.any((*event).blocksHandover)
		act.mu.Unlock()
		if busy {
			act.warnInterrupted(reason)
		}
	}
}

// reserveForHooks returns a context that ends early enough to leave time for hooks before the
// deadline of ctx. The hooks get at most half of the remaining time.
func reserveForHooks(ctx context.Context) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, end.Add(-min(actor.DeactivateTimeout, time.Until(end)/2)))
}

// registerHookLocked is called when the object has started. If its shard's hooks have already been
// run for a handover, it runs the object's hook at once, so that the object starts no tick.
func (act *activation) registerHookLocked() {
	if _, ok := unwrapObject(act.object).(actor.BeforeDeactivateHandler); !ok {
		return
	}
	act.lifecycle.hasHook = true
	shards := act.host.shards
	if leaving := shards.hooks.add(shards.shardOf(act.target.ID), act); !leaving {
		return
	}
	if run, first := act.claimHookLocked(actor.ReasonMove); first {
		_ = act.host.work.trySpawn(func() { act.runHook(context.Background(), run) }) // fails only if Close is ending all activations
	}
}

// hookTable lists the live activations that have a hook, so that a handover finds them without
// scanning the others. The zero value is empty.
type hookTable struct {
	mu      sync.Mutex // guards the following fields; leaf lock
	byShard map[uint32]map[*activation]struct{}
	leaving map[uint32]bool // a handover has begun to run the shard's hooks
}

func (t *hookTable) add(shard uint32, act *activation) (leaving bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byShard == nil {
		t.byShard = make(map[uint32]map[*activation]struct{})
	}
	if t.byShard[shard] == nil {
		t.byShard[shard] = make(map[*activation]struct{})
	}
	t.byShard[shard][act] = struct{}{}
	return t.leaving[shard]
}

func (t *hookTable) remove(shard uint32, act *activation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byShard[shard], act)
}

func (t *hookTable) has(shard uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byShard[shard]) > 0
}

// setLeaving records whether the shard is being handed over, and returns its activations.
func (t *hookTable) setLeaving(shard uint32, leaving bool) []*activation {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leaving == nil {
		t.leaving = make(map[uint32]bool)
	}
	t.leaving[shard] = leaving
	return slices.Collect(maps.Keys(t.byShard[shard]))
}

func (t *hookTable) all() (acts []*activation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, ofShard := range t.byShard {
		acts = slices.AppendSeq(acts, maps.Keys(ofShard))
	}
	return acts
}
