package cluster

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// The cluster scales from 1 to 3 to 5 to 3 nodes under load. No write fails or is lost, and no data
// remains on removed nodes.
func TestGrowAndShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.shards = 8
		defer m.close()
		a := m.run("a", Network{})
		seed := Network{Join: []string{a.address()}}
		load := m.startLoad(a)
		time.Sleep(time.Second)

		for _, name := range []string{"b", "c"} {
			load.add(m.run(name, seed))
		}
		m.eventually("three nodes", time.Minute, func() error { return m.settled("a", "b", "c") })
		for _, name := range []string{"d", "e"} {
			load.add(m.run(name, seed))
		}
		m.eventually("five nodes", 2*time.Minute, func() error { return m.settled("a", "b", "c", "d", "e") })
		time.Sleep(5 * time.Second)

		for _, name := range []string{"a", "d"} { // node a formed the cluster
			if err := m.nodes["c"].Decommission(t.Context(), placement.NodeID(name), false); err != nil {
				t.Fatalf("Decommission(%s): %v", name, err)
			}
		}
		m.eventually("three nodes again", 2*time.Minute, func() error { return m.shardsSettled("b", "c", "e") })
		for _, name := range []string{"a", "d"} {
			load.remove(m.nodes[name])
		}
		time.Sleep(5 * time.Second)
		load.stopAndCheck(false)
		for _, name := range []string{"a", "d"} {
			m.nodes[name].halt()
		}
		m.eventually("remaining nodes settled", time.Minute, func() error { return m.settled("b", "c", "e") })
		if err := m.nodes["b"].Decommission(t.Context(), "c", false); err == nil {
			t.Error("Decommission of one of three without force = nil, want an error")
		}
		want := map[placement.NodeID]string{"b": "in", "c": "in", "e": "in"}
		for name := range want {
			if got, err := m.nodes[string(name)].Membership(t.Context()); err != nil || !maps.Equal(got.Nodes, want) {
				t.Errorf("Membership() on %s = %v, %v, want %v", name, got, err, want)
			}
		}
		for name := range want {
			m.partition(string(name), true, false)
		}
		for name := range want {
			if got, err := m.nodes[string(name)].Membership(t.Context()); err == nil {
				t.Errorf("Membership() on the isolated node %s = %v, want an error", name, got)
			}
		}
	})
}

// The checks of TestGrowAndShrink must detect replicas that are deleted before they leave their
// group. Shards move differently in each run, so the test tries several times.
func TestRebalanceCatchesEarlyDrop(t *testing.T) {
	requireFaults(t)
	if testing.Short() {
		t.Skip("slow")
	}
	for range 10 {
		if dropAtOnce(t) {
			return
		}
	}
	t.Error("injected bug not detected in 10 runs")
}

// dropAtOnce reports whether the injected bug was detected.
func dropAtOnce(t *testing.T) (harm bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.faults = fault.Of(fault.DeleteReplicaEarly)
		defer m.close()
		m.run("a", Network{})
		for _, name := range []string{"b", "c", "d", "e"} {
			m.run(name, m.join())
		}
		time.Sleep(2 * time.Minute)
		harm = m.shardsSettled("a", "b", "c", "d", "e") != nil
	})
	return harm
}

// A cluster grows and shrinks under load without losing writes while nodes, including the control
// leader, are partitioned.
func TestRebalanceUnderPartitions(t *testing.T) {
	for seed := range seedCount(6) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 3))
			m := newTestCluster(t)
			defer m.close()
			m.formThree()
			load := m.startLoad(m.up()...)
			fault := func() {
				t.Helper()
				names := []string{"a", "b", "c"}
				name := names[random.IntN(len(names))]
				if leader, _ := m.nodes["a"].Node.control.Leader(); leader != "" && random.IntN(2) == 0 {
					name = leader
				}
				time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond)
				m.partition(name, true, random.IntN(2) == 0)
				time.Sleep(time.Duration(random.IntN(8000)) * time.Millisecond)
				m.partition(name, false, false)
			}
			for _, name := range []string{"d", "e"} {
				load.add(m.run(name, m.join()))
				fault()
				fault()
			}
			m.eventually(fmt.Sprint("seed ", seed, ": five nodes"), 3*time.Minute, func() error { return m.settled("a", "b", "c", "d", "e") })
			for _, name := range []string{"a", "e"} {
				if err := m.nodes["c"].Decommission(t.Context(), placement.NodeID(name), false); err != nil {
					t.Fatalf("seed %d: decommission %s: %v", seed, name, err)
				}
				fault()
			}
			m.eventually(fmt.Sprint("seed ", seed, ": three nodes"), 3*time.Minute, func() error { return m.shardsSettled("b", "c", "d") })
			load.stopAndCheck(true)
		})
	}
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
		wait := time.Hour
		if testing.Short() {
			wait = 2 * time.Minute // other nodes start from their saved table after 20 s
		}
		time.Sleep(wait)
		select {
		case err := <-d.opened:
			t.Fatalf("a decommissioned node without peers has started, with error %v", err)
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

// A new replica of a busy shard needs one snapshot, although the log is compacted several times while that
// is sent. Until it has the snapshot it does not count as caught up, and the overview shows the progress.
func TestPacedCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batches, batchBytes, bytesPerSecond = 160, 128 << 10, 1 << 20
		m := newTestCluster(t)
		defer m.close()
		var snapshots atomic.Int64
		m.shards, m.snapshotEntries = 1, 16
		m.events.SnapshotSent = func(placement.ShardID, int64, time.Duration, error) { snapshots.Add(1) }
		a := m.run("a", Network{RebalanceRate: bytesPerSecond})
		write := func() {
			if err := m.put(0, strings.Repeat("x", batchBytes)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(200 * time.Millisecond)
		}
		for range batches {
			write()
		}
		began := time.Now()
		m.run("b", m.join())
		var halfway *RebalanceOverview
		for caughtUp := false; !caughtUp; write() {
			if time.Since(began) > time.Minute {
				t.Fatalf("the new replica has not caught up after %d snapshots", snapshots.Load())
			}
			if p := a.Overview(t.Context()).Rebalance; halfway == nil && p != nil && 2*p.CopiedBytes > p.TotalBytes {
				halfway = p
			}
			r, err := m.reportOf(0)
			behind := func(r raftlib.ReplicaReport) bool { return !r.CaughtUp }
			caughtUp = err == nil && len(r.Replicas) == 2 && !slices.ContainsFunc(r.Replicas, behind)
		}
		if took, want := time.Since(began), batches*batchBytes/bytesPerSecond*time.Second; took < want*9/10 || snapshots.Load() != 1 {
			t.Errorf("the replica caught up after %v and %d snapshots, want at least %v and 1", took, snapshots.Load(), want)
		}
		if halfway == nil || halfway.TotalBytes < batches*batchBytes || *halfway.SecondsLeft < 5 || *halfway.SecondsLeft > 25 {
			t.Errorf("halfway, the progress was %+v, want a total of over 20 MiB and 5 to 25 s left", halfway)
		}
		m.eventually("no progress is shown", time.Minute, func() error {
			if p := a.Overview(t.Context()).Rebalance; p != nil {
				return fmt.Errorf("%+v", p)
			}
			return nil
		})
	})
}
