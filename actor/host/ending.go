package host

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// How an activation ends. It ends softly when the object's own code is at fault
// or the node stops: what was sealed is still committed and its outputs leave. It
// is lost when a batch was not applied or the ownership is over: nothing leaves.

// end ends the activation. The culprit's caller gets the cause; the callers of
// other open events get what is known of them; events that did not begin move to
// the next activation, in order, or fail with the cause if the object did not start.
func (act *activation) end(cause error, culprit *event) {
	act.mu.Lock()
	switch {
	case culprit == nil:
		act.endAndUnlock(cause, blame{})
	case culprit.progress.over:
		act.mu.Unlock()
	default:
		act.endAndUnlock(cause, blame{culprits: culprit.attributionLocked()})
	}
}

var errInterrupted = errors.New("actor: activation interrupted")

// blame says who caused the end of an activation. A blamed invocation has failed and is not
// redelivered. The zero value blames nobody.
type blame struct {
	culprits attribution
	reset    bool // the object reset itself: all open requests get the cause
}

// endAndUnlock is end for a caller that holds the lock.
func (act *activation) endAndUnlock(cause error, b blame) {
	if act.life.ended {
		act.mu.Unlock()
		return
	}
	queued, dialled := act.closeLocked()
	act.life.hold() // until all are told: the next activation reads state after that
	didNotStart := act.object == nil && !errors.Is(cause, errInterrupted) &&
		!errors.Is(cause, actor.ErrNotOwner) && !errors.Is(cause, actor.ErrClosing) && !errors.Is(cause, errCleared) &&
		!errors.Is(cause, errLocked)
	var failed []*event
	act.life.successors = slices.DeleteFunc(queued, func(ev *event) bool {
		fails := didNotStart || ev.endsWith(cause)
		if fails {
			failed = append(failed, ev)
		}
		return fails
	})
	dropped := act.outputs.drop(act.writes.Current())
	if act.outputs.acts() {
		act.gate.share(0)
	}
	tell := act.gate.failures(cause, b, act.outputs.lost)
	commit := act.faultsLocked(cause, b, failed)
	cut := act.cutBoundLocked(cause)
	act.sayEndLocked(cause)
	act.mu.Unlock()

	commit()
	cut()
	act.host.events.Ended(act.class.name, cause)
	for _, fail := range tell {
		fail()
	}
	drop(dropped, cause)
	for _, client := range dialled {
		client.lost()
	}
	for _, ev := range failed {
		act.host.work.drop(ev, cause)
	}
	act.host.succeed(act)
	act.letGo()
}

// faultsLocked returns what commits the fault batches of the open events that are to blame.
func (act *activation) faultsLocked(cause error, b blame, unstarted []*event) (commit func()) {
	var blamed []*event
	starts := act.object == nil && b != blame{} // and the constructor may have returned before
	for ev := range act.gate.open.all() {
		if ev.isFirst() && b.culprits.has(ev.invocation) {
			blamed = append(blamed, ev)
			starts = starts && ev.kind != events.Start
		}
	}
	if starts {
		start := newEvent(events.Start, nil)
		start.act = act
		blamed = append(blamed, start)
	}
	batches := make(map[*event]*record.Batch)
	for _, ev := range blamed {
		if batch := ev.faultBatchLocked(cause, unstarted); batch != nil {
			batches[ev] = batch
			act.life.hold()
		}
	}
	return func() {
		for ev, batch := range batches {
			act.commitBeside(batch, ev.faultCommitted)
		}
	}
}

// reset ends the activation at the object's own request.
func (act *activation) reset(reason error, culprits attribution) {
	act.log().Warn("object reset", "reason", reason)
	act.mu.Lock()
	act.endAndUnlock(aborted(reason), blame{culprits: culprits, reset: true})
}

// aborted returns ErrAborted with its reason, if there is one.
func aborted(reason error) error {
	switch {
	case reason == nil:
		return actor.ErrAborted
	case isRefusal(reason) || errors.Is(reason, actor.ErrOutcomeUnknown): // it says nothing of these events
		return fmt.Errorf("%w: %s", actor.ErrAborted, reason.Error())
	}
	return fmt.Errorf("%w: %w", actor.ErrAborted, reason)
}

// closeLocked begins the end: nothing is let in any more. It returns the events that did not
// begin, in order, and the sockets to other objects, which end with the activation.
func (act *activation) closeLocked() (queued []*event, dialled []*ClientSocket) {
	act.writes.Frames.Close()
	act.life.end()
	act.freeResidentLocked()
	return act.gate.close(), act.sockets.takeDialled()
}

// endsWith reports whether an event that did not begin ends with the activation. The others
// move to the next one, which makes the close of a lost socket again.
func (ev *event) endsWith(cause error) bool {
	return ev.kind == events.Task || ev.source.socket != nil || ev.kind == events.ClearQuarantine && errors.Is(cause, errCleared)
}

// lose ends the activation because nothing that it still holds may leave. batch
// is the one that was not applied, 0 if the cause is another.
func (act *activation) lose(cause error, batch uint64) {
	act.mu.Lock()
	if !act.outputs.lose(cause, batch) {
		act.pumpAndUnlock()
		return
	}
	act.life.hold() // as in end
	var dropped []output
	if act.life.ended {
		dropped = act.outputs.drop(act.writes.Current())
	}
	act.mu.Unlock()
	act.end(cause, nil)
	drop(dropped, cause)
	act.letGo()
}

// drop tells the callers of outputs that will never leave.
func drop(outputs []output, cause error) {
	for _, o := range outputs {
		o.send(o.ev.fate(cause))
	}
}

// handOver returns the events for the activation that follows this one, once.
func (act *activation) handOver() []*event {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.life.handOver()
}

// succeed makes sure that the events which an ended activation leaves behind
// have a next one, which takes them before any other.
func (h *Host) succeed(act *activation) {
	act.mu.Lock()
	successors := len(act.life.successors)
	act.mu.Unlock()
	if successors == 0 {
		return
	}
	_, _, err := h.activation(act.target, nil)
	if err == nil {
		return
	}
	for _, ev := range act.handOver() {
		h.work.drop(ev, err)
	}
}
