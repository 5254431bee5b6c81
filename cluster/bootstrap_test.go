package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/placement"
)

// Three new nodes form one cluster with three replicas of every group.
func TestBootstrapThreeNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.startAsync("a", Network{BootstrapExpect: 3})
		for _, name := range []string{"b", "c"} {
			m.startAsync(name, Network{BootstrapExpect: 3, Join: []string{a.address()}})
		}
		for _, name := range []string{"a", "b", "c"} {
			if err := m.nodes[name].wait(); err != nil {
				t.Fatalf("start %s: %v", name, err)
			}
		}
		m.eventually("three replicas of all", time.Minute, func() error { return m.settled("a", "b", "c") })
		for shard := range placement.ShardID(m.shards) {
			if err := m.put(shard, fmt.Sprint("first ", shard)); err != nil {
				t.Error(err)
			}
		}
		for _, n := range m.up() {
			if n.ClusterID() != a.ClusterID() {
				t.Errorf("%s is in cluster %s, a in %s", n.name, n.ClusterID(), a.ClusterID())
			}
		}
	})
}

// A node that has Join addresses but no BootstrapExpect waits indefinitely for a cluster to appear.
func TestJoinOnlyNodeNeverBootstraps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		b := m.startAsync("b", Network{Join: []string{"10.0.0.2:7946"}})
		time.Sleep(time.Hour)
		select {
		case err := <-b.opened:
			t.Fatalf("a node that may only join has started: %v", err)
		default:
		}
		a := m.run("a", Network{})
		if a.address() != "10.0.0.2:7946" {
			t.Fatalf("a is at %s", a.address())
		}
		if err := b.wait(); err != nil {
			t.Fatal(err)
		}
		if a.ClusterID() != b.ClusterID() {
			t.Errorf("b is in cluster %s, a in %s", b.ClusterID(), a.ClusterID())
		}
		m.eventually("two replicas", time.Minute, func() error { return m.settled("a", "b") })
	})
}

// Rolling and full restarts keep the cluster ID and all acknowledged writes.
func TestRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.startAsync("a", Network{BootstrapExpect: 3})
		seeds := []string{a.address(), "10.0.0.2:7946", "10.0.0.3:7946"}
		for _, name := range []string{"b", "c"} {
			m.startAsync(name, Network{BootstrapExpect: 3, Join: seeds})
		}
		for _, n := range m.nodes {
			if err := n.wait(); err != nil {
				t.Fatal(err)
			}
		}
		m.eventually("three replicas of all", time.Minute, func() error { return m.settled("a", "b", "c") })
		id := a.ClusterID()
		load := m.startLoad(m.up()...)
		time.Sleep(time.Second)
		for _, name := range []string{"b", "a", "c"} {
			n := m.nodes[name]
			load.remove(n)
			n.halt()
			time.Sleep(5 * time.Second)
			network := Network{BootstrapExpect: 3}
			for _, other := range m.up() {
				network.Join = append(network.Join, other.address())
			}
			m.run(name, network)
			load.add(n)
			if n.ClusterID() != id {
				t.Fatalf("%s is in cluster %s after a restart, want %s", name, n.ClusterID(), id)
			}
			m.eventually(name+" is back", time.Minute, func() error { return m.settled("a", "b", "c") })
		}
		load.stopAndCheck(true)

		for _, n := range m.nodes { // all at once
			n.halt()
		}
		time.Sleep(time.Minute)
		network := Network{BootstrapExpect: 3}
		for _, name := range []string{"a", "b", "c"} {
			n := m.startAsync(name, network)
			network.Join = append(network.Join, n.address())
		}
		for _, n := range m.nodes {
			if err := n.wait(); err != nil {
				t.Fatal(err)
			}
		}
		m.eventually("all are back", time.Minute, func() error { return m.settled("a", "b", "c") })
		for shard := range placement.ShardID(m.shards) {
			if err := m.sameState(shard, load.acked[shard], load.unknown); err != nil {
				t.Error(err)
			}
		}
	})
}

// Five nodes with BootstrapExpect set to 3 form a single cluster, despite random start times and
// partitions.
func TestBootstrapRaces(t *testing.T) {
	for seed := range seedCount(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			m := newTestCluster(t)
			m.shards = 1
			defer m.close()
			names := []string{"a", "b", "c", "d", "e"}
			random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			var join []string
			for i := range names {
				join = append(join, fmt.Sprintf("10.0.0.%d:7946", i+1))
			}
			for _, name := range names {
				m.startAsync(name, Network{BootstrapExpect: 3, Join: join})
				time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
				one, other := m.nodes[names[0]], m.nodes[name]
				if random.IntN(2) == 0 {
					m.gossip.Cut(one.endpoint, other.endpoint, true)
					time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
					m.gossip.Cut(one.endpoint, other.endpoint, false)
				}
				if random.IntN(3) == 0 {
					m.links.Cut(names[0], name, true)
					time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
					m.links.Cut(names[0], name, false)
				}
			}
			ids := map[string]bool{}
			for _, n := range m.nodes {
				if err := n.wait(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				ids[n.ClusterID()] = true
			}
			if len(ids) != 1 {
				t.Fatalf("seed %d: %d clusters formed", seed, len(ids))
			}
			m.eventually("control group complete", time.Minute, func() error { return m.controlSettled("a", "b", "c", "d", "e") })
		})
	}
}

func TestBootstrapTwoCandidates(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	if ids := raceCandidates(t, fault.Set{}); len(ids) != 1 {
		t.Errorf("%d clusters formed, want 1", len(ids))
	}
}

// If a node may promise more than once, two clusters form.
func TestBootstrapCatchesDoublePromise(t *testing.T) {
	requireFaults(t)
	if testing.Short() {
		t.Skip("slow")
	}
	if ids := raceCandidates(t, fault.Of(fault.PromiseAll)); len(ids) != 2 {
		t.Errorf("%d clusters formed with the injected bug, want 2", len(ids))
	}
}

// raceCandidates starts candidate a while candidate b is collecting promises, and returns the IDs
// of the resulting clusters.
func raceCandidates(t *testing.T, f fault.Set) map[string]bool {
	t.Helper()
	ids := make(map[string]bool)
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.faults = f
		m.shards = 1
		defer m.close()
		join := []string{"10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"}
		m.startAsync("c", Network{BootstrapExpect: 3})
		m.startAsync("d", Network{BootstrapExpect: 3, Join: join[:1]})
		time.Sleep(time.Second)
		m.links.SetDelay(func(string, string) time.Duration { return 500 * time.Millisecond })
		m.startAsync("b", Network{BootstrapExpect: 3, Join: join[:2]})
		time.Sleep(300 * time.Millisecond)
		m.startAsync("a", Network{BootstrapExpect: 3, Join: join})
		time.Sleep(5 * time.Second)
		m.links.SetDelay(func(string, string) time.Duration { return time.Millisecond })
		time.Sleep(5 * time.Minute)
		for _, n := range m.nodes {
			select {
			case err := <-n.opened:
				if err != nil {
					t.Errorf("start %s: %v", n.name, err)
				} else {
					ids[n.ClusterID()] = true
				}
			default: // still waiting for its candidate
			}
		}
	})
	return ids
}

// A node stays in its own cluster even if one of its join addresses belongs to another cluster.
func TestTwoClustersDoNotMix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a, x := m.run("a", Network{}), m.run("x", Network{})
		b := m.run("b", Network{Join: []string{a.address()}})
		y := m.run("y", Network{Join: []string{x.address()}})
		if a.ClusterID() == x.ClusterID() || a.ClusterID() != b.ClusterID() || x.ClusterID() != y.ClusterID() {
			t.Fatalf("clusters of a, b, x, y are %s, %s, %s, %s", a.ClusterID(), b.ClusterID(), x.ClusterID(), y.ClusterID())
		}
		b.halt()
		m.run("b", Network{Join: []string{x.address(), a.address()}})
		time.Sleep(time.Minute)
		for _, pair := range [][2]*clusterNode{{a, x}, {b, x}, {x, a}, {y, b}} {
			table := pair[0].Node.control.Table()
			if _, ok := table.Nodes[pair[1].name]; ok {
				t.Errorf("the cluster of %s has %s", pair[0].name, pair[1].name)
			}
			if pair[0].Node.peers.members.IsAlive(pair[1].dir.ID()) {
				t.Errorf("%s sees %s of the other cluster", pair[0].name, pair[1].name)
			}
		}
		if b.ClusterID() != a.ClusterID() {
			t.Errorf("b is in cluster %s, want %s", b.ClusterID(), a.ClusterID())
		}
	})
}

// A node with a duplicate name fails to start or, with WaitForName, waits until the name is free.
func TestDuplicateNodeName(t *testing.T) {
	dir, err := datadir.Open(vfs.NewMem(), testDir, "n1", "")
	if err != nil {
		t.Fatal(err)
	}
	taken := true
	f := &bootstrapper{
		dir: dir, network: &Network{Join: []string{"n2"}}, promises: &promiseStore{dir: dir}, members: func() []gossip.Member { return nil },
		nameConflict: func() (gossip.Member, bool) { return gossip.Member{Node: "n1", PeerAddr: "10.0.0.1:7000"}, taken },
		ping:         func(context.Context, gossip.Member) bool { return true },
	}
	if _, _, err := f.attempt(t.Context()); !errors.Is(err, ErrNameTaken) {
		t.Errorf("a node with a taken name: %v, want ErrNameTaken", err)
	}
	f.network.WaitForName = true
	if _, waitingFor, err := f.attempt(t.Context()); err != nil || !strings.Contains(waitingFor, "10.0.0.1:7000") {
		t.Errorf("with WaitForName: %v, waiting for %q, want the other node's address", err, waitingFor)
	}
	taken = false
	if _, waitingFor, err := f.attempt(t.Context()); err != nil || waitingFor != "a node that belongs to a cluster" {
		t.Errorf("with a free name: %v, waiting for %q, want it to look for a cluster", err, waitingFor)
	}
}

// If a candidate loses its disk, a node that promised to join it fails with ErrPromiseLost. That
// node can start again once its promise file is deleted.
func TestPromiseLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.startAsync("a", Network{BootstrapExpect: 3, Join: []string{"10.0.0.2:7946", "10.0.0.3:7946"}})
		b := m.startAsync("b", Network{BootstrapExpect: 3, Join: []string{a.address()}})
		m.links.Cut("a", "c", true) // node a cannot get a promise from node c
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
