package relay

import (
	"cmp"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// maxDetached limits the sessions awaiting a resume. At the limit, the next to expire does so at once.
	maxDetached = 65_536
	// Probes are probePause apart, unless probeFrames frames or probeBytes bytes arrive sooner.
	probePause  = 250 * time.Millisecond
	probeFrames = 256
	probeBytes  = 512 << 10
)

// SocketDetached implements gateway.SessionResumer. The object is told of the drop. Until the client resumes
// or its class's resume window passes, the client's unconfirmed frames are not acknowledged.
func (rl *Relay) SocketDetached(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	id := wire.StreamID{Gateway: socket.Gateway(), Object: object}
	var window time.Duration
	rl.streams.with(id, rl.newStream, func(st *gatewayStream) { window = st.detachLocked(socket, info) })
	if window > 0 {
		rl.expiry.add(detachedSocket{id, socket, window, time.Now().Add(window)})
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

// detachLocked keeps a disconnected socket so that its client can resume, and returns for how long. If the
// socket has no session, detachLocked closes it and returns 0.
func (st *gatewayStream) detachLocked(socket actor.SocketID, info actor.CloseInfo) time.Duration {
	s := st.sockets[socket]
	if s == nil || !s.session || s.closing != nil {
		st.closeLocked(socket, wire.SocketClosed{Info: info})
		return 0
	}
	if s.opening != nil { // the object may still accept the socket
		s.opening, s.confirmed = nil, st.frames.last
		st.frames.sessions = true
	}
	s.disconnected, s.detached = true, &wire.SocketClosed{Info: info, Dropped: true}
	st.sendEndLocked(s)
	return cmp.Or(s.window, actor.DefaultResumeWindow)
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
	wake  chan struct{} // capacity 1; the first deadline has changed

	mu      sync.Mutex       // guards the following fields
	queue   []detachedSocket // ordered by deadline
	running bool
}

type detachedSocket struct {
	id     wire.StreamID
	socket actor.SocketID
	window time.Duration // from which until was computed
	until  time.Time
}

func (d *sessionExpiry) add(s detachedSocket) {
	d.mu.Lock()
	i := sort.Search(len(d.queue), func(i int) bool { return d.queue[i].until.After(s.until) }) // the end, unless windows differ
	d.queue = slices.Insert(d.queue, i, s)
	if !d.running {
		d.running = d.relay.tasks.spawn(d.run)
	}
	first, full := d.queue[0], len(d.queue) > maxDetached
	if full {
		d.queue = d.queue[1:]
	}
	d.mu.Unlock()
	if full {
		first.window = actor.MaxResumeWindow // no extension
		d.relay.expireSession(first)
	}
	if i == 0 {
		select {
		case d.wake <- struct{}{}:
		default:
		}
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
		wait := time.Until(first.until)
		if wait <= 0 {
			d.queue = d.queue[1:]
		}
		d.mu.Unlock()
		if wait <= 0 {
			d.relay.expireSession(first)
			continue
		}
		select {
		case <-time.After(wait):
		case <-d.wake:
		case <-d.relay.tasks.ctx.Done():
			return
		}
	}
}

// expireSession closes a detached socket, unless its window has turned out to be longer. A socket that is
// detached during its handshake gets the default window, because only FrameOpen has that of the class.
func (rl *Relay) expireSession(a detachedSocket) {
	var more time.Duration
	rl.streams.with(a.id, nil, func(st *gatewayStream) {
		if s := st.sockets[a.socket]; s != nil && s.detached != nil && s.closing == nil {
			if more = s.window - a.window; more <= 0 {
				st.closeLocked(a.socket, *s.detached)
			}
		}
	})
	if more > 0 {
		rl.expiry.add(detachedSocket{a.id, a.socket, a.window + more, a.until.Add(more)})
	}
}
