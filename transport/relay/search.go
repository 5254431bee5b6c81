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
	// attachWait limits the wait for FrameAttached.
	attachWait = 5 * time.Second
	// Exponential backoff between attempts.
	searchPause    = 25 * time.Millisecond
	maxSearchPause = time.Second
)

// pendingAttach is an outstanding attach request. It is guarded by stream.mu.
type question struct {
	to     way           // nil if there is none
	answer chan struct{} // closed on reply or cancellation
}

// start replaces any outstanding request.
func (q *question) ask(to way) (answer <-chan struct{}) {
	q.answered()
	q.to, q.answer = to, make(chan struct{})
	return q.answer
}

func (q *question) answered() {
	if q.to != nil {
		q.to = nil
		close(q.answer)
	}
}

// ownerSearch is the goroutine that finds a stream's owner and attaches to it.
type search struct {
	room  *room
	relay *Relay
}

// run tries presumed owners until one attaches the stream. After OwnerTimeout it closes the sockets
// but keeps searching, because the object must learn of the closes.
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

// backOff delays the search while routes keep failing right after the attach, for example because
// the object's constructor fails.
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

// try attaches to one node, and reports whether the search is done. It gives up early if the
// resolver names another owner, since this one may be frozen.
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
		s.relay.log.Debug("socket owner unreachable", "object", r.id.Object.String(), "owner", owner.Node, "error", err)
		return false
	}
	answer, a := s.ask(to)
	if answer == nil {
		return s.over()
	}
	s.attach(to, a)
	if to.broken() { // it may have broken before the request was registered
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

// awaitOther waits until the resolver names a different owner or ctx is done.
func (s *search) awaitOther(ctx context.Context, owner link.Owner, changed <-chan struct{}) {
	for now, ok := owner, true; !ok || now == owner; now, ok, changed = s.relay.resolver.Owner(s.room.id.Object) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// prepare registers an attach request. The channel is nil if no attach is needed.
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

// attach sends the request, unless it has been canceled.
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

// finished reports whether the stream has a plausible route or needs none, and if so ends the
// search.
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

// giveUp closes the connected sockets if the stream still has no route.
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

// routeTo returns the route to a node, and dials it if necessary.
func (rl *Relay) wayTo(ctx context.Context, owner link.Owner) (way, error) {
	if owner.Local {
		return rl.local, nil
	}
	return rl.links.to(ctx, owner.Node)
}
