package relay

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// epochTable keeps messages in order after a loss. It is guarded by receiver.mu.
//
// When a message or close is lost, its stream is interrupted: nothing later takes effect until the
// gateway reattaches and resends. Each message carries the epoch in which it arrived, so queued
// messages from an earlier epoch are recognized as stale.
type streams struct {
	of     map[wire.StreamID]*stream // streams with a socket, under the current ownership
	newest uint64                    // highest epoch number assigned
}

// inboundStream is the owner's side of a stream. It lasts from the first FrameOpen or attach until
// the last socket closes or the ownership ends.
type stream struct {
	epoch   epoch
	sockets map[actor.SocketID]hearing
}

type hearing struct {
	deaf    bool   // the runtime is closing it; its messages are stale
	younger uint64 // the interrupted epoch in which it was opened, if any
}

// epoch is a period between interruptions or attaches. Its number is unique.
//
// A stream that starts without an attach is interrupted, because the gateway may not know yet that
// a previous owner lost its messages.
type epoch struct {
	number      uint64
	interrupted bool // only sockets opened in this epoch may deliver messages
	told        bool // the gateway was told to reattach
}

func newStreams() streams { return streams{of: make(map[wire.StreamID]*stream)} }

// epoch returns a stream's current epoch. An unknown stream is interrupted.
func (all *streams) epoch(id wire.StreamID) epoch {
	if s := all.of[id]; s != nil {
		return s.epoch
	}
	return epoch{interrupted: true}
}

func (all *streams) hearing(id wire.StreamID, socket actor.SocketID) (now hearing, open bool) {
	if s := all.of[id]; s != nil {
		now, open = s.sockets[socket]
	}
	return now, open
}

func (all *streams) begun(id wire.StreamID) *stream {
	s := all.of[id]
	if s == nil {
		all.newest++
		s = &stream{epoch: epoch{number: all.newest, interrupted: true}, sockets: make(map[actor.SocketID]hearing)}
		all.of[id] = s
	}
	return s
}

// observe updates the set of sockets from an outgoing frame.
func (all *streams) passed(id wire.StreamID, f record.Frame) {
	switch f.Kind {
	case record.FrameOpen:
		all.opened(id, f.Socket)
	case record.FrameGone:
		all.ended(id, f.Socket)
	case record.FrameAttached:
		all.ended(id, f.Except...)
	case record.FrameClose:
		if f.Number > 0 { // otherwise the gateway will still report the close
			all.ended(id, f.Socket)
		}
	case record.FrameMessage, record.FrameAutoReply, record.FrameAck:
	}
}

// opened adds a socket. A new socket has lost nothing, so it need not wait for an attach. Its
// gateway may have no reason to send one.
func (all *streams) opened(id wire.StreamID, socket actor.SocketID) {
	s, now := all.begun(id), hearing{}
	if s.epoch.interrupted {
		now.younger = s.epoch.number
	}
	s.sockets[socket] = now
}

func (all *streams) ended(id wire.StreamID, sockets ...actor.SocketID) {
	s := all.of[id]
	if s == nil {
		return
	}
	for _, socket := range sockets {
		delete(s.sockets, socket)
	}
	if len(s.sockets) == 0 {
		delete(all.of, id)
	}
}

// disowned removes and returns the streams of objects that this node no longer owns.
func (all *streams) disowned(gateway uint64, of func(actor.ID) bool) (ended []wire.StreamID) {
	for id := range all.of {
		if id.Gateway == gateway && of(id.Object) {
			ended = append(ended, id)
			delete(all.of, id)
		}
	}
	return ended
}

// attached starts an uninterrupted epoch, in which the gateway resends its messages.
func (all *streams) attached(id wire.StreamID, sockets []actor.SocketID) {
	s := all.begun(id)
	all.newest++
	s.epoch = epoch{number: all.newest}
	for _, socket := range sockets {
		s.sockets[socket] = hearing{}
	}
}

// interrupt starts an interrupted epoch. It reports false if the epoch has changed since a arrived.
func (all *streams) interrupt(a arrival) bool {
	s := all.of[a.id]
	if s == nil || s.epoch != a.epoch {
		return false
	}
	all.newest++
	s.epoch = epoch{number: all.newest, interrupted: true, told: true}
	return true
}

// mute makes all of a socket's messages stale, including those in the mailbox.
func (all *streams) deafen(id wire.StreamID, socket actor.SocketID) {
	if now, open := all.hearing(id, socket); open {
		now.deaf = true
		all.of[id].sockets[socket] = now
	}
}

// needsResend reports whether a must be dropped because an earlier message may be missing.
func (all *streams) awaited(a arrival) bool {
	if !a.epoch.interrupted {
		return false
	}
	now, _ := all.hearing(a.id, a.socket)
	return a.epoch.number == 0 || now.younger != a.epoch.number
}

// current reports whether a arrived in the current epoch.
func (all *streams) current(a arrival) bool { return all.epoch(a.id) == a.epoch }

// stale reports whether a must not take effect.
func (all *streams) stale(a arrival) bool {
	now, _ := all.hearing(a.id, a.socket)
	return now.deaf || !all.current(a)
}
