package gateway

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
)

const tableSlots = 32

// socketTable maps socket numbers to sockets. It is split into slots to reduce lock contention.
type socketTable struct {
	newest atomic.Uint64 // number of the last socket
	slots  [tableSlots]socketSlot
}

type socketSlot struct {
	mu      sync.Mutex // guards sockets
	sockets map[uint64]*socket
}

func (t *socketTable) slot(id actor.SocketID) (*socketSlot, uint64) {
	number := binary.BigEndian.Uint64(id[8:])
	return &t.slots[number%tableSlots], number
}

func (t *socketTable) nextNumber() uint64 { return t.newest.Add(1) }

func (t *socketTable) add(s *socket) {
	slot, number := t.slot(s.id)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if slot.sockets == nil {
		slot.sockets = make(map[uint64]*socket)
	}
	slot.sockets[number] = s
}

func (t *socketTable) remove(s *socket) {
	slot, number := t.slot(s.id)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	delete(slot.sockets, number)
}

func (t *socketTable) get(id actor.SocketID) *socket {
	slot, number := t.slot(id)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	return slot.sockets[number]
}

func (slot *socketSlot) list() []*socket {
	slot.mu.Lock()
	defer slot.mu.Unlock()
	return slices.Collect(maps.Values(slot.sockets))
}
