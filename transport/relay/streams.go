package relay

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// streams is what an intake knows of the sockets that gateways have at objects of this node,
// and which of their messages count. It is guarded by intake.mu.
//
// After a message or the end of a socket that was not taken or was lost with its
// activation, nothing later of its stream takes effect until the gateway attaches the
// object again and sends both. What comes before that is dropped; what is under way
// is known by the epoch of the stream in which it came.
type streams struct {
	of     map[wire.StreamID]*stream // that have a socket, under this ownership of their object
	newest uint64                    // of all numbers of epochs
}

// stream is what is known of the sockets that a gateway has at an object. It is
// there from the first FrameOpen or attachment to the end of the last socket, or of the
// ownership.
type stream struct {
	epoch   epoch
	sockets map[actor.SocketID]hearing
}

// hearing reports whether the messages of an open socket count.
type hearing struct {
	deaf    bool   // the runtime is closing it
	younger uint64 // it was opened in the interrupted epoch of that number
}

// epoch is the time of a stream between two interruptions or attachments. No two have
// the same number.
//
// A stream that begins without an attachment is interrupted, too: the gateway may have
// sent something under an ownership before this one, and does not know yet that what
// came before it is lost.
type epoch struct {
	number      uint64
	interrupted bool // nothing is taken until the stream is attached, but from younger sockets
	told        bool // the gateway knows that it has to attach
}

func newStreams() streams { return streams{of: make(map[wire.StreamID]*stream)} }

// epoch returns the present epoch of a stream. One that is not known has ended,
// here or for good: what still comes of it is to come again.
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

// begun returns a stream that has a socket now.
func (all *streams) begun(id wire.StreamID) *stream {
	s := all.of[id]
	if s == nil {
		all.newest++
		s = &stream{epoch: epoch{number: all.newest, interrupted: true}, sockets: make(map[actor.SocketID]hearing)}
		all.of[id] = s
	}
	return s
}

// passed notes what a frame on its way to the gateway says of sockets.
func (all *streams) passed(id wire.StreamID, f record.Frame) {
	switch f.Kind {
	case record.FrameOpen:
		all.opened(id, f.Socket)
	case record.FrameGone:
		all.ended(id, f.Socket)
	case record.FrameAttached:
		all.ended(id, f.Except...)
	case record.FrameClose:
		if f.Number > 0 { // else the gateway still tells the object
			all.ended(id, f.Socket)
		}
	case record.FrameMessage, record.FrameAutoReply, record.FrameAck:
	}
}

// opened notes that a socket was opened. If its stream is interrupted, nothing of
// the socket was lost: it need not wait for an attachment, and its gateway, which
// may have had no other socket since, has no reason to attach.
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

// disowned forgets the streams of objects that have another owner now, and returns them.
func (all *streams) disowned(gateway uint64, of func(actor.ID) bool) (ended []wire.StreamID) {
	for id := range all.of {
		if id.Gateway == gateway && of(id.Object) {
			ended = append(ended, id)
			delete(all.of, id)
		}
	}
	return ended
}

// attached begins an epoch in which everything counts: the gateway sends again
// whatever it sent of those sockets before.
func (all *streams) attached(id wire.StreamID, sockets []actor.SocketID) {
	s := all.begun(id)
	all.newest++
	s.epoch = epoch{number: all.newest}
	for _, socket := range sockets {
		s.sockets[socket] = hearing{}
	}
}

// interrupt has a stream attached again, unless that has happened since a came.
func (all *streams) interrupt(a arrival) bool {
	s := all.of[a.id]
	if s == nil || s.epoch != a.epoch {
		return false
	}
	all.newest++
	s.epoch = epoch{number: all.newest, interrupted: true, told: true}
	return true
}

// deafen has nothing more of an open socket take effect: not even what waits in the
// object's mailbox when the client's side has ended.
func (all *streams) deafen(id wire.StreamID, socket actor.SocketID) {
	if now, open := all.hearing(id, socket); open {
		now.deaf = true
		all.of[id].sockets[socket] = now
	}
}

// awaited reports whether what has come is to come again, behind what was lost.
func (all *streams) awaited(a arrival) bool {
	if !a.epoch.interrupted {
		return false
	}
	now, _ := all.hearing(a.id, a.socket)
	return a.epoch.number == 0 || now.younger != a.epoch.number
}

// current reports whether the stream has been neither interrupted nor attached since a came.
func (all *streams) current(a arrival) bool { return all.epoch(a.id) == a.epoch }

// stale reports whether a message must not take effect any more.
func (all *streams) stale(a arrival) bool {
	now, _ := all.hearing(a.id, a.socket)
	return now.deaf || !all.current(a)
}
