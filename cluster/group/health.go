package group

import (
	"sync"
	"sync/atomic"
	"time"
)

// replicaHealth records whether a replica is ready and whether it has stopped.
type health struct {
	ready   chan struct{} // closed at the first epoch, on failure, or at startup if there are other voters
	settled sync.Once
	failure atomic.Pointer[error] // why the replica stopped
}

func newHealth() *health { return &health{ready: make(chan struct{})} }

func (h *health) settle() { h.settled.Do(func() { close(h.ready) }) }

func (h *health) fail(err error) {
	h.failure.Store(&err)
	h.settle()
}

// failed returns the reason why the replica stopped, or nil.
func (h *health) failed() error {
	if err := h.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// applyStall is how long an apply or a restore may take before the replica counts as stalled.
const applyStall = 2 * time.Second

// stallTimer measures how long the current operation has been running.
type busySince struct {
	since atomic.Pointer[time.Time]
}

func (b *busySince) begin() {
	now := time.Now()
	b.since.Store(&now)
}

func (b *busySince) end() { b.since.Store(nil) }

func (b *busySince) longer(d time.Duration) bool {
	since := b.since.Load()
	return since != nil && time.Since(*since) > d
}
