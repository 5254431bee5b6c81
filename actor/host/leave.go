package host

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// Leaving a shard has to find a moment at which no call is under way in it, without
// stopping the objects that have nothing to do with a call that takes long. So the
// shard works on while such calls end. Only then its door is shut, which lets those
// that are short end one after the other, and if one turns out to take long the door
// is opened again.

const (
	// shutWait bounds how long the door of a shard is shut for a try, and so how long
	// calls of other objects wait. A call that has run for as long takes long.
	shutWait = 500 * time.Millisecond
	// shutLook is how often Leave looks while the door is shut, openLook while it is open.
	shutLook = 2 * time.Millisecond
	openLook = 20 * time.Millisecond
)

// Leave is called before this node gives a shard to another by its own choice: what
// runs by then would be cut off. It returns when no call is under way and the outputs
// of all have left; new ones wait from then on until Stay, or the next SetOwnership,
// and are refused if the shard is gone. A call that takes longer than until ctx ends
// is not waited for, nor is an alarm that takes longer than half a second. Socket messages and
// closes count as calls, because a handler that has had an effect is not run again.
func (s *Shards) Leave(ctx context.Context, shard uint32) {
	if s.fault.Has(fault.EarlyHandover) {
		return
	}
	patient, cancel := ctx, context.CancelFunc(func() {})
	if end, ok := ctx.Deadline(); ok { // the last try has its time, too
		patient, cancel = context.WithDeadline(ctx, end.Add(-shutWait))
	}
	defer cancel()
	returned := make(chan struct{})
	defer close(returned)
	for {
		s.await(patient, shard, openLook, func(busy []*activation) []*activation {
			return slices.DeleteFunc(busy, func(act *activation) bool { return !takesLong(act, returned) })
		})
		if s.empty(ctx, shard) || patient.Err() != nil {
			return
		}
		s.doors.open(shard)
		breath := time.NewTimer(shutWait) // for those who waited at the door
		select {
		case <-breath.C:
		case <-patient.Done():
			breath.Stop()
		}
	}
}

// empty shuts the door and reports whether nothing is under way behind it any more.
// Calls of other objects pass while an event of the shard waits outside: it may be
// for what they are asked.
func (s *Shards) empty(ctx context.Context, shard uint32) bool {
	ctx, cancel := context.WithTimeout(ctx, shutWait)
	defer cancel()
	began := time.Now()
	s.doors.shut(shard, true)
	return s.await(ctx, shard, shutLook, func(busy []*activation) []*activation {
		outside := false
		busy = slices.DeleteFunc(busy, func(act *activation) bool {
			waits, out := underWay(act, began)
			outside = outside || out
			return !waits
		})
		s.doors.shut(shard, outside)
		return busy
	})
}

// await returns true when left keeps none of the shard's activations. It looks at
// those that it kept, and at all again when there are none of these.
func (s *Shards) await(ctx context.Context, shard uint32, every time.Duration, left func([]*activation) []*activation) bool {
	look := time.NewTicker(every)
	defer look.Stop()
	for busy := left(s.activations.ofShard(shard)); len(busy) > 0; {
		select {
		case <-look.C:
		case <-ctx.Done():
			return false
		}
		if busy = left(busy); len(busy) == 0 {
			busy = left(s.activations.ofShard(shard))
		}
	}
	return true
}

// Stay ends the wait of calls: the shard was given away, or is not any more.
func (s *Shards) Stay(shard uint32) { s.doors.open(shard) }

// bars returns a channel that is closed when there is news, if a call has to wait at
// the door of its object's shard; otherwise nil.
func (s *Shards) bars(object actor.ID, client bool) (news <-chan struct{}) {
	if s.doors.allOpen() {
		return nil
	}
	return s.doors.bars(s.of(object), client)
}

// enter has a call wait while the door of its object's shard is shut. The error is
// ErrClosing, or ErrCallerLeft.
func (s *Shards) enter(caller context.Context, object actor.ID, client bool, closing <-chan struct{}) error {
	for {
		news := s.bars(object, client)
		if news == nil {
			return nil
		}
		select {
		case <-news:
		case <-closing:
			return actor.ErrClosing
		case <-caller.Done():
			return actor.ErrCallerLeft
		}
	}
}

// awaitHandover keeps the handler of a socket event from starting while its shard is about to
// move. It returns ErrEnded if the shard has moved.
func (s *Shards) awaitHandover(ctx context.Context, ev *event) error {
	act := ev.act
	for {
		var wait <-chan struct{}
		act.mu.Lock()
		if socket := act.sockets.byConn[ev.source.conn]; socket != nil {
			wait, socket.paused = socket.paused, nil
		}
		if wait == nil {
			wait = s.bars(act.target.ID, true)
		}
		postponed := wait != nil && !act.host.work.isClosing()
		if ev.progress.postponed {
			ev.progress.began = time.Now()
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

// blocksHandover reports whether the next owner might not run the event's handler again.
func (ev *event) blocksHandover() bool {
	return ev.kind == events.Request || (ev.kind == events.Message || ev.kind == events.Close) && !ev.progress.postponed
}

// takesLong reports whether a handler of the activation has run, or a request has waited, for
// shutWait. It pauses the sockets of such handlers until resume is closed: otherwise a client that
// keeps sending slow messages would never leave a moment for the handover.
func takesLong(act *activation, resume <-chan struct{}) bool {
	slow := func(ev *event) bool { return ev.blocksHandover() && time.Since(ev.progress.began) >= shutWait }
	act.mu.Lock()
	for ev := range act.gate.open.all() {
		if slow(ev) && ev.source.socket != nil {
			ev.source.socket.paused = resume
		}
	}
	act.mu.Unlock()
	return act.any(slow, func(ev *event) bool { return ev.kind == events.Request && time.Since(ev.progress.posted) >= shutWait })
}

// underWay reports whether something of an activation is under way that Leave waits for since the
// door was shut: calls, because there are no new ones, and of the rest what ran by then and
// not for long. outside means that an event of it is in an outside wait.
func underWay(act *activation, shut time.Time) (waits, outside bool) {
	counts := func(ev *event) bool {
		began := ev.progress.began
		return ev.blocksHandover() || ev.isFirst() && !ev.progress.postponed && began.Before(shut) && time.Since(began) < shutWait
	}
	waits = act.any(counts, func(ev *event) bool { return ev.kind == events.Request })
	outside = act.any(func(ev *event) bool { return ev.progress.outside && counts(ev) }, func(*event) bool { return false })
	return waits, outside
}

// any reports whether began is true for an event that began, or of which an output waits, or
// waits for one that waits for the gate.
func (act *activation) any(began, waits func(ev *event) bool) bool {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.gate.any(began, waits) || act.outputs.any(began)
}
