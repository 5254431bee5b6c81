package relay

import (
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// resumeTimeout is how long a disconnected client has to resume its session.
	detachedTime = 30 * time.Second
	// maxDetached limits detached sessions. At the limit the oldest expires early.
	maxDetached = 65_536
	// Clients are probed after probePause, probeFrames or probeBytes, whichever comes first.
	probePause  = 250 * time.Millisecond
	probeFrames = 256
	probeBytes  = 512 << 10
)

// SocketDetached implements gateway.Sessions. Until the client resumes or resumeTimeout passes, the
// object is not notified and the client's unconfirmed frames are not acknowledged.
func (rl *Relay) SocketLeft(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: object}
	detached := false
	rl.rooms.with(id, rl.newRoom, func(r *room) { detached = r.detachLocked(socket, info) })
	if detached {
		rl.detached.add(id, socket)
	}
}

// Confirmed implements gateway.Sessions.
func (rl *Relay) Confirmed(object actor.ID, socket actor.SocketID, number uint64) {
	rl.rooms.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, nil, func(r *room) {
		if s := r.seats[socket]; s != nil && number > s.confirmed {
			s.confirmed = min(number, r.progress.frame)
			rl.acks.later(r)
		}
	})
}

// detachLocked keeps a socket for a resume. If it has no session, detachLocked closes it and
// reports false.
func (r *room) detachLocked(socket actor.SocketID, info actor.CloseInfo) bool {
	s := r.seats[socket]
	if s == nil || !s.session || s.closing != nil {
		r.closeLocked(socket, wire.Closing{Info: info})
		return false
	}
	if s.opening != nil { // the object may still accept it
		s.opening, s.confirmed = nil, r.progress.frame
		r.progress.sessions = true
	}
	s.gone, s.left = true, &wire.Closing{Info: info}
	r.answerLocked(s)
	return true
}

// deliveredLocked returns the number up to which the owner may discard retained frames.
func (r *room) settledLocked() uint64 {
	if r.relay.cfg.fault.Has(fault.Unconfirmed) {
		return r.progress.settle(nil)
	}
	return r.progress.settle(r.seats)
}

const reasonBehind = "the client is too far behind"

// closeLaggingLocked closes the sessions with too many unconfirmed frames. It returns those that
// are still connected.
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

// retire drops detached sockets at shutdown without notifying the object, so that they can resume
// elsewhere. Their unconfirmed frames are never acknowledged.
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

// sessionExpiry closes detached sockets that are not resumed in time.
type detached struct {
	relay *Relay

	mu    sync.Mutex // guards the following fields
	queue []absent   // ordered by deadline
	runs  bool
}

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

// expireSession closes a socket if it is still detached.
func (rl *Relay) giveUpOn(a absent) {
	rl.rooms.with(a.id, nil, func(r *room) {
		if s := r.seats[a.socket]; s != nil && s.left != nil && s.closing == nil {
			r.closeLocked(a.socket, *s.left)
		}
	})
}
