package host

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

// mailbox is the events that wait for an activation's gate, in the order in which they
// came: new ones, and those that come back from an outside wait. One message of each socket
// waits or runs at a time; its lane keeps those behind it. Only events that did not begin
// count against the bounds. It is guarded by activation.mu.
type mailbox struct {
	waiting  queue[*event]
	sections *sections // nil: none is open, and nothing is held back
	lanes    lanes
	events   int    // that did not begin
	bytes    int64  // of these
	space    signal // events began
}

// wait lets an event wait for the gate, or for the end of the sections that keep it out.
func (m *mailbox) wait(ev *event) {
	if m.sections.lets(ev) {
		m.waiting.push(ev)
	} else {
		m.sections.held.push(ev)
	}
}

// full returns nil if one more event may come, and otherwise a channel that is closed when
// there may be room again. An event of any size may come if no other has bytes.
func (m *mailbox) full(size int64, most int) <-chan struct{} {
	if m.events >= most || m.bytes > 0 && m.bytes+size > maxMailboxBytes {
		return m.space.waitLocked()
	}
	return nil
}

// add takes in an event that did not begin.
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
	paused := &lane{paused: true}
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
		m.lanes = make(lanes)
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

// precede puts events without bytes in front of all that wait.
func (m *mailbox) precede(first []*event) {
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

// ended lets the event wait that was behind ev in its lane.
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
