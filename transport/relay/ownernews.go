package relay

import "sync"

// maxSearches limits concurrent attach attempts, and thus the rate of activations after a failover.
const maxSearches = 64

// ownerWatcher makes streams reattach when their owner changes, even if they are idle. The streams
// of a shard share one goroutine.
type ownerNews struct {
	relay *Relay

	mu    sync.Mutex // guards streams and stream.watched
	rooms map[<-chan struct{}]map[*room]struct{}
}

// watch checks the stream's owner now and after each change.
func (n *ownerNews) watch(r *room) {
	owner, ok, changed := n.relay.resolver.Owner(r.id.Object)
	n.relay.rooms.within(r, func() {
		n.register(r, changed)
		if r.way != nil && ok && !r.way.leadsTo(owner) {
			r.searchLocked()
		}
	})
}

func (n *ownerNews) register(r *room, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgetLocked(r)
	if n.rooms[changed] == nil {
		if !n.relay.tasks.spawn(func() { n.await(changed) }) {
			return
		}
		n.rooms[changed] = make(map[*room]struct{})
	}
	n.rooms[changed][r] = struct{}{}
	r.watched = changed
}

func (n *ownerNews) await(changed <-chan struct{}) {
	ctx := n.relay.tasks.ctx
	select {
	case <-changed:
	case <-ctx.Done():
	}
	n.mu.Lock()
	rooms := n.rooms[changed]
	delete(n.rooms, changed)
	for r := range rooms {
		r.watched = nil
	}
	n.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for r := range rooms {
		n.watch(r)
	}
}

func (n *ownerNews) forget(r *room) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgetLocked(r)
}

func (n *ownerNews) forgetLocked(r *room) {
	if r.watched != nil {
		delete(n.rooms[r.watched], r)
		r.watched = nil
	}
}
