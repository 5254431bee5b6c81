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
type ackScheduler struct {
	relay *Relay

	mu      sync.Mutex // guards the following fields
	due     map[*stream]struct{}
	running bool
}

func newAckScheduler(rl *Relay) *ackScheduler {
	return &ackScheduler{relay: rl, due: make(map[*stream]struct{})}
}

// schedule acknowledges the stream's frames within ackDelay.
func (a *ackScheduler) schedule(st *stream) {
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
		a.due = make(map[*stream]struct{})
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
