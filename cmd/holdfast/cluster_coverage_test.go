package main

import (
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// coverage notes which kinds of events followed each other at the shards of a cluster: what
// its nodes tell (elected, an ownership begins or ends and why, a step, a snapshot), and what
// was done to them. So little tells when a play has met something that no play met before.
type coverage struct {
	mu    sync.Mutex // guards the following fields
	round int        // of faults
	lives map[string]int
	last  map[placement.ShardID]happened
	met   map[sequence]int // the round in which it came first
}

// happened is the newest event of a shard.
type happened struct{ what, node string }

// sequence is a kind of pair of events, at one node or at two.
type sequence struct {
	before, after string
	moved         bool
}

func newCoverage() *coverage {
	return &coverage{lives: make(map[string]int), last: make(map[placement.ShardID]happened), met: make(map[sequence]int)}
}

// begin tells that a round of faults begins.
func (c *coverage) begin(round int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.round = round
}

// sequences returns what was met, each with its first round.
func (c *coverage) sequences() map[sequence]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.met)
}

// fault notes what is done to a node, which all shards may feel.
func (c *coverage) fault(node, kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for shard := range c.last {
		c.noteLocked(shard, happened{kind, node})
	}
}

func (c *coverage) noteLocked(shard placement.ShardID, now happened) {
	before := c.last[shard]
	c.last[shard] = now
	s := sequence{before.what, now.what, before.node != now.node}
	if _, known := c.met[s]; !known {
		c.met[s] = c.round
	}
}

// over tells that a node has ended: what is left of its process says nothing any more.
func (c *coverage) over(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lives[node]++
}

// watch has a node that begins tell what happens at its shards.
func (c *coverage) watch(node string, e *cluster.Events) {
	c.over(node)
	c.mu.Lock()
	life := c.lives[node]
	c.mu.Unlock()
	note := func(shard placement.ShardID, what string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.lives[node] == life {
			c.noteLocked(shard, happened{what, node})
		}
	}
	e.Events = e.Events.WithDefaults()
	next := *e
	e.LeadershipChanged = func(shard placement.ShardID, leader bool) {
		if leader {
			note(shard, "elected")
		}
		next.LeadershipChanged(shard, leader)
	}
	e.OwnershipChanged = func(shard placement.ShardID, ownership uint64) {
		if ownership != 0 {
			note(shard, "owns")
		}
		next.OwnershipChanged(shard, ownership)
	}
	e.OwnershipEnded = func(shard placement.ShardID, cause group.EndCause) {
		note(shard, "over: "+cause.String())
		next.OwnershipEnded(shard, cause)
	}
	e.ReplicaStopped = func(shard placement.ShardID, err error) {
		note(shard, "replica stopped")
		next.ReplicaStopped(shard, err)
	}
	watchWork(note, e, next)
}

// watchWork watches what is done for shards, and whether it succeeds.
func watchWork(note func(placement.ShardID, string), e *cluster.Events, next cluster.Events) {
	told := func(shard placement.ShardID, what string, err error) {
		if err != nil {
			what += " fails"
		}
		note(shard, what)
	}
	e.EntryResolved = func(shard placement.ShardID, batches, bytes int, latency time.Duration, err error) {
		if err != nil { // the others are what happens all the time
			told(shard, "write", err)
		}
		next.EntryResolved(shard, batches, bytes, latency, err)
	}
	e.SnapshotTaken = func(shard placement.ShardID, index uint64, latency time.Duration, err error) {
		told(shard, "snapshot", err)
		next.SnapshotTaken(shard, index, latency, err)
	}
	e.SnapshotInstalled = func(shard placement.ShardID, bytes int64, latency time.Duration, err error) {
		told(shard, "install", err)
		next.SnapshotInstalled(shard, bytes, latency, err)
	}
	e.ShardStepped = func(shard placement.ShardID, step placement.StepKind, err error) {
		told(shard, "step: "+step.String(), err)
		next.ShardStepped(shard, step, err)
	}
}

// The score of a play is what followed what, at which of two nodes, and when first.
func TestCoverage(t *testing.T) {
	c := newCoverage()
	var a, b cluster.Events
	a.ShardStepped = func(placement.ShardID, placement.StepKind, error) {}
	b.ShardStepped = a.ShardStepped
	c.watch("a", &a)
	c.watch("b", &b)
	a.LeadershipChanged(1, true)
	a.OwnershipChanged(1, 7)
	c.begin(1)
	c.fault("a", "cut off")
	b.LeadershipChanged(1, true)
	b.OwnershipChanged(1, 9)
	a.OwnershipEnded(1, group.EndLostLeadership)
	c.begin(2)
	c.over("a")
	a.LeadershipChanged(1, true) // a ghost
	b.LeadershipChanged(2, true)
	b.OwnershipChanged(2, 5) // as a did before
	want := map[sequence]int{
		{"", "elected", true}:                   0,
		{"elected", "owns", false}:              0,
		{"owns", "cut off", false}:              1,
		{"cut off", "elected", true}:            1,
		{"owns", "over: leadership_lost", true}: 1,
	}
	if got := c.sequences(); !maps.Equal(got, want) {
		t.Errorf("sequences = %v\nwant %v", got, want)
	}
}
