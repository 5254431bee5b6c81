package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// A drained node never becomes a shard's owner. This holds even if the current owner is unaware of
// the drain, and after the drained node has left gossip.
func TestDrainedNodeDeclinesOwnership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		time.Sleep(time.Second)
		n := m.nodes["b"]
		if err := n.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		for shard := range placement.ShardID(m.shards) {
			for _, other := range []string{"a", "c"} {
				owner := m.nodes[other]
				if _, err := owner.Ownership(shard); err != nil {
					continue
				}
				if err := owner.replicas.get(shard).HandOver(t.Context(), "b"); err == nil {
					t.Errorf("%s could hand shard %d over to b, which drains", other, shard)
				}
			}
		}
		n.Leave()
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			for shard := range placement.ShardID(m.shards) {
				if _, err := n.Ownership(shard); err == nil {
					t.Fatalf("b has got shard %d back", shard)
				}
			}
		}
		m.eventually("all shards have owners", 5*time.Second, func() error {
			for shard := range placement.ShardID(m.shards) {
				_, a := m.nodes["a"].Ownership(shard)
				_, c := m.nodes["c"].Ownership(shard)
				if a != nil && c != nil {
					return fmt.Errorf("shard %d has none", shard)
				}
			}
			return nil
		})
	})
}

// A rolling restart with drains causes no failed writes and no unknown outcomes.
func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		load := m.startLoad(m.up()...)
		time.Sleep(time.Second)
		for _, name := range []string{"a", "b", "c"} {
			n := m.nodes[name]
			if err := n.Drain(t.Context()); err != nil {
				t.Errorf("Drain of %s = %v", name, err)
			}
			time.Sleep(20 * time.Second)
			for shard := range placement.ShardID(m.shards) {
				if _, err := n.Ownership(shard); err == nil {
					t.Errorf("%s has got shard %d back", name, shard)
				}
			}
			load.remove(n)
			n.halt()
			time.Sleep(5 * time.Second)
			m.run(name, m.join())
			load.add(n)
			m.eventually(name+" is back", time.Minute, func() error { return m.settled("a", "b", "c") })
		}
		load.stopAndCheck(false)
	})
}

// The control leader transfers leadership to a reachable voter, not to one that was just isolated.
func TestDrainWithUnreachableVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		time.Sleep(time.Second)
		leader, _ := m.nodes["a"].Node.control.Leader()
		for _, server := range m.nodes[leader].Node.control.Table().Configuration.Servers {
			away, err := replica.Parse(raft.ServerID(server.ID))
			if err != nil || away.Node == leader {
				continue
			}
			m.links.Isolate(away.Node, true)
			began := time.Now()
			if err := m.nodes[leader].Drain(t.Context()); err != nil {
				t.Errorf("Drain of %s while %s is away = %v", leader, away.Node, err)
			}
			if took := time.Since(began); took > time.Second {
				t.Errorf("Drain took %v", took)
			}
			m.links.Isolate(away.Node, false)
			return
		}
	})
}

// Nodes that drain at the same time do not wait for each other or for a stopped node.
func TestDrainAllNodes(t *testing.T) {
	for _, gone := range []string{"", "c"} {
		t.Run("gone: "+gone, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTestCluster(t)
				defer m.close()
				m.formThree()
				if gone != "" {
					m.nodes[gone].halt()
				}
				time.Sleep(5 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				began := time.Now()
				var draining sync.WaitGroup
				for _, n := range m.up() {
					draining.Go(func() {
						n.Drain(ctx) // fails for lack of a successor
					})
				}
				draining.Wait()
				if took := time.Since(began); took > 2*DefaultHeartbeatTimeout {
					t.Errorf("they drained for %v", took)
				}
			})
		})
	}
}
