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

// coverage records pairs of consecutive events on each shard: elections, ownership changes,
// rebalancing steps, snapshots and injected faults. A pair that has not been seen before means that
// the run exercised new behavior.
type coverage struct {
	mu          sync.Mutex // guards the following fields
	round       int        // current round of faults
	generations map[string]int
	last        map[placement.ShardID]shardEvent
	seen        map[eventPair]int // round of first occurrence
}

type shardEvent struct{ what, node string }

// eventPair holds the kinds of two consecutive events. moved is true if the events happened on
// different nodes.
type eventPair struct {
	before, after string
	moved         bool
}

func newCoverage() *coverage {
	return &coverage{generations: make(map[string]int), last: make(map[placement.ShardID]shardEvent), seen: make(map[eventPair]int)}
}

func (c *coverage) startRound(round int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.round = round
}

// pairs maps each observed event pair to the round of faults in which it first occurred.
func (c *coverage) pairs() map[eventPair]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.seen)
}

// fault records a fault on a node. The fault counts as an event on every shard.
func (c *coverage) fault(node, kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for shard := range c.last {
		c.recordLocked(shard, shardEvent{kind, node})
	}
}

func (c *coverage) recordLocked(shard placement.ShardID, now shardEvent) {
	before := c.last[shard]
	c.last[shard] = now
	s := eventPair{before.what, now.what, before.node != now.node}
	if _, known := c.seen[s]; !known {
		c.seen[s] = c.round
	}
}

// nodeStopped ignores further events from the node's current process.
func (c *coverage) nodeStopped(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generations[node]++
}

// watch installs hooks that record the events of a starting node.
func (c *coverage) watch(node string, e *cluster.Events) {
	c.nodeStopped(node)
	c.mu.Lock()
	generation := c.generations[node]
	c.mu.Unlock()
	note := func(shard placement.ShardID, what string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.generations[node] == generation {
			c.recordLocked(shard, shardEvent{what, node})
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
	e.OwnershipEnded = func(shard placement.ShardID, cause group.OwnershipEndCause) {
		note(shard, "over: "+cause.String())
		next.OwnershipEnded(shard, cause)
	}
	e.ReplicaStopped = func(shard placement.ShardID, err error) {
		note(shard, "replica stopped")
		next.ReplicaStopped(shard, err)
	}
	watchOperations(note, e, next)
}

// watchOperations installs hooks that record the results of operations that can fail.
func watchOperations(note func(placement.ShardID, string), e *cluster.Events, next cluster.Events) {
	noteResult := func(shard placement.ShardID, what string, err error) {
		if err != nil {
			what += " fails"
		}
		note(shard, what)
	}
	e.EntryResolved = func(shard placement.ShardID, batches, bytes int, latency time.Duration, err error) {
		if err != nil { // successful writes are too common to be worth recording
			noteResult(shard, "write", err)
		}
		next.EntryResolved(shard, batches, bytes, latency, err)
	}
	e.SnapshotTaken = func(shard placement.ShardID, index uint64, latency time.Duration, err error) {
		noteResult(shard, "snapshot", err)
		next.SnapshotTaken(shard, index, latency, err)
	}
	e.SnapshotInstalled = func(shard placement.ShardID, bytes int64, latency time.Duration, err error) {
		noteResult(shard, "install", err)
		next.SnapshotInstalled(shard, bytes, latency, err)
	}
	e.ShardStepped = func(shard placement.ShardID, step placement.StepKind, err error) {
		noteResult(shard, "step: "+step.String(), err)
		next.ShardStepped(shard, step, err)
	}
}

func TestCoverage(t *testing.T) {
	c := newCoverage()
	var a, b cluster.Events
	a.ShardStepped = func(placement.ShardID, placement.StepKind, error) {}
	b.ShardStepped = a.ShardStepped
	c.watch("a", &a)
	c.watch("b", &b)
	a.LeadershipChanged(1, true)
	a.OwnershipChanged(1, 7)
	c.startRound(1)
	c.fault("a", "cut off")
	b.LeadershipChanged(1, true)
	b.OwnershipChanged(1, 9)
	a.OwnershipEnded(1, group.EndLostLeadership)
	c.startRound(2)
	c.nodeStopped("a")
	a.LeadershipChanged(1, true) // ignored, because the process has crashed
	b.LeadershipChanged(2, true)
	b.OwnershipChanged(2, 5) // not a new pair
	want := map[eventPair]int{
		{"", "elected", true}:                   0,
		{"elected", "owns", false}:              0,
		{"owns", "cut off", false}:              1,
		{"cut off", "elected", true}:            1,
		{"owns", "over: leadership_lost", true}: 1,
	}
	if got := c.pairs(); !maps.Equal(got, want) {
		t.Errorf("sequences = %v\nwant %v", got, want)
	}
}
