package host

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/gateways"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// When a client resumes its session, its old connection may still have unhandled messages in the
// mailbox or at the old gateway. That connection is superseded: it receives no more frames, but
// delivers messages until its gateway reports it closed. The lane of the next connection is paused
// until then, which keeps the session's messages in order.
//
// A superseded connection needs a durable sequence number, like a socket, and is represented by a
// Socket that the class never sees. Its ID is the connection that replaced it.

const (
	// supersededProtocol marks the stored record. Classes cannot select this subprotocol.
	supersededProtocol = reservedProtocolPrefix + "superseded"
	// maxSuperseded limits the superseded connections of one socket.
	maxSuperseded = 64
	// supersedeRetry is the interval at which the old gateway is asked to close the connection.
	supersedeRetry = 250 * time.Millisecond
	// supersedeGrace is how long the next connection waits for an unreachable old gateway, which
	// may be reconnecting after a failover.
	supersedeGrace = 2 * time.Second
)

// supersedeLocked moves the socket to the connection next and starts draining the old one.
func (s *Socket) supersedeLocked(next actor.SocketID) {
	act := s.act
	old := &Socket{
		act: act, id: next, conn: s.conn, number: s.number, recorded: s.recorded,
		resumedAs: s, transient: !act.host.committer.storesSuperseded(),
	}
	for ev := range act.gate.open.all() {
		if ev.source.socket == s { // a running message is numbered within the old connection
			ev.source.socket = old
		}
	}
	act.writes.ChangeSocket(act.sockets.rebind(s, s.session, next, 0))
	old.storeLocked(record.SocketChange{Op: record.SocketOpen, Socket: old.id, Protocol: supersededProtocol})
	old.storeLocked(record.SocketChange{Op: record.SocketSession, Socket: old.id, Conn: old.conn, Number: old.recorded})
	old.startDrainLocked()
}

// loadSupersededLocked restores superseded connections. The open sockets are already loaded.
func (act *activation) loadSupersededLocked(records []store.Socket) {
	for _, r := range slices.Backward(records) { // each refers to a newer one, or to the socket
		if r.Protocol != supersededProtocol {
			continue
		}
		old := &Socket{act: act, id: r.Socket, conn: r.Conn, number: r.Number, resumedAs: &Socket{closed: true}}
		if next := act.sockets.byConn[old.id]; next != nil {
			old.resumedAs = next.visible()
		}
		old.startDrainLocked()
	}
}

// visible returns the socket as the class knows it.
func (s *Socket) visible() *Socket {
	if s.resumedAs != nil {
		return s.resumedAs
	}
	return s
}

func (s *Socket) startDrainLocked() {
	s.resumedAs.superseded++
	s.act.sockets.index(s)
	s.act.gate.mailbox.pause(s.id)
	s.requestCloseLocked(0)
}

// finishDrainLocked forgets a superseded connection and admits the messages of the next one.
func (s *Socket) finishDrainLocked() {
	s.resumedAs.superseded--
	delete(s.act.sockets.byConn, s.conn)
	s.act.gate.mailbox.unpause(s.id)
	s.removeLocked()
}

// requestCloseLocked asks the gateway to close a superseded connection, once the resume is durable.
// The request is not retained, so it is repeated. unreachable is how long the gateway has been
// disconnected.
func (s *Socket) requestCloseLocked(unreachable time.Duration) {
	act := s.act
	if s.closed || act.lifecycle.ended {
		return
	}
	act.emitLocked(gatedOutput{ev: act.systemEvent(), send: func(err error) {
		if err == nil {
			s.requestClose(unreachable)
		}
	}})
}

func (s *Socket) requestClose(unreachable time.Duration) {
	act, host := s.act, s.act.host
	gateway := host.gateways.Get(s.conn.Gateway())
	_, buffers := gateway.(record.Attacher) // other gateways put every message straight into the mailbox
	if gateway != nil {
		gateway.Deliver(act.target.ID, record.SupersedeFrame(s.conn))
		unreachable = 0
	}
	switch {
	case buffers, gateway == nil && unreachable < supersedeGrace && !host.gateways.IsDead(s.conn.Gateway()):
		time.AfterFunc(supersedeRetry, func() {
			act.mu.Lock()
			defer act.flushAndUnlock()
			s.requestCloseLocked(unreachable + supersedeRetry)
		})
	case gateway == nil && host.work.isClosing(): // the gateway may be alive: leave it to the next owner
		_ = host.work.trySpawn(func() { act.end(actor.ErrClosing, nil) }) // if this fails, the host ends the activation
	default:
		host.SocketClosed(act.target.ID, s.conn, gateways.LostClose(), nil)
	}
}
