package raftnet

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// Many groups elect leaders and commit despite delays and repeated connection resets.
func TestMuxCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, lines = 32, 6
		c := newMuxCluster(t, groups, fault.Set{})
		defer c.close()
		random := rand.New(rand.NewPCG(1, 2))
		c.net.SetDelay(func(string, string) time.Duration { return time.Duration(random.IntN(5000)) * time.Microsecond })
		for line := range lines {
			for g := range groups {
				c.apply(g, fmt.Sprintf("%d/%d", g, line))
			}
			if err := c.oneLeader(); err != nil {
				t.Error(err)
			}
			if line%2 == 1 {
				c.net.Reset()
			}
		}
		for g := range groups {
			list := slices.Compact(c.settled(g)) // retries after an unknown outcome can add duplicates
			if len(list) != lines {
				t.Errorf("group %d has %q, want %d lines", g, list, lines)
			}
		}
	})
}

// A replica that needs entries that the leader has already truncated receives a snapshot, while
// other groups keep working.
func TestMuxSnapshotInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 4
		c := newMuxCluster(t, groups, fault.Set{})
		defer c.close()
		line := strings.Repeat("x", 100<<10)
		behind := (c.leader(0, -1) + 1) % 3
		c.net.Isolate(c.nodes[behind].name, true)
		for g := range groups {
			for i := range 20 {
				c.apply(g, fmt.Sprint(line, i))
			}
			at := c.leader(g, behind)
			if err := c.nodes[at].replicas[g].raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
		c.net.Isolate(c.nodes[behind].name, false)
		for g := range groups {
			if list := slices.Compact(c.settled(g)); len(list) != 20 {
				t.Errorf("group %d has %d lines, want 20", g, len(list))
			}
			snapshots, err := c.nodes[behind].replicas[g].snaps.List()
			if err != nil || len(snapshots) == 0 {
				t.Errorf("group %d: replica that was behind has snapshots %v, %v, want one", g, snapshots, err)
			}
		}
	})
}

// A leader that regains leadership after a partition uses new connections, instead of waiting for
// TCP to retransmit on the old ones.
func TestLeaderReconnectsAfterPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 1, fault.Set{})
		defer c.close()
		for _, from := range c.nodes {
			for _, to := range c.nodes {
				c.net.Set(from.name, to.name, func(l *memnet.LinkConfig) { l.Backoff = true })
			}
		}
		c.apply(0, "before")
		at := c.leader(0, -1)
		back := c.nodes[at].replicas[0]
		c.net.Isolate(c.nodes[at].name, true)
		back.raft.Apply([]byte("in vain"), 0)
		time.Sleep(20 * time.Second)
		c.net.Isolate(c.nodes[at].name, false)
		c.settled(0)
		for deadline := time.Now().Add(5 * time.Second); c.leader(0, -1) != at; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the node that is back does not get the leadership")
			}
			other := c.nodes[c.leader(0, at)].replicas[0]
			other.transport.EndLease(other.raft.CurrentTerm())
			_ = other.raft.LeadershipTransferToServer(back.id, raft.ServerAddress(back.id)).Error() // the loop retries
		}
		began := time.Now()
		if err := back.raft.Apply([]byte("after"), 0).Error(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 2*raftlib.DefaultHeartbeatTimeout {
			t.Errorf("an entry of the leader that is back took %v, want at most %v", took, 2*raftlib.DefaultHeartbeatTimeout)
		}
	})
}

// A follower catches up as soon as it reconnects, without waiting for Raft's backoff.
func TestMuxRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMuxCluster(t, 1, fault.Set{})
		defer c.close()
		away := (c.leader(0, -1) + 1) % 3
		c.stop(away)
		c.apply(0, "first")
		time.Sleep(2 * time.Minute)
		c.apply(0, "second")
		c.run(away)
		start := time.Now()
		c.settled(0)
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("a follower that was away caught up after %v", took)
		}
	})
}

// Under random faults, leases never overlap and replicas never diverge. Every group has a leader
// three seconds after the faults end.
func TestMuxFaults(t *testing.T) {
	for seed := range seedCount(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { muxFaults(t, seed) })
		})
	}
}

func muxFaults(t *testing.T, seed uint64) {
	t.Helper()
	const groups = 8
	c := newMuxCluster(t, groups, fault.Set{})
	defer c.close()
	random := rand.New(rand.NewPCG(seed, 99))
	slow := time.Duration(random.IntN(40)) * time.Millisecond
	jitter := time.Duration(1 + random.IntN(int(20*time.Millisecond)))
	jitters := rand.New(rand.NewPCG(seed, 100)) // guarded by the network's mutex
	c.net.SetDelay(func(from, to string) time.Duration {
		if from < to {
			return slow + time.Duration(jitters.Int64N(int64(jitter)))
		}
		return time.Duration(jitters.Int64N(int64(jitter)))
	})
	var proposals sync.WaitGroup
	propose := func(n int) {
		for g := range groups {
			for _, node := range c.nodes {
				future := node.replicas[g].raft.Apply(fmt.Appendf(nil, "%d/%d/%s", g, n, node.name), 0)
				proposals.Go(func() { future.Error() }) // most fail, because their node is not the leader
			}
		}
	}
	for step := range 25 {
		node := random.IntN(3)
		other := c.nodes[(node+1+random.IntN(2))%3]
		switch random.IntN(6) {
		case 0:
			c.net.Isolate(c.nodes[node].name, random.IntN(2) == 0)
		case 1:
			c.net.Cut(c.nodes[node].name, other.name, random.IntN(2) == 0)
		case 2:
			c.net.Reset()
		case 3:
			c.stop(node)
			c.run(node)
		case 4:
			for g := range groups {
				r := c.nodes[node].replicas[g]
				if r.raft.State() == raft.Leader {
					r.transport.EndLease(r.raft.CurrentTerm())
					r.raft.LeadershipTransfer()
				}
			}
		default:
		}
		propose(step)
		if err := c.watch(time.Duration(random.IntN(600)) * time.Millisecond); err != nil {
			t.Errorf("step %d: %v", step, err)
		}
	}
	for _, node := range c.nodes {
		c.net.Isolate(node.name, false)
	}
	if err := c.watch(3 * time.Second); err != nil {
		t.Error(err)
	}
	for g := range groups {
		if !c.led(g) {
			t.Errorf("group %d has no leader 3 s after the faults", g)
		}
		c.apply(g, "last")
		list := c.settled(g)
		if !slices.Contains(list, "last") {
			t.Errorf("group %d: %q is not there", g, "last")
		}
	}
	proposals.Wait()
}
