package relay

import (
	"context"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	// attachWait bounds how long an owner may take to prove that it is the owner.
	attachWait = 5 * time.Second
	// searchPause is the time between two attempts, at first; it doubles up to maxSearchPause.
	searchPause    = 25 * time.Millisecond
	maxSearchPause = time.Second
)

// question is which way was asked to attach a room. It is guarded by room.mu.
type question struct {
	to     way           // nil: none, or it has answered
	answer chan struct{} // closed when it has answered, or need not any more
}

// ask notes that a way is asked, in place of any other.
func (q *question) ask(to way) (answer <-chan struct{}) {
	q.answered()
	q.to, q.answer = to, make(chan struct{})
	return q.answer
}

// answered ends the wait for an answer.
func (q *question) answered() {
	if q.to != nil {
		q.to = nil
		close(q.answer)
	}
}

// search looks for the owner of a room's object, on a goroutine of its own.
type search struct {
	room  *room
	relay *Relay
}

// run asks the nodes that may be the owner to attach the room's sockets until one
// proves that it is. When the relay's patience is over the clients are let go; the
// search goes on, because the object has to hear of it.
func (s *search) run() {
	patience := time.NewTimer(s.relay.cfg.Patience)
	defer patience.Stop()
	s.calm()
	for pause := searchPause; ; pause = min(2*pause, maxSearchPause) {
		owner, ok, changed := s.relay.resolver.Owner(s.room.id.Object)
		if ok && s.try(owner, changed) {
			return
		}
		if s.over() {
			return
		}
		again := time.NewTimer(pause)
		select {
		case <-changed:
		case <-again.C:
		case <-patience.C:
			s.giveUp()
		case <-s.relay.tasks.ctx.Done():
			again.Stop()
			return
		}
		again.Stop()
	}
}

// calm keeps a way that is lost again as soon as it is found from being asked
// without a pause. The pause grows while that goes on, as when a close cannot be told to an object whose start fails.
func (s *search) calm() {
	r := s.room
	r.mu.Lock()
	if time.Since(r.settled) > 4*searchPause || r.restless.IsZero() {
		r.restless = time.Now()
	}
	again := time.Until(r.settled.Add(min(max(searchPause, time.Since(r.restless)/10), maxSearchPause)))
	r.mu.Unlock()
	sleep(s.relay.tasks.ctx, again)
}

// try asks one node, until another one is named as the owner: this one may stand
// still. It returns true when the search is over.
func (s *search) try(owner link.Owner, changed <-chan struct{}) bool {
	r, tasks := s.room, s.relay.tasks
	select {
	case s.relay.search <- struct{}{}:
		defer func() { <-s.relay.search }()
	case <-tasks.ctx.Done():
		return true
	}
	ctx, cancel := context.WithCancel(tasks.ctx)
	defer cancel()
	tasks.spawn(func() {
		s.awaitOther(ctx, owner, changed)
		cancel()
	})
	to, err := s.relay.wayTo(ctx, owner)
	if err != nil {
		s.relay.log.Debug("an owner of sockets cannot be reached", "object", r.id.Object.String(), "owner", owner.Node, "error", err)
		return false
	}
	answer, a := s.ask(to)
	if answer == nil {
		return s.over()
	}
	s.attach(to, a)
	if to.broken() { // it may have been told of that before it was asked
		s.relay.rooms.within(r, func() { r.lostLocked(to) })
	}
	timer := time.NewTimer(attachWait)
	defer timer.Stop()
	select {
	case <-answer:
		return s.over()
	case <-timer.C:
	case <-ctx.Done():
	}
	s.relay.rooms.within(r, func() {
		if r.asked.to == to {
			r.asked.answered()
		}
	})
	return tasks.ctx.Err() != nil || s.over()
}

// awaitOther returns when another node than this one is named as the owner, or when ctx ends.
func (s *search) awaitOther(ctx context.Context, owner link.Owner, changed <-chan struct{}) {
	for now, ok := owner, true; !ok || now == owner; now, ok, changed = s.relay.resolver.Owner(s.room.id.Object) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// ask notes that this way is asked to attach the room; there is nothing to wait
// for if it is the room's way already.
func (s *search) ask(to way) (answer <-chan struct{}, a wire.Attach) {
	r := s.room
	s.relay.rooms.within(r, func() {
		r.asked.answered()
		if r.way == to {
			return
		}
		a.Last, a.Sockets = r.settledLocked(), r.seats.accepted()
		if len(a.Sockets) > 0 {
			answer = r.asked.ask(to)
		}
	})
	return answer, a
}

// attach asks a way to attach the room, if that is still to be asked.
func (s *search) attach(to way, a wire.Attach) {
	r := s.room
	r.mu.Lock()
	r.out.hold()
	wanted := r.asked.to == to
	r.mu.Unlock()
	if wanted {
		to.attach(r.id, a)
	}
	r.mu.Lock()
	r.out.release()
	r.mu.Unlock()
	r.pump()
}

// over reports whether the search is over: there is a way, which is not known to be
// wrong, or nothing to look for.
func (s *search) over() (over bool) {
	r := s.room
	owner, ok, _ := s.relay.resolver.Owner(r.id.Object)
	over = true
	s.relay.rooms.within(r, func() {
		over = r.way != nil && (!ok || r.way.leadsTo(owner)) || !r.seats.needOwner()
		if over {
			r.search = false
		}
	})
	return over
}

// giveUp ends the room's sockets, unless there is a way, which is as good as any.
func (s *search) giveUp() {
	const code, reason = websocket.CloseTryAgainLater, "the object has no owner"
	r := s.room
	var ended []actor.SocketID
	s.relay.rooms.within(r, func() {
		if r.way != nil {
			return
		}
		ended = r.seats.talking()
		for _, id := range ended {
			r.closeLocked(id, wire.Closing{Info: actor.CloseInfo{Code: code, Reason: reason}})
		}
	})
	if len(ended) > 0 {
		s.relay.cfg.Events.SocketsGivenUp(len(ended))
	}
	r.client.close(ended, reason)
}

// wayTo returns the way to a node, which it makes if need be.
func (rl *Relay) wayTo(ctx context.Context, owner link.Owner) (way, error) {
	if owner.Local {
		return rl.local, nil
	}
	return rl.links.to(ctx, owner.Node)
}
