package relay

import (
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// Bounds of what a gateway holds open for clients that have not confirmed it.
const (
	// detachedTime is how long a client with a session may stay away when its connection is gone.
	detachedTime = 30 * time.Second
	// maxDetached is how many of them there may be; beyond it the first that left is given up.
	maxDetached = 65_536
	// probePause is the time between two questions to the same clients, unless
	// probeFrames have come since.
	probePause  = 250 * time.Millisecond
	probeFrames = 256
	probeBytes  = 512 << 10
)

// SocketLeft tells that a client has left that may come back, see gateway.Sessions. Its
// object hears nothing for detachedTime; until then, or until the client has come back
// here or elsewhere, frames that it has not confirmed are not acknowledged.
func (rl *Relay) SocketLeft(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: object}
	detached := false
	rl.rooms.with(id, rl.newRoom, func(r *room) { detached = r.detachLocked(socket, info) })
	if detached {
		rl.detached.add(id, socket)
	}
}

// Confirmed takes a client's confirmation, see gateway.Sessions.
func (rl *Relay) Confirmed(object actor.ID, socket actor.SocketID, number uint64) {
	rl.rooms.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, nil, func(r *room) {
		if s := r.seats[socket]; s != nil && number > s.confirmed {
			s.confirmed = min(number, r.progress.frame)
			rl.acks.later(r)
		}
	})
}

// detachLocked keeps the socket of a client that may come back. It is false for one that
// has no session, or none any more.
func (r *room) detachLocked(socket actor.SocketID, info actor.CloseInfo) bool {
	s := r.seats[socket]
	if s == nil || !s.session || s.closing != nil {
		r.closeLocked(socket, wire.Closing{Info: info})
		return false
	}
	if s.opening != nil { // it may have been accepted, or will be
		s.opening, s.confirmed = nil, r.progress.frame
		r.progress.sessions = true
	}
	s.gone, s.left = true, &wire.Closing{Info: info}
	r.answerLocked(s)
	return true
}

// settledLocked returns the number up to which the owner may forget what it keeps.
func (r *room) settledLocked() uint64 {
	if r.relay.cfg.fault.Has(fault.Unconfirmed) {
		return r.progress.settle(nil)
	}
	return r.progress.settle(r.seats)
}

// reasonBehind is what a client hears that does not confirm what it got.
const reasonBehind = "the client is too far behind"

// tooFarLocked takes the sockets that have confirmed too little, and ends them:
// nobody may go on with a gap.
func (r *room) tooFarLocked() (ended []actor.SocketID) {
	half, behind := r.progress.behind(r.relay.cfg.Ledger.UnconfirmedLimit())
	if !behind {
		return nil
	}
	for _, s := range r.seats.behind(half) {
		end := wire.Closing{Info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reasonBehind}}
		if s.left != nil {
			end = *s.left
		} else {
			ended = append(ended, s.id)
		}
		r.closeLocked(s.id, end)
	}
	return ended
}

// retire forgets detached sockets, because this node stops: their owners find that
// the gateway is over. What they have not confirmed is never acknowledged.
func (r *room) retire() {
	r.relay.rooms.within(r, func() {
		for _, s := range r.seats {
			r.retireLocked(s)
		}
	})
}

// retireLocked forgets a detached socket once the object has acknowledged all of its messages.
func (r *room) retireLocked(s *seat) {
	if s.left == nil || s.closing != nil {
		return
	}
	r.progress.silent = true
	if len(s.unacked) == 0 {
		r.removeLocked(s.id)
	}
}

// detached are the sockets with sessions whose connections are gone. It ends, in time, those
// to which no client comes back.
type detached struct {
	relay *Relay

	mu    sync.Mutex // guards the following fields
	queue []absent   // in the order in which their time is up
	runs  bool
}

// absent is a client that has left.
type absent struct {
	id     wire.StreamID
	socket actor.SocketID
	until  time.Time
}

func (d *detached) add(id wire.StreamID, socket actor.SocketID) {
	var first *absent
	d.mu.Lock()
	if len(d.queue) >= maxDetached {
		first = &d.queue[0]
		d.queue = d.queue[1:]
	}
	d.queue = append(d.queue, absent{id, socket, time.Now().Add(detachedTime)})
	if !d.runs {
		d.runs = d.relay.tasks.spawn(d.run)
	}
	d.mu.Unlock()
	if first != nil {
		d.relay.giveUpOn(*first)
	}
}

// run waits for one after the other until nobody is away.
func (d *detached) run() {
	for {
		d.mu.Lock()
		if len(d.queue) == 0 {
			d.runs, d.queue = false, nil
			d.mu.Unlock()
			return
		}
		first := d.queue[0]
		d.mu.Unlock()
		sleep(d.relay.tasks.ctx, time.Until(first.until))
		if d.relay.tasks.ctx.Err() != nil {
			return
		}
		d.mu.Lock()
		mine := len(d.queue) > 0 && d.queue[0] == first
		if mine {
			d.queue = d.queue[1:]
		}
		d.mu.Unlock()
		if mine {
			d.relay.giveUpOn(first)
		}
	}
}

// giveUpOn tells the object that a client has left for good.
func (rl *Relay) giveUpOn(a absent) {
	rl.rooms.with(a.id, nil, func(r *room) {
		if s := r.seats[a.socket]; s != nil && s.left != nil && s.closing == nil {
			r.closeLocked(a.socket, *s.left)
		}
	})
}
