package relay

import (
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// An acknowledgement is sent at most ackDelay after a retained frame arrives. It is sent sooner
	// once ackFrames frames or ackBytes bytes have accumulated.
	ackDelay  = 50 * time.Millisecond
	ackFrames = 64
	ackBytes  = 128 << 10
)

// ackScheduler sends delayed acknowledgements.
type ackScheduler struct {
	relay *Relay

	mu      sync.Mutex // guards the following fields
	due     map[*gatewayStream]struct{}
	running bool
}

func newAckScheduler(rl *Relay) *ackScheduler {
	return &ackScheduler{relay: rl, due: make(map[*gatewayStream]struct{})}
}

// schedule acknowledges the stream's frames within ackDelay.
func (a *ackScheduler) schedule(st *gatewayStream) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due[st] = struct{}{}
	if !a.running {
		a.running = a.relay.tasks.spawn(a.run)
	}
}

func (a *ackScheduler) run() {
	timer := time.NewTimer(ackDelay)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-a.relay.tasks.ctx.Done():
			return
		}
		a.mu.Lock()
		due := a.due
		a.due = make(map[*gatewayStream]struct{})
		a.running = len(due) > 0
		a.mu.Unlock()
		if len(due) == 0 {
			return
		}
		for st := range due {
			st.acknowledge()
		}
		timer.Reset(ackDelay)
	}
}

// frameAckTracker tracks which retained frames have been received, confirmed by clients, and
// acknowledged to the owner. It is guarded by gatewayStream.mu.
type frameAckTracker struct {
	last     uint64 // last frame received
	due      int    // frames received since the last acknowledgement
	dueBytes int
	acked    uint64 // last frame acknowledged
	stopped  bool   // shutting down: acknowledge nothing more

	sessions         bool               // some sockets may have sessions
	unconfirmed      []unconfirmedFrame // in ascending order; excludes replayed frames
	unconfirmedBytes int
	probed           uint64 // last frame covered by a probe
	probedAt         time.Time
	unprobedBytes    int // size of the frames received since the last probe
}

type unconfirmedFrame struct {
	number uint64
	bytes  int
}

// retainedBytes estimates the memory that the owner uses to retain a frame. A broadcast is retained
// once for each gateway.
func retainedBytes(f record.Frame) int {
	if f.Socket == (actor.SocketID{}) {
		return len(f.Data) + 1024
	}
	return len(f.Data) + 256
}

// advance records the receipt of a retained frame. confirm says whether clients must confirm the
// frame. The results tell the caller to acknowledge now or to schedule an acknowledgement.
func (p *frameAckTracker) advance(number uint64, bytes int, confirm bool) (now, later bool) {
	p.last = number
	p.due++
	p.unprobedBytes += bytes
	p.dueBytes += bytes
	if confirm {
		p.unconfirmed = append(p.unconfirmed, unconfirmedFrame{number, bytes})
		p.unconfirmedBytes += bytes
	}
	now = p.due >= ackFrames || p.dueBytes >= ackBytes
	return now, !now && p.due == 1
}

// delivered returns the last frame that has been queued for all sockets and confirmed by all
// clients with sessions.
func (p *frameAckTracker) delivered(all socketSet) (settled uint64) {
	if p.sessions {
		settled, p.sessions = all.confirmed(p.last)
		p.release(settled)
	}
	if !p.sessions {
		p.unconfirmed, p.unconfirmedBytes = nil, 0
		return p.last
	}
	return settled
}

// release drops the unconfirmed frames up to number.
func (p *frameAckTracker) release(number uint64) {
	n := 0
	for n < len(p.unconfirmed) && p.unconfirmed[n].number <= number {
		p.unconfirmedBytes -= p.unconfirmed[n].bytes
		n++
	}
	p.unconfirmed = p.unconfirmed[n:]
}

// shouldAck resets the counters and reports whether number needs to be acknowledged.
func (p *frameAckTracker) shouldAck(number uint64) bool {
	p.due, p.dueBytes = 0, 0
	return !p.stopped && number > p.acked
}

// behind reports whether the unconfirmed frames exceed limit bytes. If so, it returns the middle
// frame's number, and the caller must close the clients that have not confirmed that frame.
func (p *frameAckTracker) behind(limit int) (number uint64, ok bool) {
	if p.unconfirmedBytes <= limit {
		return 0, false
	}
	return p.unconfirmed[len(p.unconfirmed)/2].number, true
}

// probe reports whether to probe the clients now or to check again later.
func (p *frameAckTracker) probe() (now, later bool) {
	if !p.sessions || p.probed >= p.last {
		return false, false
	}
	if t := time.Now(); t.Sub(p.probedAt) >= probePause || p.last-p.probed >= probeFrames || p.unprobedBytes >= probeBytes {
		p.probed, p.probedAt, p.unprobedBytes = p.last, t, 0
		return true, false
	}
	return false, true
}
