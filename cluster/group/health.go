package group

import (
	"sync"
	"sync/atomic"
	"time"
)

// replicaHealth records whether a replica is ready and whether it has stopped.
type replicaHealth struct {
	ready     chan struct{} // closed at the first epoch, on failure, or at startup if there are other voters
	readyOnce sync.Once
	failure   atomic.Pointer[error] // why the replica stopped
}

func newReplicaHealth() *replicaHealth { return &replicaHealth{ready: make(chan struct{})} }

func (h *replicaHealth) markReady() { h.readyOnce.Do(func() { close(h.ready) }) }

func (h *replicaHealth) fail(err error) {
	h.failure.Store(&err)
	h.markReady()
}

// failed returns the reason why the replica stopped, or nil.
func (h *replicaHealth) failed() error {
	if err := h.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// applyStall is how long an apply or a restore may take before the replica counts as stalled.
const applyStall = 2 * time.Second

// stallTimer measures how long the current operation has been running.
type stallTimer struct {
	since atomic.Pointer[time.Time]
}

func (b *stallTimer) begin() {
	now := time.Now()
	b.since.Store(&now)
}

func (b *stallTimer) end() { b.since.Store(nil) }

func (b *stallTimer) exceeds(d time.Duration) bool {
	since := b.since.Load()
	return since != nil && time.Since(*since) > d
}
