package relay

import "sync"

// maxSearches limits concurrent attach attempts, and thus the rate of activations after a failover.
const maxSearches = 64

// ownerWatcher makes streams reattach when their owner changes, even if they are idle. The streams
// of a shard share one goroutine.
type ownerWatcher struct {
	relay *Relay

	mu      sync.Mutex // guards streams and stream.watched
	streams map[<-chan struct{}]map[*stream]struct{}
}

// watch checks the stream's owner now and after each change.
func (w *ownerWatcher) watch(st *stream) {
	owner, ok, changed := w.relay.resolver.Owner(st.id.Object)
	w.relay.streams.withLocked(st, func() {
		w.register(st, changed)
		if st.route != nil && ok && !st.route.leadsTo(owner) {
			st.searchLocked()
		}
	})
}

func (w *ownerWatcher) register(st *stream, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetLocked(st)
	if w.streams[changed] == nil {
		if !w.relay.tasks.spawn(func() { w.await(changed) }) {
			return
		}
		w.streams[changed] = make(map[*stream]struct{})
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

func (w *ownerWatcher) forget(st *stream) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetLocked(st)
}

func (w *ownerWatcher) forgetLocked(st *stream) {
	if st.watched != nil {
		delete(w.streams[st.watched], st)
		st.watched = nil
	}
}
