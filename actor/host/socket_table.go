package host

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// socketTable holds the accepted and dialled sockets of an activation. It allocates nothing while
// empty, and is guarded by activation.mu.
type socketTable struct {
	added      uint64    // how many sockets the list has ever had
	list       []*Socket // in the order in which they were accepted
	byConn     map[actor.SocketID]*Socket
	bySession  map[record.Session]*Socket
	perGateway []gatewaySockets // in ascending order of start number; no count is 0
	closing    []closingConn    // closes that may not have committed yet

	loaded    bool            // the stored sockets have been loaded
	attaching []attachRequest // requests that wait until the sockets are loaded

	dialled  []*ClientSocket // open sockets to other objects
	channels *channelTable   // nil until it is needed
}

// gatewaySockets is the number of sockets at one gateway.
type gatewaySockets struct {
	start uint64
	count int
}

// closingConn is a closed connection and the batch that records the close.
type closingConn struct {
	id    actor.SocketID
	batch uint64
}

func (t *socketTable) len() int { return len(t.list) }

// visible returns the number of sockets that the class sees.
func (t *socketTable) visible() int {
	if t.channels == nil {
		return len(t.list)
	}
	return len(t.list) - t.channels.count
}

// draining reports whether a superseded connection may still deliver messages.
func (t *socketTable) draining() bool { return len(t.byConn) > len(t.list) }

func (t *socketTable) add(s *Socket) {
	t.added++
	s.order = t.added
	t.list = append(t.list, s)
	if s.isUpstream() {
		t.useChannels().add(s)
	}
	t.link(s)
}

// index routes the messages that arrive on s.conn to s.
func (t *socketTable) index(s *Socket) {
	if t.byConn == nil {
		t.byConn = make(map[actor.SocketID]*Socket)
	}
	t.byConn[s.conn] = s
}

func (t *socketTable) link(s *Socket) {
	t.index(s)
	t.count(s.conn.Gateway(), 1)
	if s.session == (record.Session{}) {
		return
	}
	if t.bySession == nil {
		t.bySession = make(map[record.Session]*Socket)
	}
	t.bySession[s.session] = s
}

func (t *socketTable) unlink(s *Socket) {
	delete(t.byConn, s.conn)
	t.count(s.conn.Gateway(), -1)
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
	if s.isUpstream() {
		t.channels.remove(s)
	}
	t.unlink(s)
}

// markClosing records which batch closes a connection, and forgets earlier closes that have committed.
func (t *socketTable) markClosing(id actor.SocketID, batch, committed uint64) {
	done := 0
	for done < len(t.closing) && t.closing[done].batch <= committed {
		done++
	}
	t.closing = append(t.closing[done:], closingConn{id, batch})
}

// unrecorded is the placeholder batch number of a socket close that no batch contains yet.
const unrecorded = math.MaxUint64

// setClosingBatch assigns a batch to the latest close of a connection.
func (t *socketTable) setClosingBatch(id actor.SocketID, batch uint64) {
	for i, d := range slices.Backward(t.closing) {
		if d.id == id {
			t.closing[i].batch = batch
			return
		}
	}
}

// isClosing reports whether a connection has an uncommitted close, which may still be lost.
func (t *socketTable) isClosing(id actor.SocketID, committed uint64) bool {
	return slices.ContainsFunc(t.closing, func(d closingConn) bool { return d.id == id && d.batch > committed })
}

// findGateway returns the position that a gateway has in perGateway, or would have.
func (t *socketTable) findGateway(gateway uint64) (i int, found bool) {
	return slices.BinarySearchFunc(t.perGateway, gateway, func(g gatewaySockets, start uint64) int { return cmp.Compare(g.start, start) })
}

// count changes the number of sockets at a gateway by n.
func (t *socketTable) count(gateway uint64, n int) {
	i, found := t.findGateway(gateway)
	if !found {
		t.perGateway = slices.Insert(t.perGateway, i, gatewaySockets{start: gateway})
	}
	if t.perGateway[i].count += n; t.perGateway[i].count == 0 {
		t.perGateway = slices.Delete(t.perGateway, i, i+1)
	}
}

// gateways iterates over the gateways that hold a socket, in ascending order. The loop body must not
// change the table.
func (t *socketTable) gateways() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, g := range t.perGateway {
			if !yield(g.start) {
				return
			}
		}
	}
}

func (t *socketTable) atGateway(gateway uint64) (all []*Socket) {
	if _, found := t.findGateway(gateway); !found {
		return nil
	}
	for _, s := range t.list {
		if s.conn.Gateway() == gateway {
			all = append(all, s)
		}
	}
	return all
}

// rebind sets a socket's session, connection and sequence number, and returns the change to store.
func (t *socketTable) rebind(s *Socket, session record.Session, conn actor.SocketID, number uint64) record.SocketChange {
	t.unlink(s)
	s.session = session
	s.conn = conn
	s.number, s.recorded = number, min(s.recorded, number)
	t.link(s)
	return record.SocketChange{Op: record.SocketSession, Socket: s.id, Session: session, Conn: conn, Number: s.recorded}
}

// gone returns the connections unknown to the object. It omits a connection if its close has not
// committed, or if the close frame is about to be replayed.
func (t *socketTable) gone(conns []actor.SocketID, follow []record.Frame, committed uint64) (gone []actor.SocketID) {
	for _, id := range conns {
		closes := func(f record.Frame) bool { return f.Kind == record.FrameClose && f.Socket == id }
		if t.byConn[id] == nil && !slices.ContainsFunc(follow, closes) && !t.isClosing(id, committed) {
			gone = append(gone, id)
		}
	}
	return gone
}

// withoutEnded removes the FrameOpen of sockets that the gateway has already closed. Replaying such
// a frame would make the gateway close the socket and attach again, in an endless loop.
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

// attach returns true if the sockets are loaded. Otherwise it queues the request.
func (t *socketTable) attach(a attachRequest) (now bool) {
	if !t.loaded {
		t.attaching = append(t.attaching, a)
	}
	return t.loaded
}

func (t *socketTable) load() []attachRequest {
	waiting := t.attaching
	t.loaded, t.attaching = true, nil
	return waiting
}

func (t *socketTable) removeDialled(c *ClientSocket) {
	t.dialled = slices.DeleteFunc(t.dialled, func(other *ClientSocket) bool { return other == c })
}

func (t *socketTable) takeDialled() []*ClientSocket {
	all := t.dialled
	t.dialled = nil
	return all
}

func (t *socketTable) anyTransient() bool {
	return slices.ContainsFunc(t.list, func(s *Socket) bool { return s.transient })
}

// hasStored reports whether any socket outlives the activation.
func (t *socketTable) hasStored() bool {
	return slices.ContainsFunc(t.list, func(s *Socket) bool { return !s.transient })
}
