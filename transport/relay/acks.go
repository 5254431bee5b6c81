package relay

import (
	"sync"
	"time"
)

const (
	// Retained frames are acknowledged after ackDelay, ackFrames or ackBytes, whichever comes
	// first.
	ackDelay  = 50 * time.Millisecond
	ackFrames = 64
	ackBytes  = 128 << 10
)

// ackScheduler sends delayed acknowledgements.
type acks struct {
	relay *Relay

	mu   sync.Mutex // guards the following fields
	due  map[*room]struct{}
	runs bool
}

func newAcks(rl *Relay) *acks {
	return &acks{relay: rl, due: make(map[*room]struct{})}
}

// schedule acknowledges the stream's frames within ackDelay.
func (a *acks) later(r *room) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.due[r] = struct{}{}
	if !a.runs {
		a.runs = a.relay.tasks.spawn(a.run)
	}
}

func (a *acks) run() {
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
		a.due = make(map[*room]struct{})
		a.runs = len(due) > 0
		a.mu.Unlock()
		if len(due) == 0 {
			return
		}
		for r := range due {
			r.acknowledge()
		}
		timer.Reset(ackDelay)
	}
}
