package host

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// mailbox is the FIFO queue of events that wait for the input gate. Only unstarted events count
// against its limits. It is guarded by activation.mu.
type mailbox struct {
	waiting  queue[*event]
	sections *sectionRoot // nil unless a critical section or a reload holds events back
	lanes    socketLanes
	events   int       // number of unstarted events
	bytes    int64     // their total size
	space    condition // capacity was freed
}

// wait queues an event for the gate, or holds it back while a critical section excludes it.
func (m *mailbox) wait(ev *event) {
	if m.sections.allows(ev) {
		m.waiting.push(ev)
	} else {
		m.sections.held.push(ev)
	}
}

// full returns nil if an event fits, or else a channel that is closed when there may be room. Any
// size fits if no bytes are queued.
func (m *mailbox) full(size int64, limit int) <-chan struct{} {
	if m.events >= limit || m.bytes > 0 && m.bytes+size > maxMailboxBytes {
		return m.space.waitLocked()
	}
	return nil
}

// add queues an unstarted event.
func (m *mailbox) add(ev *event) {
	if l := m.lanes[ev.source.conn]; l == nil || !l.paused || !ev.isFirst() {
		m.events++
		m.bytes += ev.size
	}
	if m.lanes.admit(ev) {
		m.wait(ev)
	}
}

// pause holds back the events of a connection, none of which has begun, until unpause. They do not
// count against the limits, or they could keep out the messages that they wait for. The gateway's
// window limits them.
func (m *mailbox) pause(conn actor.SocketID) {
	paused := &socketLane{paused: true}
	if old := m.lanes[conn]; old != nil {
		queues := []*queue[*event]{&m.waiting, &old.waiting}
		if m.sections != nil {
			queues = slices.Insert(queues, 0, &m.sections.held)
		}
		for _, q := range queues {
			for _, ev := range q.takeAll() {
				if ev.source.conn != conn {
					q.push(ev)
					continue
				}
				m.began(ev)
				paused.waiting.push(ev)
			}
		}
	}
	if m.lanes == nil {
		m.lanes = make(socketLanes)
	}
	m.lanes[conn] = paused
}

// unpause admits the events that pause held back.
func (m *mailbox) unpause(conn actor.SocketID) {
	paused := m.lanes[conn]
	if paused == nil { // the activation has ended
		return
	}
	delete(m.lanes, conn)
	for _, ev := range paused.waiting.takeAll() {
		m.add(ev)
	}
}

// pushFront queues events of size zero ahead of all others.
func (m *mailbox) pushFront(first []*event) {
	m.events += len(first)
	for _, ev := range append(first, m.waiting.takeAll()...) {
		m.waiting.push(ev)
	}
}

// began stops counting an event.
func (m *mailbox) began(ev *event) {
	m.events--
	m.bytes -= ev.size
	m.space.broadcast()
}

// ended admits the next event in the lane of ev.
func (m *mailbox) ended(ev *event) {
	if follower := m.lanes.next(ev); follower != nil {
		m.wait(follower)
	}
}

// takeAll empties the mailbox, and returns the events that did not begin, in order.
func (m *mailbox) takeAll() []*event {
	m.space.broadcast()
	waiting := m.waiting.takeAll()
	if m.sections != nil {
		waiting = append(m.sections.held.takeAll(), waiting...)
		m.sections = nil
	}
	return m.lanes.takeAll(waiting)
}
