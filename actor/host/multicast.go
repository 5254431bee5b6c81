package host

import (
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// multicastLocked sends a message to opt.Only. Each gateway gets either one broadcast with
// exceptions or one frame per recipient, whichever is smaller.
func (act *activation) multicastLocked(ev *event, message *record.Frame, opt actor.BroadcastOptions) error {
	chosen := make(map[actor.Socket]struct{}, len(opt.Only))
	for _, s := range opt.Only {
		if s, ok := s.(*Socket); ok && !s.closed && (opt.Tag == "" || slices.Contains(s.tags, opt.Tag)) {
			chosen[s] = struct{}{}
		}
	}
	for _, s := range opt.Except {
		delete(chosen, s)
	}
	type audience struct{ in, out []actor.SocketID }
	at := make(map[uint64]*audience)
	for _, s := range act.sockets.list {
		gateway := s.conn.Gateway()
		if at[gateway] == nil {
			at[gateway] = new(audience)
		}
		if _, in := chosen[s]; in {
			at[gateway].in = append(at[gateway].in, s.conn)
		} else {
			at[gateway].out = append(at[gateway].out, s.conn)
		}
	}
	var frames []record.Frame
	growth := 0
	add := func(frame record.Frame) {
		frames = append(frames, frame)
		growth += writebuffer.FrameGrowth(&frame, 1)
		if len(frames) > 1 {
			growth -= len(frame.Data) // a batch stores the payload once
		}
	}
	var gateways []uint64
	for _, gateway := range act.sockets.gateways() {
		a, frame := at[gateway], *message
		frame.Tag = ""
		if single := len(frame.Data) + record.FrameBytes(&frame); len(a.in) > 1 && len(a.out)*len(actor.SocketID{}) <= (len(a.in)-1)*single {
			frame.Except = a.out
			add(frame)
			gateways = append(gateways, gateway)
			continue
		}
		for _, conn := range a.in {
			frame.Socket = conn
			add(frame)
			gateways = append(gateways, gateway)
		}
	}
	if act.retainsFramesLocked() && !act.hasRoomLocked(growth) {
		return actor.ErrBatchTooLarge
	}
	for i, gateway := range gateways {
		act.sendFrameLocked(ev, gateway, frames[i])
	}
	act.host.events.Broadcast(act.class.name)
	return nil
}
