package relay

import (
	"context"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	// attachWait limits the wait for FrameAttached.
	attachWait = 5 * time.Second
	// Exponential backoff between attempts. It restarts when the owner changes, because a new leader
	// is announced about one commit before it accepts requests.
	minSearchPause = 5 * time.Millisecond
	maxSearchPause = time.Second
	// attemptsBeforeAsking gives gossip about 0.3 s to announce the owner.
	attemptsBeforeAsking = 7
	// reattachPause is the least time between two successful attach requests of a stream.
	reattachPause = 25 * time.Millisecond
)

// pendingAttach is an outstanding attach request. It is guarded by gatewayStream.mu.
type pendingAttach struct {
	to   ownerRoute    // nil if no request is outstanding
	done chan struct{} // closed on reply or cancellation
}

// start records a new attach request and cancels the outstanding one, if any.
func (q *pendingAttach) start(to ownerRoute) (reply <-chan struct{}) {
	q.finish()
	q.to, q.done = to, make(chan struct{})
	return q.done
}

func (q *pendingAttach) finish() {
	if q.to != nil {
		q.to = nil
		close(q.done)
	}
}

// ownerSearch is the goroutine that finds a stream's owner and attaches to it.
type ownerSearch struct {
	stream *gatewayStream
	relay  *Relay

	backedOff time.Time // the stream's attachedAt at the last backOff
}

// run tries presumed owners until one accepts the attach request. After OwnerTimeout it closes the
// sockets. The search continues, because the object must still receive the close events.
func (s *ownerSearch) run() {
	timeout := time.NewTimer(s.relay.cfg.OwnerTimeout)
	defer timeout.Stop()
	s.backOff()
	for attempts := 1; ; {
		owner, ok, changed := s.relay.resolver.Owner(s.stream.id.Object)
		if ok && s.try(owner, changed) {
			return
		}
		if s.finished() {
			return
		}
		if s.backOff() { // the attempt found a route, which has failed already
			attempts = 1
		}
		if asker, ok := s.relay.resolver.(link.OwnerAsker); ok && attempts >= attemptsBeforeAsking {
			s.relay.tasks.spawn(func() { asker.AskOwner(s.relay.tasks.ctx, s.stream.id.Object) })
		}
		again := time.NewTimer(retry.Backoff{First: minSearchPause, Max: maxSearchPause}.After(attempts))
		select {
		case <-changed:
			attempts = 1
		case <-again.C:
			attempts++
		case <-timeout.C:
			s.giveUp()
		case <-s.relay.tasks.ctx.Done():
			again.Stop()
			return
		}
		again.Stop()
	}
}

// backOff delays the search while routes keep failing right after the attach, for example because
// the object's constructor fails. It waits once for each route, and reports whether there was a new one.
func (s *ownerSearch) backOff() bool {
	st := s.stream
	st.mu.Lock()
	if st.attachedAt.Equal(s.backedOff) {
		st.mu.Unlock()
		return false
	}
	s.backedOff = st.attachedAt
	if time.Since(st.attachedAt) > 4*reattachPause || st.flappingSince.IsZero() {
		st.flappingSince = time.Now()
	}
	again := time.Until(st.attachedAt.Add(min(max(reattachPause, time.Since(st.flappingSince)/10), maxSearchPause)))
	st.mu.Unlock()
	retry.Sleep(s.relay.tasks.ctx, again)
	return true
}

// try sends an attach request to one node, and reports whether the search is done. It stops waiting
// if the resolver names another owner, because the contacted node may be frozen.
func (s *ownerSearch) try(owner link.ShardOwner, changed <-chan struct{}) bool {
	st, tasks := s.stream, s.relay.tasks
	select {
	case s.relay.searchSlots <- struct{}{}:
		defer func() { <-s.relay.searchSlots }()
	case <-tasks.ctx.Done():
		return true
	}
	ctx, cancel := context.WithCancel(tasks.ctx)
	defer cancel()
	tasks.spawn(func() {
		s.awaitOther(ctx, owner, changed)
		cancel()
	})
	to, err := s.relay.routeTo(ctx, owner)
	if err != nil {
		s.relay.log.Debug("socket owner unreachable", "object", st.id.Object.String(), "owner", owner.Node, "error", err)
		return false
	}
	reply, a := s.prepare(to)
	if reply == nil {
		return s.finished()
	}
	s.attach(to, a)
	if to.broken() { // the link may have broken before the request was registered
		s.relay.streams.withLocked(st, func() { st.lostLocked(to) })
	}
	timer := time.NewTimer(attachWait)
	defer timer.Stop()
	select {
	case <-reply:
		return s.finished()
	case <-timer.C:
	case <-ctx.Done():
	}
	s.relay.streams.withLocked(st, func() {
		if st.attaching.to == to {
			st.attaching.finish()
		}
	})
	return tasks.ctx.Err() != nil || s.finished()
}

// awaitOther waits until the resolver names a different owner or ctx is done.
func (s *ownerSearch) awaitOther(ctx context.Context, owner link.ShardOwner, changed <-chan struct{}) {
	for now, ok := owner, true; !ok || now == owner; now, ok, changed = s.relay.resolver.Owner(s.stream.id.Object) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// prepare registers an attach request. The channel is nil if no attach is needed.
func (s *ownerSearch) prepare(to ownerRoute) (reply <-chan struct{}, a wire.AttachRequest) {
	st := s.stream
	s.relay.streams.withLocked(st, func() {
		st.attaching.finish()
		if st.route == to {
			return
		}
		a.Last, a.Sockets = st.deliveredLocked(), st.sockets.accepted()
		if len(a.Sockets) > 0 {
			reply = st.attaching.start(to)
		}
	})
	return reply, a
}

// attach sends the request, unless it has been canceled.
func (s *ownerSearch) attach(to ownerRoute, a wire.AttachRequest) {
	st := s.stream
	st.mu.Lock()
	st.out.pause()
	wanted := st.attaching.to == to
	st.mu.Unlock()
	if wanted {
		to.attach(st.id, a)
	}
	st.mu.Lock()
	st.out.resume()
	st.mu.Unlock()
	st.flush()
}

// finished reports whether the search is over, and if so marks it as ended. It is over if no socket
// needs a route, or if the stream has a route and the resolver does not name a different owner.
func (s *ownerSearch) finished() (over bool) {
	st := s.stream
	owner, ok, _ := s.relay.resolver.Owner(st.id.Object)
	over = true
	s.relay.streams.withLocked(st, func() {
		over = st.route != nil && (!ok || st.route.leadsTo(owner)) || !st.sockets.needOwner()
		if over {
			st.searching = false
		}
	})
	return over
}

// giveUp closes the connected sockets if the stream still has no route.
func (s *ownerSearch) giveUp() {
	// The object may have an owner that rejects the attach, for example during a quarantine.
	const code, reason = websocket.CloseTryAgainLater, "the object is unavailable"
	st := s.stream
	var ended []actor.SocketID
	s.relay.streams.withLocked(st, func() {
		if st.route != nil {
			return
		}
		ended = st.sockets.connected()
		for _, id := range ended {
			st.closeLocked(id, wire.SocketClosed{Info: actor.CloseInfo{Code: code, Reason: reason}})
		}
	})
	if len(ended) > 0 {
		s.relay.cfg.Events.OwnerTimedOut(len(ended))
	}
	st.sink.close(ended, reason)
}

// routeTo returns the route to a node, and dials it if necessary.
func (rl *Relay) routeTo(ctx context.Context, owner link.ShardOwner) (ownerRoute, error) {
	if owner.Local {
		return rl.local, nil
	}
	return rl.links.connect(ctx, owner.Node)
}

// maxSearches limits concurrent attach attempts, and thus the rate of activations after a failover.
const maxSearches = 64

// ownerWatcher makes streams reattach when their owner changes, even if they are idle. It runs one
// goroutine per watched shard.
type ownerWatcher struct {
	relay *Relay

	mu      sync.Mutex // guards streams and gatewayStream.watched
	streams map[<-chan struct{}]map[*gatewayStream]struct{}
}

// watch checks the stream's owner now and after each change.
func (w *ownerWatcher) watch(st *gatewayStream) {
	owner, ok, changed := w.relay.resolver.Owner(st.id.Object)
	w.relay.streams.withLocked(st, func() {
		w.register(st, changed)
		if st.route != nil && ok && !st.route.leadsTo(owner) {
			st.searchLocked()
		}
	})
}

func (w *ownerWatcher) register(st *gatewayStream, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetLocked(st)
	if w.streams[changed] == nil {
		if !w.relay.tasks.spawn(func() { w.await(changed) }) {
			return
		}
		w.streams[changed] = make(map[*gatewayStream]struct{})
	}
	w.streams[changed][st] = struct{}{}
	st.watched = changed
}

func (w *ownerWatcher) await(changed <-chan struct{}) {
	ctx := w.relay.tasks.ctx
	select {
	case <-changed:
	case <-ctx.Done():
	}
	w.mu.Lock()
	streams := w.streams[changed]
	delete(w.streams, changed)
	for st := range streams {
		st.watched = nil
	}
	w.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for st := range streams {
		w.watch(st)
	}
}

func (w *ownerWatcher) forget(st *gatewayStream) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetLocked(st)
}

func (w *ownerWatcher) forgetLocked(st *gatewayStream) {
	if st.watched != nil {
		delete(w.streams[st.watched], st)
		st.watched = nil
	}
}
