package host

import (
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Sockets that are bound to their activation are not stored: the next one does not know them, and tells
// so to gateways that ask.

// storeLocked makes the current batch change what is stored of the socket.
func (s *Socket) storeLocked(change record.SocketChange) {
	s.recorded = max(s.recorded, change.Number)
	if !s.bound {
		s.act.writes.ChangeSocket(change)
	}
}

func (t *socketTable) anyBound() bool {
	return slices.ContainsFunc(t.list, func(s *Socket) bool { return s.bound })
}

// cutBoundLocked closes the sockets that are bound to the activation, behind all frames that still
// leave. If none does, cut closes them: nobody has these sockets any more, whoever owns the object.
func (act *activation) cutBoundLocked(cause error) (cut func()) {
	frame := record.Frame{Kind: record.FrameClose, Code: closeLost}
	if errors.Is(cause, errRenewed) {
		frame.Code, frame.Reason = closeRestart, "the object starts again with new code"
	}
	var conns []actor.SocketID
	for _, s := range act.sockets.list {
		if s.bound {
			conns = append(conns, s.conn)
		}
	}
	all := func() {
		for _, conn := range conns {
			closes := frame
			closes.Socket = conn
			act.host.gateways.deliver(conn.Gateway(), act.target.ID, closes)
		}
	}
	last := act.writes.Current() - 1
	if len(conns) == 0 || act.outputs.lost.covers(last) {
		return all
	}
	act.outputs.queue.push(output{dep: last, ev: act.systemEvent(), send: func(error) { all() }})
	return func() {}
}
