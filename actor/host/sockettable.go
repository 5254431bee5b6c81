package host

import (
	"maps"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// socketTable is the sockets of an activation: those that clients have opened, and those that
// the object has dialled. It is guarded by activation.mu and costs nothing while it is empty.
type socketTable struct {
	list      []*Socket // in the order in which they were accepted
	byConn    map[actor.SocketID]*Socket
	bySession map[record.Session]*Socket // of those that have one
	at        map[uint64]int             // sockets at each gateway
	departing []departure                // ended lately, in the order of their batches

	loaded    bool         // list is what the Store knew, and what has changed since
	attaching []attachment // wait for that

	dialled []*ClientSocket // to other objects, open
}

// departure is a connection that a batch ends.
type departure struct {
	id    actor.SocketID
	batch uint64
}

func (t *socketTable) len() int { return len(t.list) }

// draining reports whether a superseded connection may still deliver messages.
func (t *socketTable) draining() bool { return len(t.byConn) > len(t.list) }

func (t *socketTable) add(s *Socket) {
	t.list = append(t.list, s)
	t.link(s)
}

// index makes s the receiver of its connection's messages.
func (t *socketTable) index(s *Socket) {
	if t.byConn == nil {
		t.byConn, t.at = make(map[actor.SocketID]*Socket), make(map[uint64]int)
	}
	t.byConn[s.conn] = s
}

// link indexes an open socket by connection, gateway and session.
func (t *socketTable) link(s *Socket) {
	t.index(s)
	t.at[s.conn.Gateway()]++
	if s.session == (record.Session{}) {
		return
	}
	if t.bySession == nil {
		t.bySession = make(map[record.Session]*Socket)
	}
	t.bySession[s.session] = s
}

// unlink is the opposite of link.
func (t *socketTable) unlink(s *Socket) {
	delete(t.byConn, s.conn)
	if t.at[s.conn.Gateway()]--; t.at[s.conn.Gateway()] == 0 {
		delete(t.at, s.conn.Gateway())
	}
	if t.bySession[s.session] == s {
		delete(t.bySession, s.session)
	}
}

func (t *socketTable) remove(s *Socket) {
	i := slices.Index(t.list, s)
	if i < 0 {
		return
	}
	t.list = slices.Delete(t.list, i, i+1)
	t.unlink(s)
}

// depart notes that a batch ends a connection, and forgets those whose batch is committed.
func (t *socketTable) depart(id actor.SocketID, batch, committed uint64) {
	done := 0
	for done < len(t.departing) && t.departing[done].batch <= committed {
		done++
	}
	t.departing = append(t.departing[done:], departure{id, batch})
}

// unrecorded is the batch of a departure that no batch records yet.
const unrecorded = math.MaxUint64

// recordDeparture assigns a batch to the latest departure of a connection.
func (t *socketTable) recordDeparture(id actor.SocketID, batch uint64) {
	for i, d := range slices.Backward(t.departing) {
		if d.id == id {
			t.departing[i].batch = batch
			return
		}
	}
}

// isDeparting reports whether a connection is ended by a batch that is not committed
// yet: if that is lost the object still has it.
func (t *socketTable) isDeparting(id actor.SocketID, committed uint64) bool {
	return slices.ContainsFunc(t.departing, func(d departure) bool { return d.id == id && d.batch > committed })
}

// gateways returns the start numbers of those that hold sockets of the object.
func (t *socketTable) gateways() []uint64 {
	if len(t.at) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(t.at))
}

// of returns the sockets at a gateway.
func (t *socketTable) of(gateway uint64) (all []*Socket) {
	if t.at[gateway] == 0 {
		return nil
	}
	for _, s := range t.list {
		if s.conn.Gateway() == gateway {
			all = append(all, s)
		}
	}
	return all
}

// lostWith returns the sockets that are lost with a gateway.
func (t *socketTable) lostWith(gateway overGateway) (lost []actor.SocketID) {
	for _, s := range t.of(gateway.start) {
		if gateway.late || s.session == (record.Session{}) {
			lost = append(lost, s.conn)
		}
	}
	return lost
}

// hold notes what session a socket has, by which connection its client is reached, and which
// message of that has taken effect last. It returns what the batch has to say of it.
func (t *socketTable) hold(s *Socket, session record.Session, conn actor.SocketID, number uint64) record.SocketChange {
	t.unlink(s)
	s.session = session
	s.conn = conn
	s.number, s.recorded = number, min(s.recorded, number)
	t.link(s)
	return record.SocketChange{Op: record.SocketSession, Socket: s.id, Session: session, Conn: conn, Number: s.recorded}
}

// gone returns those of some connections that the object does not have, but for those whose
// close is among the frames that follow, or may still be lost.
func (t *socketTable) gone(conns []actor.SocketID, follow []record.Frame, committed uint64) (gone []actor.SocketID) {
	for _, id := range conns {
		closes := func(f record.Frame) bool { return f.Kind == record.FrameClose && f.Socket == id }
		if t.byConn[id] == nil && !slices.ContainsFunc(follow, closes) && !t.isDeparting(id, committed) {
			gone = append(gone, id)
		}
	}
	return gone
}

// withoutEnded leaves out the openings of sockets whose gateway has ended
// them. It has no use for them and would end them again, for which it has to
// attach: both would be at it for ever.
func (t *socketTable) withoutEnded(missed []record.Frame, committed uint64) []record.Frame {
	var opened []actor.SocketID
	for _, f := range missed {
		if f.Kind == record.FrameOpen {
			opened = append(opened, f.Socket)
		}
	}
	ended := t.gone(opened, missed, committed)
	return slices.DeleteFunc(missed, func(f record.Frame) bool { return f.Kind == record.FrameOpen && slices.Contains(ended, f.Socket) })
}

// attach keeps the request of a gateway for later, or reports that it can be answered now.
func (t *socketTable) attach(a attachment) (now bool) {
	if !t.loaded {
		t.attaching = append(t.attaching, a)
	}
	return t.loaded
}

// load notes that the sockets of the Store are there, and returns the requests that waited.
func (t *socketTable) load() []attachment {
	waiting := t.attaching
	t.loaded, t.attaching = true, nil
	return waiting
}

// hangUp forgets a socket to another object.
func (t *socketTable) hangUp(c *ClientSocket) {
	t.dialled = slices.DeleteFunc(t.dialled, func(other *ClientSocket) bool { return other == c })
}

// takeDialled returns the sockets to other objects, and forgets them.
func (t *socketTable) takeDialled() []*ClientSocket {
	all := t.dialled
	t.dialled = nil
	return all
}
