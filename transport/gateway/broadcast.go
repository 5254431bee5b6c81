package gateway

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

type broadcastGroupTable struct {
	slots [tableSlots]groupTableSlot
}

type groupTableSlot struct {
	mu     sync.RWMutex // guards groups and their membership
	groups map[actor.ID]*broadcastGroup
}

// slot selects a slot by the first byte of the object ID, which is uniformly distributed.
func (t *broadcastGroupTable) slot(object actor.ID) *groupTableSlot {
	return &t.slots[object[0]%tableSlots]
}

func (t *broadcastGroupTable) get(object actor.ID) *broadcastGroup {
	slot := t.slot(object)
	slot.mu.RLock()
	defer slot.mu.RUnlock()
	return slot.groups[object]
}

// join opens a pending socket and adds it to its object's group. It reports false if the socket is
// closed.
func (t *broadcastGroupTable) join(s *socket, frame record.Frame) bool {
	slot := t.slot(s.object)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	a := slot.groups[s.object]
	if a == nil {
		a = new(broadcastGroup)
	}
	if !s.open(a, frame) {
		return false
	}
	if slot.groups == nil {
		slot.groups = make(map[actor.ID]*broadcastGroup)
	}
	slot.groups[s.object] = a
	a.auto.Store(frame.Auto)
	a.join(s)
	return true
}

// leave removes a socket from its group, and deletes the group if it is now empty.
func (t *broadcastGroupTable) leave(s *socket) {
	slot := t.slot(s.object)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if s.member.group.leave(s) {
		delete(slot.groups, s.object)
	}
}

// broadcastMember holds the state of a socket that its object has accepted.
type broadcastMember struct {
	group      *broadcastGroup // nil until the object accepts the socket
	tags       []string
	protocol   string
	opened     uint64 // Number of FrameOpen
	session    uint64 // Session of FrameOpen
	subscribed bool   // FrameOpen had subscriptions
	movable    bool   // FrameOpen had a Window of at least minMoveWindow
	index      int    // position in group.sockets; guarded by group.mu
}

// broadcastGroup is the set of one object's sockets at this gateway.
type broadcastGroup struct {
	auto atomic.Pointer[actor.AutoReply] // may be nil

	mu       sync.Mutex // guards the following fields
	sockets  []*socket
	tagged   map[string]map[*socket]struct{}
	sessions map[*socket]struct{} // sockets with a session key
}

func (a *broadcastGroup) join(s *socket) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.member.index = len(a.sockets)
	a.sockets = append(a.sockets, s)
	if s.session {
		if a.sessions == nil {
			a.sessions = make(map[*socket]struct{})
		}
		a.sessions[s] = struct{}{}
	}
	for _, tag := range s.member.tags {
		if a.tagged == nil {
			a.tagged = make(map[string]map[*socket]struct{})
		}
		if a.tagged[tag] == nil {
			a.tagged[tag] = make(map[*socket]struct{})
		}
		a.tagged[tag][s] = struct{}{}
	}
}

// leave removes a socket and reports whether it was the last.
func (a *broadcastGroup) leave(s *socket) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := len(a.sockets) - 1
	index := s.member.index
	a.sockets[index] = a.sockets[last]
	a.sockets[index].member.index = index
	a.sockets[last] = nil
	a.sockets = a.sockets[:last]
	delete(a.sessions, s)
	for _, tag := range s.member.tags {
		delete(a.tagged[tag], s)
		if len(a.tagged[tag]) == 0 {
			delete(a.tagged, tag)
		}
	}
	return last == 0
}

// broadcast queues a message on all sockets that it does not exclude. If it has a tag, they must
// have that tag.
func (a *broadcastGroup) broadcast(m *record.Frame, b *broadcastMessage) {
	tag, except := m.Tag, m.Except
	a.mu.Lock()
	defer a.mu.Unlock()
	if tag != "" {
		for s := range a.tagged[tag] {
			if !slices.Contains(except, s.id) {
				b.sendTo(s, m)
			}
		}
		return
	}
	skip := make(map[actor.SocketID]struct{}, len(except))
	for _, id := range except {
		skip[id] = struct{}{}
	}
	for _, s := range a.sockets {
		if _, ok := skip[s.id]; !ok {
			b.sendTo(s, m)
		}
	}
}

// broadcastMessage encodes a broadcast at most once for plain and once for sequenced sockets.
type broadcastMessage struct {
	budget           *membudget.Budget
	plain, sequenced frame
}

// sendTo must get the same message in every call. As a field, the message would escape to the heap.
func (b *broadcastMessage) sendTo(s *socket, m *record.Frame) {
	f := &b.plain
	if s.sequenced() {
		f = &b.sequenced
	}
	if f.shared == nil {
		*f = newSharedFrame(b.budget, encodeMessage(m, s.sequenced()))
	}
	s.out.send(*f)
}

// frame is an encoded WebSocket frame.
type frame struct {
	bytes  []byte
	shared *sharedFrameRefCount // nil unless several sockets may get the frame
}

// sharedFrameRefCount charges a frame to the memory budget once, for as long as any queue holds it.
type sharedFrameRefCount struct {
	budget *membudget.Budget
	bytes  int64
	refs   atomic.Int32 // one per queue
}

func newSharedFrame(l *membudget.Budget, bytes []byte) frame {
	return frame{bytes, &sharedFrameRefCount{budget: l, bytes: int64(len(bytes))}}
}

func (b *sharedFrameRefCount) retain() {
	if b.refs.Add(1) == 1 {
		b.budget.Add(membudget.Frames, b.bytes)
	}
}

func (b *sharedFrameRefCount) release() {
	if b.refs.Add(-1) == 0 {
		b.budget.Add(membudget.Frames, -b.bytes)
	}
}
