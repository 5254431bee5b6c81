package host

import (
	"sync"
	"sync/atomic"
)

// handoverBarriers holds back new requests to shards that are about to move. The zero value has no
// barriers.
type doors struct {
	count atomic.Int32 // len(byShard), for a lock-free fast path

	mu      sync.Mutex // guards the following field; a leaf
	byShard map[uint32]*door
}

// shardBarrier is the closed barrier of one shard.
type door struct {
	objects bool          // object calls may pass, because a running handler may depend on them
	news    chan struct{} // closed when the barrier is opened or replaced
}

// close blocks client requests to a shard, and object calls too unless allowObjects is set.
func (d *doors) shut(shard uint32, objects bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.byShard[shard]
	switch {
	case now == nil:
		d.count.Add(1)
	case now.objects == objects:
		return
	default:
		close(now.news)
	}
	if d.byShard == nil {
		d.byShard = make(map[uint32]*door)
	}
	d.byShard[shard] = &door{objects: objects, news: make(chan struct{})}
}

func (d *doors) open(shard uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.byShard[shard]; now != nil {
		close(now.news)
		delete(d.byShard, shard)
		d.count.Add(-1)
	}
}

func (d *doors) allOpen() bool { return d.count.Load() == 0 }

// blocked returns nil if a request may pass, or else a channel that is closed when the barrier
// changes.
func (d *doors) bars(shard uint32, client bool) (news <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.byShard[shard]; now != nil && (client || !now.objects) {
		return now.news
	}
	return nil
}
