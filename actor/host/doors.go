package host

import (
	"sync"
	"sync/atomic"
)

// handoverBarriers holds back new requests to shards that are about to move. The zero value has no
// barriers.
type handoverBarriers struct {
	count atomic.Int32 // len(byShard), for a lock-free fast path

	mu      sync.Mutex // guards the following field; leaf lock
	byShard map[uint32]*shardBarrier
}

// shardBarrier is the closed barrier of one shard.
type shardBarrier struct {
	allowObjects bool          // object calls may pass, because a running handler may depend on them
	changed      chan struct{} // closed when the barrier is opened or replaced
}

// close blocks client requests to a shard, and object calls too unless allowObjects is set.
func (b *handoverBarriers) close(shard uint32, allowObjects bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	current := b.byShard[shard]
	switch {
	case current == nil:
		b.count.Add(1)
	case current.allowObjects == allowObjects:
		return
	default:
		close(current.changed)
	}
	if b.byShard == nil {
		b.byShard = make(map[uint32]*shardBarrier)
	}
	b.byShard[shard] = &shardBarrier{allowObjects: allowObjects, changed: make(chan struct{})}
}

func (b *handoverBarriers) open(shard uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if current := b.byShard[shard]; current != nil {
		close(current.changed)
		delete(b.byShard, shard)
		b.count.Add(-1)
	}
}

func (b *handoverBarriers) allOpen() bool { return b.count.Load() == 0 }

// blocked returns nil if a request may pass, or else a channel that is closed when the barrier
// changes.
func (b *handoverBarriers) blocked(shard uint32, client bool) (changed <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if current := b.byShard[shard]; current != nil && (client || !current.allowObjects) {
		return current.changed
	}
	return nil
}
