package relay

import (
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// resumeTimeout is how long a disconnected client has to resume its session.
	resumeTimeout = 30 * time.Second
	// maxDetached limits the sessions awaiting a resume. At the limit, the oldest expires early.
	maxDetached = 65_536
	// Probes are probePause apart, unless probeFrames frames or probeBytes bytes arrive sooner.
	probePause  = 250 * time.Millisecond
	probeFrames = 256
	probeBytes  = 512 << 10
)

// SocketDetached implements gateway.SessionResumer. Until the client resumes or resumeTimeout passes, the
// object is not notified and the client's unconfirmed frames are not acknowledged.
func (rl *Relay) SocketDetached(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: object}
	detached := false
	rl.streams.with(id, rl.newStream, func(st *gatewayStream) { detached = st.detachLocked(socket, info) })
	if detached {
		rl.expiry.add(id, socket)
	}
}

// Confirmed implements gateway.SessionResumer.
func (rl *Relay) Confirmed(object actor.ID, socket actor.SocketID, number uint64) {
	rl.streams.with(wire.StreamID{Gateway: socket.Gateway(), Object: object}, nil, func(st *gatewayStream) {
		if s := st.sockets[socket]; s != nil && number > s.confirmed {
			s.confirmed = min(number, st.frames.last)
			rl.acks.schedule(st)
		}
	})
}

// detachLocked keeps a disconnected socket so that its client can resume. If the socket has no
// session, detachLocked closes it and reports false.
func (st *gatewayStream) detachLocked(socket actor.SocketID, info actor.CloseInfo) bool {
	s := st.sockets[socket]
	if s == nil || !s.session || s.closing != nil {
		st.closeLocked(socket, wire.SocketClosed{Info: info})
		return false
	}
	if s.opening != nil { // the object may still accept the socket
		s.opening, s.confirmed = nil, st.frames.last
		st.frames.sessions = true
	}
	s.disconnected, s.detached = true, &wire.SocketClosed{Info: info}
	st.chargeLocked(s)
	return true
}

// deliveredLocked returns the number up to which the owner may discard retained frames.
func (st *gatewayStream) deliveredLocked() uint64 {
	if st.relay.cfg.fault.Has(fault.AckUnconfirmed) {
		return st.frames.delivered(nil)
	}
	return st.frames.delivered(st.sockets)
}

const reasonBehind = "the client is too far behind"

// closeLaggingLocked closes the sessions that have too many unconfirmed frames. It returns the
// sockets whose client is still connected, which the caller must close at the gateway.
func (st *gatewayStream) closeLaggingLocked() (ended []actor.SocketID) {
	half, behind := st.frames.behind(st.relay.cfg.Budget.UnconfirmedLimit())
	if !behind {
		return nil
	}
	for _, s := range st.sockets.behind(half) {
		end := wire.SocketClosed{Info: actor.CloseInfo{Code: websocket.CloseTryAgainLater, Reason: reasonBehind}}
		if s.detached != nil {
			end = *s.detached
		} else {
			ended = append(ended, s.id)
		}
		st.closeLocked(s.id, end)
	}
	return ended
}

// retire drops detached sockets at shutdown without notifying the object, so that they can resume
// elsewhere. Their unconfirmed frames are never acknowledged.
func (st *gatewayStream) retire() {
	st.relay.streams.withLocked(st, func() {
		for _, s := range st.sockets {
			st.retireLocked(s)
		}
	})
}

// retireLocked forgets a detached socket once the object has acknowledged all of its messages.
func (st *gatewayStream) retireLocked(s *socketState) {
	if s.detached == nil || s.closing != nil {
		return
	}
	st.frames.stopped = true
	if len(s.unacked) == 0 {
		st.removeLocked(s.id)
	}
}

// sessionExpiry closes detached sockets that are not resumed in time.
type sessionExpiry struct {
	relay *Relay

	mu      sync.Mutex       // guards the following fields
	queue   []detachedSocket // ordered by deadline
	running bool
}

type detachedSocket struct {
	id     wire.StreamID
	socket actor.SocketID
	until  time.Time
}

func (d *sessionExpiry) add(id wire.StreamID, socket actor.SocketID) {
	var first *detachedSocket
	d.mu.Lock()
	if len(d.queue) >= maxDetached {
		first = &d.queue[0]
		d.queue = d.queue[1:]
	}
	d.queue = append(d.queue, detachedSocket{id, socket, time.Now().Add(resumeTimeout)})
	if !d.running {
		d.running = d.relay.tasks.spawn(d.run)
	}
	d.mu.Unlock()
	if first != nil {
		d.relay.expireSession(*first)
	}
}

func (d *sessionExpiry) run() {
	for {
		d.mu.Lock()
		if len(d.queue) == 0 {
			d.running, d.queue = false, nil
			d.mu.Unlock()
			return
		}
		first := d.queue[0]
		d.mu.Unlock()
		retry.Sleep(d.relay.tasks.ctx, time.Until(first.until))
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
			d.relay.expireSession(first)
		}
	}
}

func (rl *Relay) expireSession(a detachedSocket) {
	rl.streams.with(a.id, nil, func(st *gatewayStream) {
		if s := st.sockets[a.socket]; s != nil && s.detached != nil && s.closing == nil {
			st.closeLocked(a.socket, *s.detached)
		}
	})
}
