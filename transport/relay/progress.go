package relay

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// progress is how far the kept frames of an object have come at a gateway, and how much of
// that the owner knows. It is guarded by room.mu.
type progress struct {
	frame    uint64 // number of the last kept frame that the gateway got
	due      int    // kept frames that came since the owner was last told
	dueBytes int    // of those
	acked    uint64 // number of the frame that the owner was told
	silent   bool   // nothing is acknowledged any more

	sessions      bool        // there may be clients that have to confirm what they got
	held          []heldFrame // frames that not all of them have confirmed, but for missed ones, ascending
	heldBytes     int         // of those
	probed        uint64      // number of the last frame of which they were asked
	probedAt      time.Time
	unprobedBytes int // of the frames after probed
}

// heldFrame is a kept frame that a client with a session has not confirmed.
type heldFrame struct {
	number uint64
	bytes  int
}

// retainedBytes estimates the memory that the owner uses to retain a frame. A broadcast is retained
// once for each gateway.
func retainedBytes(f record.Frame) int {
	if f.Socket == (record.SocketID{}) {
		return len(f.Data) + 1024
	}
	return len(f.Data) + 256
}

// advance takes the next kept frame. confirm: clients with sessions have to confirm it. The
// owner is to be told at once, or with others if this is the first of which it is not.
func (p *progress) advance(number uint64, bytes int, confirm bool) (now, later bool) {
	p.frame = number
	p.due++
	p.unprobedBytes += bytes
	p.dueBytes += bytes
	if confirm {
		p.held = append(p.held, heldFrame{number, bytes})
		p.heldBytes += bytes
	}
	now = p.due >= ackFrames || p.dueBytes >= ackBytes
	return now, !now && p.due == 1
}

// settle returns the number up to which the gateway has all kept frames for good: it has
// put them into its sockets' queues, and clients with a session have confirmed them.
func (p *progress) settle(all seats) (settled uint64) {
	if p.sessions {
		settled, p.sessions = all.confirmed(p.frame)
		p.release(settled)
	}
	if !p.sessions {
		p.held, p.heldBytes = nil, 0
		return p.frame
	}
	return settled
}

// release forgets the held frames up to number: all clients have confirmed them.
func (p *progress) release(number uint64) {
	n := 0
	for n < len(p.held) && p.held[n].number <= number {
		p.heldBytes -= p.held[n].bytes
		n++
	}
	p.held = p.held[n:]
}

// tell reports whether the owner is to be told that all is settled up to number.
func (p *progress) tell(number uint64) bool {
	p.due, p.dueBytes = 0, 0
	if p.silent || number <= p.acked {
		return false
	}
	return true
}

// behind returns the number of the frame that all clients must have confirmed, because too
// much is held for them.
func (p *progress) behind(limit int) (number uint64, ok bool) {
	if p.heldBytes <= limit {
		return 0, false
	}
	return p.held[len(p.held)/2].number, true
}

// probe reports whether clients are to be asked now what they have got, or later.
func (p *progress) probe() (now, later bool) {
	if !p.sessions || p.probed >= p.frame {
		return false, false
	}
	if t := time.Now(); t.Sub(p.probedAt) >= probePause || p.frame-p.probed >= probeFrames || p.unprobedBytes >= probeBytes {
		p.probed, p.probedAt, p.unprobedBytes = p.frame, t, 0
		return true, false
	}
	return false, true
}
