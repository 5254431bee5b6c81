package host

import (
	"math"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// sendFrameLocked queues a frame for a gateway at the output gate, and retains it if required.
func (act *activation) sendFrameLocked(ev *event, gateway uint64, frame record.Frame) {
	if act.retainsFramesLocked() && act.host.gateways.NeedsRetention(gateway, len(act.sockets.bySession) > 0) {
		act.writes.RetainFrame(gateway, &frame)
	}
	size := int64(len(frame.Data))
	act.host.budget.Add(membudget.Objects, size)
	act.emitLocked(gatedOutput{ev: ev, sideEffect: true, send: func(err error) {
		act.host.budget.Add(membudget.Objects, -size)
		if err == nil {
			act.host.events.Frames(frame.Kind)
			if frame.Number > 0 {
				act.mu.Lock()
				act.writes.Frames.Released(frame.Number)
				act.mu.Unlock()
			}
			act.host.gateways.Deliver(gateway, act.target.ID, frame)
		}
	}})
}

// retainsFramesLocked reports whether a frame sent now goes into the batch, from which it can be
// sent again. That holds from the first effect of an invocation until its handler returns, because
// such an invocation is never repeated.
func (act *activation) retainsFramesLocked() bool {
	if act.writes.Unsealed() {
		return true
	}
	inv := act.gate.holder.running()
	return !inv.completed && (inv.applied || inv.trigger == events.Close)
}

// removeLocked closes the socket with the current batch.
func (s *Socket) removeLocked() {
	s.hideLocked()
	s.recordCloseLocked()
}

// hideLocked removes the socket from the object's view. It stays stored, and gateways are not told
// that it is gone, until recordCloseLocked.
func (s *Socket) hideLocked() {
	s.closed = true
	s.act.sockets.remove(s)
	s.act.sockets.markClosing(s.conn, unrecorded, s.act.writes.Committed())
}

// recordCloseLocked makes the current batch delete a hidden socket.
func (s *Socket) recordCloseLocked() {
	act := s.act
	act.sockets.setClosingBatch(s.conn, act.writes.Current())
	s.leftLocked(s.conn)
	if !s.transient {
		act.writes.CloseSocket(s.id)
	}
}

// leftLocked is called when the socket leaves a connection. It releases the retained frames of a
// dead gateway that has no other socket of the object.
func (s *Socket) leftLocked(conn actor.SocketID) {
	if gateway := conn.Gateway(); s.act.sockets.perGateway[gateway] == 0 && s.act.host.gateways.IsDead(gateway) {
		s.act.writes.Frames.Acknowledge(gateway, math.MaxUint64)
	}
}

// acknowledgeLocked lets the gateway forget the message of inv: with its first effect, or when
// its handler returns without one.
func (ev *event) acknowledgeLocked(inv *invocation) {
	if inv.trigger != events.Message || inv.source.acked {
		return
	}
	inv.source.acked = true
	act, conn, number := ev.act, inv.source.conn, inv.source.number
	act.emitLocked(gatedOutput{ev: ev, send: func(err error) {
		if err != nil {
			act.fail(inv, err)
			return
		}
		act.host.events.Frames(record.FrameAck)
		act.host.gateways.Deliver(conn.Gateway(), act.target.ID, record.Frame{Kind: record.FrameAck, Socket: conn, Number: number})
	}})
}

// concludeLocked queues the acknowledgement of a finished message or close. If the writes are lost,
// the gateway gets an error instead.
func (ev *event) concludeLocked() {
	act := ev.act
	switch {
	case act.lifecycle.ended:
	case ev.kind == events.Message:
		ev.acknowledgeLocked(ev.invocation)
	case ev.kind == events.Close && !ev.source.acked:
		id := ev.source.closes()
		act.emitLocked(gatedOutput{ev: ev, send: func(err error) {
			if err != nil {
				act.fail(ev.invocation, err)
				return
			}
			act.host.gateways.Deliver(id.Gateway(), act.target.ID, record.Frame{Kind: record.FrameGone, Socket: id})
		}})
	}
}
