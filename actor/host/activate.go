package host

import (
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// deliver posts an event to the object's activation, which it starts if there is none.
func (h *Host) deliver(target record.Target, ev *event) (full <-chan struct{}, err error) {
	h.work.count(ev, 1)
	for {
		var act *activation
		var posted bool
		if act, posted, err = h.activation(target, ev); err != nil || posted {
			break
		}
		if full, err = act.post(ev); !errors.Is(err, errPostEnded) {
			break
		}
	}
	if err != nil {
		h.work.count(ev, -1)
	}
	return full, err
}

// deliverStored is deliver for an object whose class is read from its record. With ErrMailboxFull
// it returns a channel that is closed when there may be room.
func (h *Host) deliverStored(object actor.ID, ev *event) (full <-chan struct{}, err error) {
	// Only the owner can tell that there is no record.
	if _, err := h.committer.Ownership(object); err != nil {
		return nil, err
	}
	target, err := h.target(object)
	if err != nil {
		return nil, err
	}
	return h.deliver(target, ev)
}

// target looks up the class of a stored object. It reports a VersionError here, because an
// activation that fails to start does not notify an attaching gateway.
func (h *Host) target(object actor.ID) (record.Target, error) {
	if act := h.activations.get(object); act != nil {
		return act.target, nil
	}
	return h.classes.target(object)
}

// activation returns the object's activation, starting one if needed. posted reports that first,
// which may be nil, was queued in a new activation.
func (h *Host) activation(target record.Target, first *event) (act *activation, posted bool, err error) {
	for {
		ownership, class, err := h.mayRun(target, first)
		if err != nil {
			return nil, false, err
		}
		act, began, err := h.activations.getOrStart(target.ID, class, func(prev *activation) *activation {
			return h.startActivation(newActivation(h, target, class, ownership), prev, first)
		})
		if err != nil || began || act.ownership == ownership {
			return act, began && first != nil, err
		}
		act.fence(actor.ErrNotOwner, 0)
	}
}

// mayRun checks that the object may handle first on this node, and returns its ownership epoch and
// class.
func (h *Host) mayRun(target record.Target, first *event) (ownership uint64, class *registeredClass, err error) {
	if ownership, err = h.committer.Ownership(target.ID); err != nil {
		return 0, nil, err
	}
	if class, err = h.classes.runnable(target); err != nil {
		return 0, nil, err
	}
	switch {
	case first == nil:
	case first.epoch != 0 && first.epoch != ownership:
		return 0, nil, actor.ErrNotOwner
	case first.kind == events.Request && h.shards.blocked(target.ID, first.fromClient()) != nil:
		return 0, nil, actor.ErrNotOwner // a handover began after admission; the retry waits at the barrier
	case first.kind == events.ClearQuarantine:
		return ownership, class, nil
	}
	if wait := h.quarantines.Remaining(target.ID); wait > 0 {
		return 0, nil, &QuarantineError{Wait: wait}
	}
	return ownership, class, nil
}

// startActivation starts act as the successor of prev. first is queued beforehand, so that it fails
// if the start does. prev and first may be nil.
func (h *Host) startActivation(act, prev *activation, first *event) *activation {
	var waiting []*event
	if prev != nil {
		waiting = prev.takeSuccessors()
	}
	if first != nil {
		waiting = append(waiting, first)
	}
	h.work.spawn(newStartup(act, prev, waiting).run)
	return act
}

// eventDone updates the LRU order and the metrics after an event.
func (h *Host) eventDone(act *activation, ev *event) {
	now := time.Now()
	h.activations.touch(act, now)
	h.events.EventDone(ev.kind, ev.progress.began.Sub(ev.progress.posted), now.Sub(ev.progress.began))
	h.work.count(ev, -1)
}
