package actor

import (
	"math"

	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// frameLocked adds a frame to the object's stream to one gateway. When it leaves
// it goes to the gateway with that number then; see gateways for one that is missing.
func (act *activation) frameLocked(ev *event, gateway uint64, frame record.Frame) {
	ack := frame.Kind == record.FrameAck
	if !ack && act.writes.Unsealed() && act.host.gateways.keeps(gateway, len(act.sockets.bySession) > 0) {
		act.writes.Frames.Keep(gateway, &frame)
	}
	size := int64(len(frame.Data))
	act.host.ledger.Add(membudget.Objects, size)
	act.emitLocked(output{ev: ev, acts: !ack, send: func(err error) {
		act.host.ledger.Add(membudget.Objects, -size)
		switch {
		case err == nil:
			act.host.events.Frames(frame.Kind)
			if !ack && frame.Number > 0 {
				act.mu.Lock()
				act.writes.Frames.Released(frame.Number)
				act.mu.Unlock()
			}
			act.host.gateways.deliver(gateway, act.target.ID, frame)
		case ack:
			ev.tell(err)
		}
	}})
}

// removeLocked notes that the socket is no longer open.
func (s *Socket) removeLocked() {
	act := s.act
	s.closed = true
	act.sockets.remove(s)
	act.sockets.depart(s.conn, act.writes.Current(), act.writes.Committed())
	s.leftLocked(s.conn)
	if !s.bound {
		act.writes.CloseSocket(s.id)
	}
}

// leftLocked notes that the socket is not at a connection any more. What is kept for a gateway
// that is over, and has no other socket of the object, will not be asked for.
func (s *Socket) leftLocked(conn record.SocketID) {
	if gateway := conn.Gateway(); s.act.sockets.at[gateway] == 0 && s.act.host.gateways.isOver(gateway) {
		s.act.writes.Frames.Acknowledge(gateway, math.MaxUint64)
	}
}

// acknowledgeLocked lets the gateway forget a message: with the event's first
// batch, or at its end if it wrote nothing.
func (ev *event) acknowledgeLocked() {
	if ev.kind != events.Message || ev.source.acked {
		return
	}
	ev.source.acked = true
	conn := ev.source.conn
	ev.act.frameLocked(ev, conn.Gateway(), record.Frame{Kind: record.FrameAck, Socket: conn, Number: ev.source.number})
}

// concludeLocked makes known that a socket's event is over, when its writes are
// durable. If they are lost, its gateway is told.
func (ev *event) concludeLocked() {
	act := ev.act
	switch {
	case act.life.ended:
	case ev.kind == events.Message:
		ev.acknowledgeLocked()
	case ev.kind == events.Close && !ev.source.acked:
		id := ev.source.closes()
		act.emitLocked(output{ev: ev, send: func(err error) {
			if err != nil {
				ev.tell(err)
				return
			}
			act.host.gateways.deliver(id.Gateway(), act.target.ID, record.Frame{Kind: record.FrameGone, Socket: id})
		}})
	}
}
