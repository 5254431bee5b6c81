package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// formThree forms a cluster of nodes a, b and c.
func (m *testCluster) formThree() {
	m.t.Helper()
	a := m.startAsync("a", Network{BootstrapExpect: 3})
	for _, name := range []string{"b", "c"} {
		m.startAsync(name, Network{BootstrapExpect: 3, Join: []string{a.address()}})
	}
	for _, n := range m.nodes {
		if err := n.wait(); err != nil {
			m.t.Fatal(err)
		}
	}
	m.eventually("three replicas of all", time.Minute, func() error { return m.settled("a", "b", "c") })
}

// join returns a Network whose seeds are all running nodes.
func (m *testCluster) join() Network {
	var network Network
	for _, n := range m.up() {
		network.Join = append(network.Join, n.address())
	}
	return network
}

// Each node in turn loses its disk under load, rejoins and recovers its replicas.
func TestLostDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		load := m.startLoad(m.up()...)
		time.Sleep(time.Second)
		for _, name := range []string{"a", "b", "c"} {
			n := m.nodes[name]
			load.remove(n)
			n.halt()
			n.loseDisk()
			time.Sleep(10 * time.Second)
			network := m.join()
			network.BootstrapExpect = 3
			m.run(name, network)
			load.add(n)
			m.eventually(name+" has its replicas again", 2*time.Minute, func() error { return m.settled("a", "b", "c") })
		}
		load.stopAndCheck(true)
	})
}

// Shards whose only voter lost its disk are reported as lost and are not recreated.
func TestLostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		m.run("b", m.join())
		m.eventually("two nodes", time.Minute, func() error { return m.settled("a", "b") })
		m.eventually("preferred owners", time.Minute, m.checkPreferredOwners)
		// With two nodes, b is the only voter of its preferred shards.
		var preferred []placement.ShardID
		for shard := range placement.ShardID(m.shards) {
			if a.Node.control.Table().Shards[shard].Wanted[0] == "b" {
				preferred = append(preferred, shard)
			}
		}
		if len(preferred) == 0 || len(preferred) == m.shards {
			t.Fatalf("b is the preferred owner of %d of %d shards", len(preferred), m.shards)
		}
		b := m.nodes["b"]
		b.halt()
		b.loseDisk()
		time.Sleep(10 * time.Second)
		m.run("b", m.join())
		m.eventually("lost shards are reported", time.Minute, func() error {
			for _, shard := range preferred {
				found := false
				for _, move := range a.Status().Moves.Steps {
					found = found || move.Shard == shard && move.Step == placement.StepLost
				}
				if !found {
					return fmt.Errorf("shard %d of %v is not reported as lost: %+v", shard, preferred, a.Status().Moves)
				}
			}
			return nil
		})
		time.Sleep(time.Minute)
		for _, shard := range preferred {
			if _, err := m.reportOf(shard); err == nil {
				t.Errorf("lost shard %d has an owner", shard)
			}
		}
		for shard := range placement.ShardID(m.shards) {
			if a.Node.control.Table().Shards[shard].Wanted[0] == "a" {
				if err := m.put(shard, "still"); err != nil {
					t.Errorf("shard %d of a: %v", shard, err)
				}
			}
		}
	})
}

// A dead node is replaced only after the grace period, and gets replicas again when it returns.
func TestGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.grace = time.Minute
		defer m.close()
		m.formThree()
		m.run("d", m.join())
		all := []string{"a", "b", "c", "d"}
		m.eventually("four nodes", time.Minute, func() error { return m.settled(all...) })
		load := m.startLoad(m.up()...)
		gone := m.nodes["b"]
		load.remove(gone)
		gone.halt()
		time.Sleep(40 * time.Second)
		for shard := range placement.ShardID(m.shards) {
			for _, n := range m.up() {
				wanted := n.Node.control.Table().Shards[shard]
				if state := n.Node.control.Table().Nodes["b"].State; state != table.In {
					t.Fatalf("after 40 s of a minute shard %d is wanted at %v, b is %q", shard, wanted, state)
				}
			}
		}
		m.eventually("b is replaced", 2*time.Minute, func() error { return m.shardsSettled("a", "c", "d") })
		m.run("b", m.join())
		load.add(gone)
		m.eventually("b holds shards again", 5*time.Minute, func() error {
			if err := m.settled(all...); err != nil {
				return err
			}
			for i := range gone.replicas.groups {
				if gone.replicas.groups[i].Load() != nil {
					return nil
				}
			}
			return errors.New("b holds nothing")
		})
		load.stopAndCheck(true)
	})
}

// A decommissioned node cannot restart with its old directory, but can rejoin with an empty one.
func TestDecommissioned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		d := m.run("d", m.join())
		m.eventually("four nodes", time.Minute, func() error { return m.settled("a", "b", "c", "d") })
		if err := d.Decommission(t.Context(), "d", false); err != nil {
			t.Fatal(err)
		}
		m.eventually("d has nothing", 2*time.Minute, func() error { return m.shardsSettled("a", "b", "c") })
		m.eventually("d is forgotten", time.Minute, func() error {
			if n := len(m.nodes["a"].Node.control.Table().Nodes); n != 3 {
				return fmt.Errorf("the table has %d nodes", n)
			}
			return nil
		})
		d.halt()
		time.Sleep(time.Minute)
		d = m.startAsync("d", m.join())
		if err := d.wait(); !errors.Is(err, control.ErrDecommissioned) {
			t.Fatalf("start of a decommissioned node = %v, want control.ErrDecommissioned", err)
		}
		d.loseDisk()
		m.run("d", m.join())
		m.eventually("d is back", time.Minute, func() error { return m.settled("a", "b", "c", "d") })
	})
}

// A decommissioned node without reachable peers does not start from its saved table. It fails as
// soon as it reaches the cluster.
func TestDecommissionedNodeWithoutPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		d := m.run("d", m.join())
		m.eventually("four nodes", time.Minute, func() error { return m.settled("a", "b", "c", "d") })
		if err := d.Decommission(t.Context(), "d", false); err != nil {
			t.Fatal(err)
		}
		m.eventually("d has nothing", 2*time.Minute, func() error { return m.shardsSettled("a", "b", "c") })
		m.eventually("d is forgotten", time.Minute, func() error {
			if n := len(m.nodes["a"].Node.control.Table().Nodes); n != 3 {
				return fmt.Errorf("the table has %d nodes", n)
			}
			return nil
		})
		for _, name := range []string{"a", "b", "c", "d"} {
			m.nodes[name].halt()
		}
		d = m.startAsync("d", Network{Join: []string{"10.0.0.99:7946"}})
		time.Sleep(time.Hour)
		select {
		case err := <-d.opened:
			t.Fatalf("a decommissioned node that meets nobody has started, with error %v", err)
		default:
		}
		for _, name := range []string{"a", "b", "c"} {
			m.startAsync(name, Network{Join: []string{d.address()}})
		}
		if err := d.wait(); !errors.Is(err, control.ErrDecommissioned) {
			t.Fatalf("start of a decommissioned node = %v, want control.ErrDecommissioned", err)
		}
	})
}

// Replaying a dead node's gossip does not prevent its replacement.
func TestReplayedGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.grace = time.Minute
		m.formThree()
		m.gossip.Record(true)
		d := m.run("d", m.join())
		m.eventually("four nodes", time.Minute, func() error { return m.settled("a", "b", "c", "d") })
		m.gossip.Record(false)
		d.halt()
		began := time.Now()
		m.eventually("d is replaced", 3*m.grace, func() error {
			m.gossip.Replay()
			return m.shardsSettled("a", "b", "c")
		})
		if took := time.Since(began); took < m.grace {
			t.Errorf("d was replaced after %v, before the grace period of %v", took, m.grace)
		}
	})
}

// A candidate loses its disk after it has collected a promise.
func TestPromiseLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.startAsync("a", Network{BootstrapExpect: 3, Join: []string{"10.0.0.2:7946", "10.0.0.3:7946"}})
		b := m.startAsync("b", Network{BootstrapExpect: 3, Join: []string{a.address()}})
		m.links.Cut("a", "c", true) // the third promise does not come
		m.links.Cut("c", "a", true)
		c := m.startAsync("c", Network{BootstrapExpect: 3, Join: []string{a.address()}})
		time.Sleep(30 * time.Second)
		a.halt()
		a.loseDisk()
		m.links.Cut("a", "c", false)
		m.links.Cut("c", "a", false)
		time.Sleep(30 * time.Second)
		a = m.startAsync("a", Network{BootstrapExpect: 3, Join: []string{b.address(), c.address()}})
		err := b.wait()
		if !errors.Is(err, ErrPromiseLost) || !strings.Contains(err.Error(), testDir+"/"+promiseFile) {
			t.Fatalf("start of b = %v, want ErrPromiseLost with the file to delete", err)
		}
		if err := b.fs.Remove(testDir + "/" + promiseFile); err != nil {
			t.Fatal(err)
		}
		m.startAsync("b", Network{BootstrapExpect: 3, Join: []string{a.address(), c.address()}})
		for _, n := range m.nodes {
			if err := n.wait(); err != nil {
				t.Fatalf("start %s: %v", n.name, err)
			}
		}
		m.eventually("three nodes", time.Minute, func() error { return m.settled("a", "b", "c") })
	})
}

// checkPreferredOwners checks that every shard is on its preferred owner.
func (m *testCluster) checkPreferredOwners() error {
	for shard := range placement.ShardID(m.shards) {
		r, err := m.reportOf(shard)
		if err != nil {
			return err
		}
		leader, err := replica.Parse(r.Leader)
		if err != nil {
			return err
		}
		if preferred := m.up()[0].Node.control.Table().Shards[shard].Wanted[0]; leader.Node != preferred {
			return fmt.Errorf("shard %d is owned by %s, want %s", shard, leader.Node, preferred)
		}
	}
	return nil
}

// A node that lost its state store but kept its compacted log gets new replicas.
func TestLostState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.snapshotEntries = 20
		defer m.close()
		m.formThree()
		load := m.startLoad(m.up()...)
		time.Sleep(20 * time.Second)
		b := m.nodes["b"]
		load.remove(b)
		b.halt()
		if err := b.fs.RemoveAll(testDir + "/" + datadir.StateDir); err != nil {
			t.Fatal(err)
		}
		before := m.nodes["a"].Node.control.Table()
		m.run("b", m.join())
		load.add(b)
		m.eventually("b has new replicas", 2*time.Minute, func() error {
			for i := range b.replicas.groups {
				if g := b.replicas.groups[i].Load(); g == nil || g.Failed() != nil {
					return fmt.Errorf("b has no replica of shard %d", i)
				}
			}
			return m.settled("a", "b", "c")
		})
		load.stopAndCheck(true)
		now := m.nodes["a"].Node.control.Table()
		if now.Nodes["b"] != before.Nodes["b"] {
			t.Errorf("b is %+v in the table, was %+v", now.Nodes["b"], before.Nodes["b"])
		}
		for shard := range now.Shards {
			was, _ := before.Shards[shard].ReplicaOn("b", before.Nodes["b"].DirectoryID)
			is, _ := now.Shards[shard].ReplicaOn("b", now.Nodes["b"].DirectoryID)
			if was.Number == is.Number {
				t.Errorf("shard %d still has replica %d on b", shard, is.Number)
			}
		}
	})
}
