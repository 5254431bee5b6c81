package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// The state machine of these tests gives both halves of a split all earlier batches.

// grow asks for more shards, and makes the test's checks expect them.
func (m *testCluster) grow(shards int) {
	m.t.Helper()
	m.eventually("a healthy cluster", time.Minute, func() error { return m.up()[0].GrowShards(m.t.Context(), shards) })
	m.shards = shards
}

func (m *testCluster) awaitRecorded(n *clusterNode) {
	m.t.Helper()
	m.eventually("the splits", time.Minute, func() error {
		if got := len(n.Node.control.Table().Shards); got != m.shards {
			return fmt.Errorf("the table has %d shards, want %d", got, m.shards)
		}
		return nil
	})
}

// formOneShard forms a cluster with one shard, and returns its owner, a follower and the third node. beforeSplit
// runs between the end of the epoch and the Split entry.
func (m *testCluster) formOneShard(beforeSplit func()) (owner, follower, third *clusterNode) {
	m.t.Helper()
	once := sync.OnceFunc(beforeSplit)
	m.shards = 1
	m.events.OwnershipEnded = func(_ placement.ShardID, cause group.OwnershipEndCause) {
		if cause == group.EndSplit {
			once()
		}
	}
	m.formThree()
	m.eventually("the preferred owner", time.Minute, m.checkPreferredOwners)
	wanted := m.nodes["a"].Node.control.Table().Shards[0].Wanted
	owner, follower, third = m.nodes[wanted[0]], m.nodes[wanted[1]], m.nodes[wanted[2]]
	if _, leads := follower.Node.control.Leader(); leads {
		return owner, third, follower
	}
	return owner, follower, third
}

func TestGrowShards(t *testing.T) {
	for _, nodes := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c", "d"}} {
		synctest.Test(t, func(t *testing.T) {
			m := newTestCluster(t)
			defer m.close()
			var elections atomic.Int64
			m.events.OwnershipBegan = func(_ placement.ShardID, cause group.OwnershipStartCause) {
				elections.Add(int64(btoi(cause == group.StartElected)))
			}
			m.shards = 2
			for _, name := range nodes {
				m.run(name, m.join())
			}
			m.eventually("a cluster", time.Minute, func() error { return errors.Join(m.settled(nodes...), m.checkPreferredOwners()) })
			want, before := m.putAll("before", 2), elections.Load()
			last := m.nodes["a"].Overview(t.Context()).Shards[0].Ownership
			m.grow(8)
			m.awaitRecorded(m.nodes["a"])
			want = append(want, m.putAll("after", 1)...)
			m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, nodes...) })
			if got := elections.Load() - before; got > 0 {
				t.Errorf("%d nodes: %d elections, want none", len(nodes), got)
			}
			if epoch := m.nodes["a"].Overview(t.Context()).Shards[6].Ownership; epoch != 0 && epoch <= last {
				t.Errorf("%d nodes: a grandchild has epoch %d, after %d", len(nodes), epoch, last)
			}
		})
	}
}

func TestStandaloneNodeGrowsToItsConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		m.putAll("before", 1)
		a.halt()
		cfg := testConfig(a.fs, a.control)
		cfg.Name, cfg.Bootstrap.Shards = "a", 16
		n := startNode(t, cfg)
		defer n.stop(t)
		time.Sleep(time.Minute)
		if got, err := n.state.List(15); !slices.Equal(got, []string{"before"}) || n.write(15, "after") != nil || n.Shards() != 16 {
			t.Errorf("the last of %d shards has %q, %v", n.Shards(), got, err)
		}
	})
}

func TestGrowShardsRefusesAnUnhealthyCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		m.nodes["c"].halt()
		a := m.nodes["a"]
		if err := a.GrowShards(t.Context(), 8); !errors.Is(err, ErrUnhealthy) {
			t.Errorf("GrowShards with a node down: %v, want ErrUnhealthy", err)
		}
		if a.GrowShards(t.Context(), 2*placement.MaxShards) == nil || a.GrowShards(t.Context(), 2) != nil || a.WantedShards() != m.shards {
			t.Errorf("the cluster wants %d shards", a.WantedShards())
		}
	})
}

// A follower that gets a snapshot instead of the Split entry has an empty replica of the child. Its vote must
// count, or the loss of one more node would stop the child.
func TestFollowerSkipsSplit(t *testing.T) {
	requireFaults(t)
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.faults = fault.Of(fault.ShortLog)
		var owner, follower, third *clusterNode
		owner, follower, third = m.formOneShard(func() { m.partition(follower.name, true, false) })
		want := m.putAll("before", 1)
		m.grow(2)
		m.awaitRecorded(third)
		want = append(want, m.putAll("after", 200)...)
		owner.halt()
		m.partition(follower.name, false, false)
		want = append(want, m.putAll("without the owner", 1)...)
		m.runAll(owner.name)
		m.links.Cut(owner.name, follower.name, false)
		m.links.Cut(follower.name, owner.name, false)
		m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
	})
}

// The only survivor may be at any stage of a split. Its recovery has all that it had logged, in every shard.
func TestRecoverDuringSplit(t *testing.T) {
	for stage, shards := range map[string]int{"not logged": 1, "not applied": 2, "not recorded": 2, "recorded": 2} {
		synctest.Test(t, func(t *testing.T) {
			m := newTestCluster(t)
			defer m.close()
			var owner, survivor, third *clusterNode
			applied := make(chan struct{}, 3)
			m.events.EntryApplied = func(_ placement.ShardID, e group.AppliedEntry) {
				if e.Child != 0 {
					applied <- struct{}{}
				}
			}
			owner, survivor, third = m.formOneShard(func() {
				switch stage {
				case "not logged":
					m.partition(survivor.name, true, false)
				case "not applied":
					survivor.state.FailWith(errors.New("injected"))
				}
			})
			want := m.putAll("before", 2)
			m.grow(2)
			switch stage {
			case "not recorded":
				for range cap(applied) {
					<-applied
				}
			case "not logged":
				m.awaitRecorded(third)
			default:
				m.awaitRecorded(survivor)
			}
			for _, n := range []*clusterNode{owner, third, survivor} {
				m.partition(n.name, true, false)
			}
			m.stopAll()
			if plan := survivor.recover(true); len(plan.Shards) != shards || plan.Shards[shards-1].Outcome != RecoveryRestarted {
				t.Errorf("%s: plan = %+v", stage, plan)
			}
			m.run(survivor.name, Network{}) // its configuration asks for both shards
			m.awaitRecorded(survivor)
			want = append(want, m.putAll("after", 1)...)
			m.eventually(stage, time.Minute, func() error { return m.allHold(want, survivor.name) })
		})
	}
}

// A parent loses its quorum for good before its split is recorded, while the control group keeps its own.
func TestRecoverShardsDuringSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		var lost []string
		split := make(chan struct{})
		owner, _, _ := m.formOneShard(func() {
			for _, name := range lost {
				m.partition(name, true, false)
			}
			close(split)
		})
		m.runAll("d", "e")
		m.eventually("five nodes", 2*time.Minute, func() error { return errors.Join(m.settled("a", "b", "c", "d", "e"), m.checkPreferredOwners()) })
		time.Sleep(10 * time.Second)
		wanted := owner.Node.control.Table().Shards[0].Wanted
		lost = wanted[:2]
		survivor := m.nodes[wanted[2]]
		want := m.putAll("before", 2)
		m.grow(2)
		<-split
		for _, name := range lost {
			m.nodes[name].halt()
		}
		for range 2 { // the first recovery adds the child
			time.Sleep(20 * time.Second)
			if empty := survivor.recoverShards(); len(empty) > 0 {
				t.Errorf("shards %v restarted empty", empty)
			}
		}
		want = append(want, m.putAll("after", 1)...)
		for shard := range uint32(2) {
			m.eventually("the survivor's data", time.Minute, func() error {
				if got, err := survivor.state.List(shard); err != nil || !slices.Equal(got, want) {
					return fmt.Errorf("shard %d has %q, want %q: %w", shard, got, want, err)
				}
				return nil
			})
		}
	})
}
