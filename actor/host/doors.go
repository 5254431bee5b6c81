package host

import (
	"sync"
	"sync/atomic"
)

// doors are where new calls to a shard wait that the node is about to give away. As a rule
// all are open. The zero value is ready.
type doors struct {
	count atomic.Int32 // of those that are shut

	mu      sync.Mutex // guards the following field; a leaf
	byShard map[uint32]*door
}

// door is that of one shard, shut.
type door struct {
	objects bool          // only clients wait: somebody here may need what other objects are asked
	news    chan struct{} // closed when it is opened, or objects changes
}

// shut shuts the door of a shard, for all calls or, if objects pass, for clients.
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

// allOpen reports whether no call to any shard has to wait.
func (d *doors) allOpen() bool { return d.count.Load() == 0 }

// bars returns a channel that is closed when there is news, if a call has to wait;
// otherwise nil.
func (d *doors) bars(shard uint32, client bool) (news <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.byShard[shard]; now != nil && (client || !now.objects) {
		return now.news
	}
	return nil
}
