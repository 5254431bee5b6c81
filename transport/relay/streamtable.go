package relay

import (
	"context"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const streamSlots = 32

// streamTable holds the streams that have sockets. It is split into slots to reduce lock
// contention.
type streamTable struct {
	slots [streamSlots]streamTableSlot
}

type streamTableSlot struct {
	mu      sync.Mutex // guards the following fields
	streams map[wire.StreamID]*gatewayStream
	empty   chan struct{} // if not nil, closed when the slot becomes empty
}

func (t *streamTable) slot(id wire.StreamID) *streamTableSlot {
	return &t.slots[id.Object[0]%streamSlots]
}

func (t *streamTable) get(id wire.StreamID) *gatewayStream {
	slot := t.slot(id)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	return slot.streams[id]
}

// with locks the stream and calls f on it. A missing stream is first created by create, unless
// create is nil, in which case with returns nil. If f leaves no sockets, the stream is removed.
func (t *streamTable) with(id wire.StreamID, create func(wire.StreamID) *gatewayStream, f func(st *gatewayStream)) *gatewayStream {
	slot := t.slot(id)
	for {
		slot.mu.Lock()
		st := slot.streams[id]
		if st == nil {
			if create == nil {
				slot.mu.Unlock()
				return nil
			}
			st = create(id)
			if slot.streams == nil {
				slot.streams = make(map[wire.StreamID]*gatewayStream)
			}
			slot.streams[id] = st
		}
		slot.mu.Unlock()
		if t.withLocked(st, func() { f(st) }) {
			return st
		}
	}
}

// withLocked calls f with st locked, and removes st if f leaves no sockets. It reports false, without
// calling f, if st has been removed already.
func (t *streamTable) withLocked(st *gatewayStream, f func()) bool {
	st.mu.Lock()
	if st.dead {
		st.mu.Unlock()
		return false
	}
	f()
	empty := len(st.sockets) == 0
	st.mu.Unlock()
	if empty {
		t.slot(st.id).forget(st)
	}
	return true
}

func (slot *streamTableSlot) forget(st *gatewayStream) {
	slot.mu.Lock()
	defer slot.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(st.sockets) > 0 || st.dead {
		return
	}
	st.dead = true
	delete(slot.streams, st.id)
	st.relay.watcher.forget(st)
	if len(slot.streams) == 0 && slot.empty != nil {
		close(slot.empty)
		slot.empty = nil
	}
}

func (t *streamTable) all() []*gatewayStream {
	var all []*gatewayStream
	for i := range t.slots {
		slot := &t.slots[i]
		slot.mu.Lock()
		for _, st := range slot.streams {
			all = append(all, st)
		}
		slot.mu.Unlock()
	}
	return all
}

// awaitEmpty waits until no stream is left or ctx is done.
func (t *streamTable) awaitEmpty(ctx context.Context) {
	for i := range t.slots {
		slot := &t.slots[i]
		slot.mu.Lock()
		if len(slot.streams) == 0 {
			slot.mu.Unlock()
			continue
		}
		if slot.empty == nil {
			slot.empty = make(chan struct{})
		}
		empty := slot.empty
		slot.mu.Unlock()
		select {
		case <-empty:
		case <-ctx.Done():
			return
		}
	}
}
