package host

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// maxFinalEvents limits the calls of BeforeDeactivate that a drain runs at once, including their commits.
// Without a limit, their batches could exceed the shard's capacity and be rejected.
const maxFinalEvents = 128

// errEvicted ends an idle activation after its BeforeDeactivate has run.
var errEvicted = errors.New("actor: the activation was evicted")

// finalEvent is the only call of an activation's BeforeDeactivate. Once it exists, the activation runs no
// other event, and whoever created it must see to it that the activation ends.
type finalEvent struct {
	reason    actor.DeactivationReason
	hadTimers bool          // a timer was waiting when it was created
	done      chan struct{} // closed when its writes have committed, or it has failed or timed out
}

// finalLocked returns the activation's finalEvent, or nil.
func (act *activation) finalLocked() *finalEvent {
	if a := act.gate.mailbox.draining; a != nil {
		return a.final
	}
	return nil
}

func (act *activation) hasBeforeDeactivate() bool {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.hasBeforeDeactivateLocked()
}

func (act *activation) hasBeforeDeactivateLocked() bool {
	_, ok := unwrapObject(act.object).(actor.BeforeDeactivateHandler)
	return ok && !act.lifecycle.ended()
}

// claimFinalLocked holds back all other events, and returns the activation's finalEvent. If first is
// true, the caller must pass it to runFinal.
func (act *activation) claimFinalLocked(reason actor.DeactivationReason) (final *finalEvent, first bool) {
	a := act.drainingLocked()
	if first = a.final == nil; first {
		a.final = &finalEvent{reason: reason, hadTimers: act.gate.hasTimers(), done: make(chan struct{})}
		act.gate.mailbox.requeue()
	}
	return a.final, first
}

// runFinal calls BeforeDeactivate and waits for its writes to commit. It returns after
// actor.DeactivateTimeout at the latest, or when ctx ends.
func (act *activation) runFinal(ctx context.Context, final *finalEvent) {
	defer close(final.done)
	result := make(chan error, 1)
	report := func(err error) {
		select {
		case result <- err:
		default:
		}
	}
	ev := newEvent(events.Deactivate, report)
	ev.body = func(ctx context.Context, ev *event) { callBeforeDeactivate(ctx, ev, final.reason, report) }
	act.mu.Lock()
	if act.lifecycle.ended() {
		act.mu.Unlock()
		return
	}
	act.host.work.count(ev, 1)
	act.queueLocked(ev)
	act.grantUntrackedAndUnlock()

	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-time.After(actor.DeactivateTimeout):
		err = actor.ErrHandlerTimeout
		act.mu.Lock()
		running := act.gate.holder == ev && act.gate.watchdog.on()
		act.mu.Unlock()
		if running {
			ev.expire()
		}
	}
	if err != nil {
		act.log().Warn("BeforeDeactivate failed; the object may lose its unsaved state", "reason", string(final.reason), "error", err)
	}
	act.host.events.BeforeDeactivate(act.class.Name, err)
}

// callBeforeDeactivate is the body of a Deactivate event. It calls done once the writes have committed.
func callBeforeDeactivate(ctx context.Context, ev *event, reason actor.DeactivationReason, done func(error)) {
	act := ev.act
	act.mu.Lock()
	object, ok := unwrapObject(act.object).(actor.BeforeDeactivateHandler)
	ok = ok && !act.lifecycle.ended()
	act.mu.Unlock()
	if !ok {
		return // ending the activation has already failed the event
	}
	err := object.BeforeDeactivate(ctx, reason)
	ev.enforceFinished()
	act.mu.Lock()
	defer act.flushAndUnlock()
	ev.enforceDeferredLocked()
	if !act.lifecycle.ended() {
		act.emitLocked(gatedOutput{ev: ev, send: func(lost error) { done(errors.Join(err, lost)) }})
	}
}

// recordHandledLocked stores the sequence numbers of all handled messages in the current batch. A
// message that changed only memory has not been recorded, and BeforeDeactivate is now saving that memory.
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
	for _, socket := range act.sockets.byConn {
		handled := socket.number
		if unfinished[socket] && handled > 0 {
			handled--
		}
		if handled > socket.recorded {
			socket.storeLocked(record.SocketChange{Op: record.SocketMessage, Socket: socket.id, Number: handled})
		}
	}
}

// runBeforeDeactivate calls BeforeDeactivate on the objects of a stopped drain that have it. It returns
// when all calls have finished or ctx has ended.
func (d *drain) runBeforeDeactivate(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, maxFinalEvents)
	for _, act := range d.scope() {
		slots <- struct{}{}
		act.mu.Lock()
		if !act.hasBeforeDeactivateLocked() || ctx.Err() != nil || d.is(drainReleased) {
			act.mu.Unlock()
			<-slots
			continue
		}
		final, first := act.claimFinalLocked(d.reason)
		act.mu.Unlock()
		wg.Go(func() {
			defer func() { <-slots }()
			if first {
				act.runFinal(ctx, final)
				return
			}
			select {
			case <-final.done:
			case <-ctx.Done():
			}
		})
	}
}

// catchUpLocked is called when the object has started. If a drain has stopped meanwhile, the object
// gets BeforeDeactivate like the others in the drain's scope.
func (act *activation) catchUpLocked() {
	a := act.gate.mailbox.draining
	if a == nil || !act.hasBeforeDeactivateLocked() {
		return
	}
	for _, d := range a.drains {
		if !d.is(drainStopped) {
			continue
		}
		if final, first := act.claimFinalLocked(d.reason); first {
			_ = act.host.work.trySpawn(func() { act.runFinal(context.Background(), final) }) // fails only if Close is ending all activations
		}
	}
}
