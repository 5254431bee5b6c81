package relay

import (
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// sendQueue orders a stream's messages to the owner. One goroutine sends at a time. Sending pauses
// during an attach request, or a message could enter the new epoch ahead of the resent ones. It is
// guarded by stream.mu.
type outgoing struct {
	ready    []*seat // sockets with something to send
	underWay int     // bytes sent but not acknowledged

	held    bool
	sending bool
	rested  sync.Cond // signaled when sending becomes false
}

// outboundMessage is a message or a close for the owner.
type parcel struct {
	socket  actor.SocketID
	message pending
	closing *wire.Closing // nil for a message
}

func (p parcel) send(to way, id wire.StreamID) {
	if p.closing != nil {
		to.closed(id, p.socket, *p.closing)
		return
	}
	to.message(id, p.socket, p.message.number, p.message.message)
}

func (o *outgoing) add(s *seat) { o.ready = append(o.ready, s) }

// requeue schedules everything unacknowledged for a new route.
func (o *outgoing) again(all seats) {
	o.ready = nil
	for _, s := range all {
		s.told = false
		if s.closing != nil || len(s.unacked) > 0 {
			o.ready = append(o.ready, s)
		}
	}
}

// next returns the next item to send. It reports false if there is none or the link's window is
// full; in the latter case waiter is flushed later.
func (o *outgoing) next(to way, who borrower) (p parcel, ok bool) {
	for !o.held && len(o.ready) > 0 {
		s := o.ready[0]
		if s.sent < len(s.unacked) {
			message := s.unacked[s.sent]
			size := len(message.message.Data)
			if !to.lend(who, size, o.underWay) {
				return parcel{}, false
			}
			o.underWay += size
			s.sent++
			return parcel{socket: s.id, message: message}, true
		}
		o.ready[0] = nil
		o.ready = o.ready[1:]
		if s.closing != nil && !s.told {
			s.told = true
			return parcel{socket: s.id, closing: s.closing}, true
		}
	}
	return parcel{}, false
}

// release returns size bytes to the window of the route, which may be nil. Bytes sent on earlier
// routes are ignored.
func (o *outgoing) arrived(on way, size int) {
	if size = min(size, o.underWay); size > 0 && on != nil {
		o.underWay -= size
		on.repay(size)
	}
}

func (o *outgoing) ended(on way) {
	o.arrived(on, o.underWay)
	o.underWay = 0
}

// trySend makes the caller the sender, unless another goroutine already is.
func (o *outgoing) enter() bool {
	if o.sending {
		return false
	}
	o.sending = true
	return true
}

func (o *outgoing) leave() {
	o.sending = false
	o.rested.Broadcast()
}

// pause stops sending until resume, and waits for a send in progress.
func (o *outgoing) hold() {
	o.held = true
	for o.sending {
		o.rested.Wait()
	}
}

func (o *outgoing) release() { o.held = false }
