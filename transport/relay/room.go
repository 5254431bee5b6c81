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

var errLinkBroke = errors.New("transport: socket link to the owner failed")

// stream is the gateway's side of the traffic between one gateway and one object.
//
// A stream has at most one route, and drops frames from any other, which fences deposed owners. It
// switches routes only when a node proves its ownership with FrameAttached. Without a route, its
// sockets stay open and their messages are buffered.
type room struct {
	relay *Relay
	id    wire.StreamID

	client clientSide

	mu       sync.Mutex // guards the following fields
	dead     bool       // removed from the table
	seats    seats
	way      way // nil while the owner is unknown
	settled  time.Time
	restless time.Time // since when every attach has failed again immediately
	asked    question
	search   bool
	watched  <-chan struct{} // guarded by ownerWatcher.mu
	out      outgoing
	progress progress
}

func (r *room) messageLocked(socket actor.SocketID, number uint64, m actor.Message) {
	if s := r.seats[socket]; s != nil && !s.gone { // otherwise the gateway is about to close it
		s.add(pending{number, m})
		r.out.add(s)
	}
}

// closeLocked queues a socket's close for the owner, after its messages.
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
	r.relay.tasks.spawn(r.pump) // the caller may hold frameSink.mu
}

// flush sends queued messages, unless another goroutine is already doing so.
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

// handleFrame passes a frame to the gateway if it comes from the owner.
func (r *room) take(from way, f record.Frame) {
	if ack := r.pass(from, f); ack {
		r.acknowledge()
	}
}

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

// frameAction is the work that a frame causes outside stream.mu.
type verdict struct {
	wanted bool             // pass the frame to the gateway
	ended  []actor.SocketID // sockets to close
	opened *opening         // handshake to complete
	ack    bool             // acknowledge immediately
}

// applyFrame updates the stream's state. The caller holds sink.mu.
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
			r.out.arrived(r.way, s.acknowledge(f.Number)) // in step with the gateway's window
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

// adoptRouteLocked handles FrameOpen from a new route. The stream's first socket adopts that route,
// since only an owner sends FrameOpen. If there are other sockets, they may have missed frames, so
// the stream reattaches and the frame is replayed.
func (r *room) beginLocked(from way) bool {
	if r.way == nil && !r.seats.needOwner() {
		r.settleLocked(from)
		return true
	}
	r.searchLocked()
	return false
}

// seenLocked reports whether a retained frame is a duplicate, and records it otherwise.
func (r *room) seenLocked(f record.Frame, v *verdict) bool {
	if f.Number == 0 || f.Kind == record.FrameAck {
		return false
	}
	if f.Number <= r.progress.frame {
		return !r.relay.cfg.fault.Has(fault.NoFilter)
	}
	s := r.seats[f.Socket]
	missed := s != nil && s.catchesUp(f.Number) // a replay does not count as lag
	now, later := r.progress.advance(f.Number, retainedBytes(f), r.progress.sessions && !missed)
	if later {
		r.relay.acks.later(r)
	}
	v.ack = now
	return false
}

// acknowledge reports delivered frames to the owner, probes clients, and closes lagging sessions.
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

func (r *room) got() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.progress.frame
}

// openLocked handles FrameOpen.
func (r *room) openLocked(s *seat, f record.Frame) (wanted bool, opened *opening) {
	if s == nil {
		// The handshake was abandoned, but the object considers the socket open.
		r.closeLocked(f.Socket, wire.Closing{Info: lostClient("client disconnected during the handshake")})
		return false, nil
	}
	opened, s.opening = s.opening, nil
	if s.session && opened != nil {
		s.confirmed, s.missed = r.progress.frame, f.Number
		r.progress.sessions = true
	}
	return opened != nil, opened
}

// closedByOwnerLocked handles FrameClose. A close without a number may come from the runtime, so
// the object still has to be notified.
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

// attachedLocked handles FrameAttached. It returns the connected sockets that the object does not
// know.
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

// setRouteLocked switches to a route and resends everything unacknowledged.
func (r *room) settleLocked(from way) {
	r.out.ended(r.way)
	r.way, r.settled = from, time.Now()
	r.progress.acked = 0 // the new owner has not seen earlier acknowledgements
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

// lostLocked invalidates a route. Pending handshakes fail only if its link broke; otherwise their
// own responses decide the outcome.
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

// searchLocked starts an owner search unless one is running.
func (r *room) searchLocked() {
	if !r.search {
		r.search = r.relay.tasks.spawn((&search{room: r, relay: r.relay}).run)
	}
}

// chargeLocked counts a socket's buffered messages against the memory budget from now on.
func (r *room) answerLocked(s *seat) {
	s.answer(r.relay.cfg.Ledger, func() { r.forgo(s.id) })
}

func (r *room) removeLocked(id actor.SocketID) {
	if s := r.seats[id]; s != nil {
		r.out.arrived(r.way, s.forget())
		if s.account != nil {
			s.account.Close()
		}
		delete(r.seats, id)
	}
}

// evict closes a socket and drops its unacknowledged messages when the memory budget selects it.
func (r *room) forgo(id actor.SocketID) {
	const reason = "memory budget exceeded"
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

// markRoutes adds the routes that the stream uses or is about to use to busy.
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

// awaitingOwner returns the number of connected sockets that have no route.
func (r *room) parked() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.way != nil {
		return 0
	}
	return len(r.seats.talking())
}
