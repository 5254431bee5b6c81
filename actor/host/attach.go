package host

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// attachRequest asks to reconnect a gateway's sockets to an object. See Sockets.Attach.
type attachRequest struct {
	act     *activation
	gateway uint64
	sockets []actor.SocketID
	last    uint64
}

// submit responds as soon as the object's sockets are loaded. It reports false if the activation
// has ended.
func (a attachRequest) submit() bool {
	a.act.mu.Lock()
	defer a.act.flushAndUnlock()
	if a.act.lifecycle.ended {
		return false
	}
	if a.act.sockets.attach(a) {
		a.respondLocked()
	}
	return true
}

// respondLocked queues the response at the output gate. All earlier frames are sent before it, so
// the set of frames that the gateway missed is exact.
func (a attachRequest) respondLocked() {
	act := a.act
	act.emitLocked(gatedOutput{ev: act.systemEvent(), send: func(err error) {
		if err != nil {
			return
		}
		act.mu.Lock()
		act.writes.Frames.Acknowledge(a.gateway, a.last)
		missed := act.sockets.withoutEnded(act.writes.Frames.After(a.gateway, a.last), act.writes.Committed())
		gone := act.sockets.gone(a.sockets, missed, act.writes.Committed())
		act.mu.Unlock()
		deliver := func(f record.Frame) { act.host.gateways.Deliver(a.gateway, act.target.ID, f) }
		deliver(record.Frame{Kind: record.FrameAttached, Except: gone})
		for _, f := range missed {
			deliver(f)
		}
	}})
}
