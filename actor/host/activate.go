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

// deliverStored delivers an event to an object that has a record, which tells
// its class. Messages are bounded by the mailbox: full is closed when it has room.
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

// target finds the class of an object that has a record. The error is a VersionError if
// this node cannot run it: the gateway of its sockets should know at once, and not wait for
// an activation that says nothing.
func (h *Host) target(object actor.ID) (record.Target, error) {
	if act := h.activations.get(object); act != nil {
		return act.target, nil
	}
	return h.classes.target(object)
}

// activation finds the object's activation or starts one, for the event first;
// posted says that first is in the mailbox then. first may be nil.
func (h *Host) activation(target record.Target, first *event) (act *activation, posted bool, err error) {
	for {
		ownership, class, err := h.mayRun(target, first)
		if err != nil {
			return nil, false, err
		}
		act, began, err := h.activations.getOrBegin(target.ID, class, func(prev *activation) *activation {
			return h.begin(newActivation(h, target, class, ownership), prev, first)
		})
		if err != nil || began || act.ownership == ownership {
			return act, began && first != nil, err
		}
		act.lose(actor.ErrNotOwner, 0)
	}
}

// mayRun returns the ownership under which an object may run here, and its class. The error
// says why it may not, or not for the event first.
func (h *Host) mayRun(target record.Target, first *event) (ownership uint64, class *hostClass, err error) {
	if ownership, err = h.committer.Ownership(target.ID); err != nil {
		return 0, nil, err
	}
	if class, err = h.classes.runnable(target); err != nil {
		return 0, nil, err
	}
	switch {
	case first == nil:
	case first.under != 0 && first.under != ownership:
		return 0, nil, actor.ErrNotOwner
	case first.kind == events.Request && h.shards.bars(target.ID, first.fromClient()) != nil:
		return 0, nil, actor.ErrNotOwner // it comes again by the door: its body took its time, or an object of this node has sent it
	case first.kind == events.ClearQuarantine:
		return ownership, class, nil
	}
	return ownership, class, h.quarantines.check(target.ID)
}

// begin starts an activation after the last one, prev, if there is any. What it is started for
// is in its mailbox from the first moment on, so that it shares the fate of a start that
// fails. first may be nil.
func (h *Host) begin(act, prev *activation, first *event) *activation {
	var waiting []*event
	if prev != nil {
		waiting = prev.handOver()
	}
	if first != nil {
		waiting = append(waiting, first)
	}
	h.work.run(newStarting(act, prev, waiting).run)
	return act
}

// eventDone counts an event that is over and notes the use of its activation.
func (h *Host) eventDone(act *activation, ev *event) {
	now := time.Now()
	h.activations.used(act, now)
	h.events.EventDone(ev.kind, ev.progress.began.Sub(ev.progress.posted), now.Sub(ev.progress.began))
	h.work.count(ev, -1)
}
