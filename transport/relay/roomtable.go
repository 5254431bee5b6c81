package relay

import (
	"context"
	"sync"

	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const roomSlots = 32

// streamTable holds the streams that have sockets. It is split into slots to reduce lock
// contention.
type roomTable struct {
	slots [roomSlots]roomSlot
}

type roomSlot struct {
	mu    sync.Mutex // guards the following fields
	rooms map[wire.StreamID]*room
	empty chan struct{} // if not nil, closed when the slot becomes empty
}

func (t *roomTable) slot(id wire.StreamID) *roomSlot { return &t.slots[id.Object[0]%roomSlots] }

func (t *roomTable) get(id wire.StreamID) *room {
	slot := t.slot(id)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	return slot.rooms[id]
}

// with calls f on the locked stream. If the stream does not exist, it calls create, or returns nil
// if create is nil. A stream left without sockets is removed.
func (t *roomTable) with(id wire.StreamID, create func(wire.StreamID) *room, f func(r *room)) *room {
	slot := t.slot(id)
	for {
		slot.mu.Lock()
		r := slot.rooms[id]
		if r == nil {
			if create == nil {
				slot.mu.Unlock()
				return nil
			}
			r = create(id)
			if slot.rooms == nil {
				slot.rooms = make(map[wire.StreamID]*room)
			}
			slot.rooms[id] = r
		}
		slot.mu.Unlock()
		r.mu.Lock()
		if r.dead {
			r.mu.Unlock()
			continue
		}
		f(r)
		empty := len(r.seats) == 0
		r.mu.Unlock()
		if empty {
			slot.forget(r)
		}
		return r
	}
}

// withLocked calls f with r locked, unless r has been removed.
func (t *roomTable) within(r *room, f func()) {
	t.with(r.id, nil, func(now *room) {
		if now == r {
			f()
		}
	})
}

func (slot *roomSlot) forget(r *room) {
	slot.mu.Lock()
	defer slot.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.seats) > 0 || r.dead {
		return
	}
	r.dead = true
	delete(slot.rooms, r.id)
	r.relay.news.forget(r)
	if len(slot.rooms) == 0 && slot.empty != nil {
		close(slot.empty)
		slot.empty = nil
	}
}

func (t *roomTable) all() []*room {
	var all []*room
	for i := range t.slots {
		slot := &t.slots[i]
		slot.mu.Lock()
		for _, r := range slot.rooms {
			all = append(all, r)
		}
		slot.mu.Unlock()
	}
	return all
}

// awaitEmpty waits until no stream is left or ctx is done.
func (t *roomTable) drained(ctx context.Context) {
	for i := range t.slots {
		slot := &t.slots[i]
		slot.mu.Lock()
		if len(slot.rooms) == 0 {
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
