package relay

import (
	"errors"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// errLinkBroke ends openings whose way to the owner is gone.
var errLinkBroke = errors.New("transport: the link to the object's owner broke")

// room is what this node knows of an object whose sockets one of its gateways
// holds: the sockets, and the way to the owner.
//
// A room has at most one way, and frames from any other are dropped: one that
// does not own the object any more has nothing to say. The way changes only
// when somebody has proven to be the owner, by FrameAttached; until then the room
// keeps the old one, or none if that is known to be over, and is parked: its
// sockets stay open, and what they say is kept.
type room struct {
	// Fixed after Relay.newRoom.
	relay *Relay
	id    wire.StreamID

	client clientSide // has a lock of its own, which is taken before mu

	mu       sync.Mutex // guards the following fields
	dead     bool       // not in the table any more
	seats    seats
	way      way             // nil: nobody is known to be the owner
	settled  time.Time       // when way was found
	restless time.Time       // since when each way was lost as soon as it was found
	asked    question        // to attach the room
	search   bool            // a search is under way
	watched  <-chan struct{} // what the room is registered under; guarded by ownerNews.mu
	out      outgoing        // to the owner
	progress progress        // of kept frames
}

// messageLocked takes a message to be sent, and keeps it until it is acknowledged.
func (r *room) messageLocked(socket actor.SocketID, number uint64, m actor.Message) {
	if s := r.seats[socket]; s != nil && !s.gone { // otherwise the gateway is about to close it
		s.add(pending{number, m})
		r.out.add(s)
	}
}

// closeLocked notes that the client's side of a socket has ended.
func (r *room) closeLocked(socket actor.SocketID, c wire.Closing) {
	s := r.seats[socket]
	if s == nil {
		s = &seat{id: socket}
		r.seats[socket] = s
	}
	if s.closing != nil {
		return
	}
	s.end(&c)
	r.answerLocked(s)
	if r.way == nil {
		r.searchLocked()
		return
	}
	r.out.add(s)
	r.relay.tasks.spawn(r.pump) // the caller may be in the middle of a frame
}

// pump sends what waits, unless another goroutine does, and looks again before each
// message whether it is still wanted.
func (r *room) pump() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.out.enter() {
		return
	}
	for r.way != nil {
		to := r.way
		next, ok := r.out.next(to, r)
		if !ok {
			break
		}
		r.mu.Unlock()
		next.send(to, r.id)
		r.mu.Lock()
	}
	r.out.leave()
}

// take hands a frame to the gateway if it comes from the owner.
func (r *room) take(from way, f record.Frame) {
	if ack := r.pass(from, f); ack {
		r.acknowledge()
	}
}

// pass is take but for the acknowledgement.
func (r *room) pass(from way, f record.Frame) (ack bool) {
	r.client.order.Lock()
	defer r.client.order.Unlock()
	v := r.admit(from, f)
	r.client.closeInOrder(v.ended, "the object does not know this socket")
	if v.wanted {
		r.client.gateway.Deliver(r.id.Object, f)
	}
	if v.opened != nil {
		v.opened.finish(nil)
	}
	return v.ack
}

// verdict is what becomes of a frame.
type verdict struct {
	wanted bool             // the gateway gets it
	ended  []actor.SocketID // have ended because of it
	opened *opening         // is over with it
	ack    bool             // the owner shall know at once
}

// admit says what becomes of a frame. The caller holds client.order.
func (r *room) admit(from way, f record.Frame) (v verdict) {
	r.relay.rooms.within(r, func() {
		if f.Kind == record.FrameAttached {
			if r.asked.to == from {
				v.ended = r.attachedLocked(from, f.Except)
			}
			return
		}
		s := r.seats[f.Socket]
		if f.Kind == record.FrameOpen && from != r.way && !r.beginLocked(from) {
			return
		}
		if from != r.way && !r.relay.cfg.fault.Has(fault.AnySender) || r.seenLocked(f, &v) {
			return
		}
		if f.Kind == record.FrameAck && s != nil {
			r.out.arrived(r.way, s.acknowledge(f.Number)) // here, so that the gateway's window gets it too, or neither does
			if r.progress.silent {
				r.retireLocked(s)
			}
		}
		switch {
		case f.Kind == record.FrameOpen:
			v.wanted, v.opened = r.openLocked(s, f)
		case f.Supersedes():
			v.wanted = r.supersedeLocked(s, f)
		case f.Kind == record.FrameClose && s != nil:
			v.wanted = r.endLocked(s, f)
		default:
			v.wanted = f.Socket == (actor.SocketID{}) || s != nil && !s.gone
		}
	})
	return v
}

// beginLocked takes FrameOpen, which only an owner sends, from another than the
// room's way. The first socket of a room makes it the way. Where others may have
// missed frames they are attached first, and the frame comes again then.
func (r *room) beginLocked(from way) bool {
	if r.way == nil && !r.seats.needOwner() {
		r.settleLocked(from)
		return true
	}
	r.searchLocked()
	return false
}

// seenLocked reports whether a kept frame has come before, from this way or one
// before it, and counts those that have not.
func (r *room) seenLocked(f record.Frame, v *verdict) bool {
	if f.Number == 0 || f.Kind == record.FrameAck {
		return false
	}
	if f.Number <= r.progress.frame {
		return !r.relay.cfg.fault.Has(fault.NoFilter)
	}
	s := r.seats[f.Socket]
	missed := s != nil && s.catchesUp(f.Number) // however many come at once, they do not say that a client is behind
	now, later := r.progress.advance(f.Number, retainedBytes(f), r.progress.sessions && !missed)
	if later {
		r.relay.acks.later(r)
	}
	v.ack = now
	return false
}

// acknowledge tells the owner up to which kept frame the gateway has all for good.
func (r *room) acknowledge() {
	var to way
	var frame uint64
	var ended []actor.SocketID
	var ask, later bool
	r.relay.rooms.within(r, func() {
		frame = r.settledLocked()
		if r.progress.tell(frame) && r.way != nil {
			to, r.progress.acked = r.way, frame
		}
		ended = r.tooFarLocked()
		if ask, later = r.progress.probe(); later {
			r.relay.acks.later(r)
		}
	})
	if to != nil {
		to.acknowledge(r.id, frame)
	}
	if ask {
		r.client.probe(r.got)
	}
	r.client.close(ended, reasonBehind)
}

// got returns the number of the last kept frame that the gateway got.
func (r *room) got() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.progress.frame
}

// openLocked is the acceptance of a socket by its object.
func (r *room) openLocked(s *seat, f record.Frame) (wanted bool, opened *opening) {
	if s == nil {
		// The request for the socket is gone, and the object must hear it.
		r.closeLocked(f.Socket, wire.Closing{Info: lostClient("the client left during the handshake")})
		return false, nil
	}
	opened, s.opening = s.opening, nil
	if s.session && opened != nil {
		s.confirmed, s.missed = r.progress.frame, f.Number
		r.progress.sessions = true
	}
	return opened != nil, opened
}

// endLocked ends a socket by the will of its object, which knows it then, or of
// the runtime, and then the object has to be told.
func (r *room) endLocked(s *seat, f record.Frame) (ok bool) {
	ok = !s.gone
	if f.Number > 0 {
		r.removeLocked(s.id)
		return ok
	}
	r.closeLocked(s.id, wire.Closing{Info: actor.CloseInfo{Code: f.Code, Reason: f.Reason}})
	return ok
}

// supersedeLocked handles a connection whose session was resumed elsewhere, and reports whether the
// gateway gets the frame. A client gateway that still reads from the connection reports the close
// itself, after the last message.
func (r *room) supersedeLocked(s *seat, f record.Frame) bool {
	connected := s != nil && !s.gone
	if connected && s.opening == nil && r.client.clients != nil {
		s.session = false
	} else {
		r.closeLocked(f.Socket, wire.Closing{Info: lostClient(f.Reason)})
	}
	r.relay.acks.later(r) // the connection no longer holds back acknowledgements
	return connected
}

// attachedLocked is the answer of an owner: it knows all sockets but those that are gone.
func (r *room) attachedLocked(from way, gone []actor.SocketID) (ended []actor.SocketID) {
	for _, id := range gone {
		s := r.seats[id]
		if s == nil || s.opening != nil {
			continue
		}
		if !s.gone {
			ended = append(ended, id)
		}
		r.removeLocked(id)
	}
	r.settleLocked(from)
	return ended
}

// settleLocked makes from the way, on which everything is sent again that was not
// acknowledged.
func (r *room) settleLocked(from way) {
	r.out.ended(r.way)
	r.way, r.settled = from, time.Now()
	r.progress.acked = 0 // whatever the one before was told
	r.relay.acks.later(r)
	r.asked.answered()
	if !r.relay.cfg.fault.Has(fault.NoResend) {
		for _, s := range r.seats {
			s.sent = 0
		}
	}
	r.out.again(r.seats)
	r.relay.tasks.spawn(func() {
		r.pump()
		r.relay.news.watch(r)
	})
}

// lostLocked notes that from does not lead to the owner any more, or has to attach the
// room again. Sockets that are being opened wait on, unless from is broken and FrameOpen
// with it: the request tells whether it reached the owner, and one that ended a moment
// before is reason enough to say that a room has to be attached.
func (r *room) lostLocked(from way) {
	if r.asked.to == from {
		r.asked.answered()
	}
	for _, s := range r.seats {
		if s.opening != nil && s.opening.by == from && from.broken() {
			s.opening.finish(errLinkBroke)
		}
	}
	if r.way == from {
		r.out.ended(from)
		r.way = nil
		r.searchLocked()
	}
}

// searchLocked makes sure that somebody looks for the room's owner.
func (r *room) searchLocked() {
	if !r.search {
		r.search = r.relay.tasks.spawn((&search{room: r, relay: r.relay}).run)
	}
}

// answerLocked makes the room answer for the messages of a socket.
func (r *room) answerLocked(s *seat) {
	s.answer(r.relay.cfg.Ledger, func() { r.forgo(s.id) })
}

// removeLocked forgets a socket.
func (r *room) removeLocked(id actor.SocketID) {
	if s := r.seats[id]; s != nil {
		r.out.arrived(r.way, s.forget())
		if s.account != nil {
			s.account.Close()
		}
		delete(r.seats, id)
	}
}

// forgo drops what a socket has said and the object has not acknowledged, because the
// node is short of memory. It is as if the client had gone before it said so.
func (r *room) forgo(id actor.SocketID) {
	const reason = "the node is short of memory"
	open := false
	r.relay.rooms.within(r, func() {
		s := r.seats[id]
		if s == nil {
			return
		}
		r.out.arrived(r.way, s.forget())
		open = !s.gone
		// This also ends a detached session, which must not be resumed with a gap.
		r.closeLocked(id, wire.Closing{Info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reason}})
	})
	if open {
		r.client.close([]actor.SocketID{id}, reason)
	}
}

// uses notes the ways that the room uses or may be about to use.
func (r *room) uses(busy map[way]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	busy[r.way] = true
	busy[r.asked.to] = true
	for _, s := range r.seats {
		if s.opening != nil {
			busy[s.opening.by] = true
		}
	}
}

// parked returns how many of the room's sockets wait for an owner.
func (r *room) parked() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.way != nil {
		return 0
	}
	return len(r.seats.talking())
}
