package group

import "sync"

// Snapshotter takes the snapshots of a node's shards one at a time. Each syncs the whole state
// store, so concurrency would gain nothing.
type Snapshotter struct {
	due     chan *logCompactor // one slot per shard
	done    chan struct{}
	running sync.WaitGroup
}

// NewSnapshotter starts a Snapshotter for the given number of shards.
func NewSnapshotter(shards int) *Snapshotter {
	s := &Snapshotter{due: make(chan *logCompactor, shards), done: make(chan struct{})}
	s.running.Go(s.run)
	return s
}

// enqueue schedules a snapshot. Each replica has at most one queued. A nil Snapshotter does
// nothing.
func (s *Snapshotter) enqueue(c *logCompactor) {
	if s == nil {
		return
	}
	select {
	case s.due <- c:
	case <-s.done:
	}
}

func (s *Snapshotter) run() {
	for {
		select {
		case c := <-s.due:
			c.compact()
		case <-s.done:
			return
		}
	}
}

// Close stops the Snapshotter and waits for a snapshot in progress.
func (s *Snapshotter) Close() {
	close(s.done)
	s.running.Wait()
}
