package relay

import (
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// outgoing is what a room has to send to the owner of its object. One goroutine at a time
// sends, in the order of each socket, and none while a way is being asked to attach: a message
// would come under the attachment, ahead of those that the attachment has sent again. It is
// guarded by room.mu.
type outgoing struct {
	ready    []*seat // those that have something to send
	underWay int     // bytes of messages that were sent and are not acknowledged

	held    bool // nothing is sent
	sending bool
	rested  sync.Cond // sending has become false
}

// parcel is what is sent next: a message of a socket, or its end.
type parcel struct {
	socket  actor.SocketID
	message pending
	closing *wire.Closing // nil: it is the message
}

func (p parcel) send(to way, id wire.StreamID) {
	if p.closing != nil {
		to.closed(id, p.socket, *p.closing)
		return
	}
	to.message(id, p.socket, p.message.number, p.message.message)
}

// add notes that a seat has something to send.
func (o *outgoing) add(s *seat) { o.ready = append(o.ready, s) }

// again has everything sent that was not acknowledged: there is another way.
func (o *outgoing) again(all seats) {
	o.ready = nil
	for _, s := range all {
		s.told = false
		if s.closing != nil || len(s.unacked) > 0 {
			o.ready = append(o.ready, s)
		}
	}
}

// next returns what is to be sent next. It is false if there is nothing, or if the way takes
// nothing now; then it has who sends begin again when it does.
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

// arrived notes that so much is not under way any more on a way; nil: there is none. What
// was sent on a way before this one does not count.
func (o *outgoing) arrived(on way, size int) {
	if size = min(size, o.underWay); size > 0 && on != nil {
		o.underWay -= size
		on.repay(size)
	}
}

// ended notes that the room does not use that way any more.
func (o *outgoing) ended(on way) {
	o.arrived(on, o.underWay)
	o.underWay = 0
}

// enter is false if another goroutine sends; it looks again before each message.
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

// hold keeps everything back until release, and returns when what is in hand has left.
func (o *outgoing) hold() {
	o.held = true
	for o.sending {
		o.rested.Wait()
	}
}

func (o *outgoing) release() { o.held = false }
