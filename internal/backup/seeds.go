package backup

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/clock"
)

// maxSeeds limits the history to 16 MiB, because the metadata has at most 256 KiB.
const maxSeeds = 64

// seedHistory holds the latest changes of the metadata, so that a change during an outage of the
// archive is recorded with the time at which it happened. Every node keeps one, because the owner of
// coordinatorShard can change during the outage.
type seedHistory struct {
	mu    sync.Mutex
	seeds []timedSeed // oldest first
}

// timedSeed is a seed and the time at which this node first saw its metadata.
type timedSeed struct {
	cluster.Seed

	at time.Time
}

// watch records the node's changes, and calls changed after each, until ctx is done.
func (h *seedHistory) watch(ctx context.Context, node *cluster.Node, now func() clock.Reading, changed func()) {
	for _, next := node.Seed(); ; {
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
		var seed cluster.Seed
		seed, next = node.Seed()
		h.mu.Lock()
		if len(h.seeds) == maxSeeds {
			h.seeds = slices.Delete(h.seeds, 0, 1)
		}
		h.seeds = append(h.seeds, timedSeed{seed, now().Earliest})
		h.mu.Unlock()
		changed()
	}
}

// after returns the changes that follow a revision, oldest first.
func (h *seedHistory) after(revision uint64) []timedSeed {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.seeds), func(s timedSeed) bool { return s.Metadata.Revision <= revision })
}
