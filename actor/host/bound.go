package host

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// storeLocked adds a change of the socket to the current batch, unless the socket is transient.
func (s *Socket) storeLocked(change record.SocketChange) {
	s.recorded = max(s.recorded, change.Number)
	if !s.transient {
		s.act.writes.ChangeSocket(change)
	}
}

func (t *socketTable) anyTransient() bool {
	return slices.ContainsFunc(t.list, func(s *Socket) bool { return s.transient })
}

// closeTransientLocked queues a close for each transient socket behind the remaining outputs. If no
// output can be sent any more, the returned function sends the closes. That needs no ownership
// proof, because no other activation knows these sockets.
func (act *activation) closeTransientLocked(cause error) (cut func()) {
	frame := record.Frame{Kind: record.FrameClose, Code: closeLost}
	if errors.Is(cause, errReloaded) {
		frame.Code, frame.Reason = closeRestart, "the object is restarting with new code"
	}
	var conns []actor.SocketID
	for _, s := range act.sockets.list {
		if s.transient {
			conns = append(conns, s.conn)
		}
	}
	all := func() {
		for _, conn := range conns {
			closes := frame
			closes.Socket = conn
			act.host.gateways.Deliver(conn.Gateway(), act.target.ID, closes)
		}
	}
	last := act.writes.Current() - 1
	if len(conns) == 0 || act.outputs.lost.covers(last) {
		return all
	}
	act.outputs.queue.push(gatedOutput{dep: last, ev: act.systemEvent(), send: func(error) { all() }})
	return func() {}
}
