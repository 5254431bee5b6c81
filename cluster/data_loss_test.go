package cluster

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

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
		// In a two-node cluster, a shard's preferred owner is its only voter. Find the shards of
		// node b.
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
				for _, move := range a.Status().Rebalance.Steps {
					found = found || move.Shard == shard && move.Step == placement.StepLost
				}
				if !found {
					return fmt.Errorf("shard %d of %v is not reported as lost: %+v", shard, preferred, a.Status().Rebalance)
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
			for i := range m.shards {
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

// Startup detects a missing log. It also detects a missing state store if the log has been
// compacted.
func TestStartDetectsDataLoss(t *testing.T) {
	for _, tt := range []struct {
		name string
		lose string
	}{{"state", datadir.StateDir}, {"log", datadir.LogDir}} {
		t.Run(tt.name, func(t *testing.T) {
			fs := vfs.NewMem()
			cfg := testConfig(fs, control.NewMemoryStore())
			cfg.snapshotEntries = 10
			cut := make(chan struct{})
			var once sync.Once
			cfg.Events.SnapshotTaken = func(shard placement.ShardID, _ uint64, _ time.Duration, err error) {
				if shard == 0 && err == nil {
					once.Do(func() { close(cut) })
				}
			}
			n := startNode(t, cfg)
			for i := range 40 {
				if err := n.write(0, fmt.Sprint(i)); err != nil {
					t.Fatal(err)
				}
			}
			<-cut
			n.stop(t)
			if err := fs.RemoveAll(testDir + "/" + tt.lose); err != nil {
				t.Fatal(err)
			}
			if _, err := tryStart(t, cfg); !errors.Is(err, codec.ErrDataLoss) {
				t.Errorf("start without %s = %v, want ErrDataLoss", tt.lose, err)
			}
		})
	}
}

// If a shard has state but no log, startup fails. The state is kept, because it may be the last
// copy of acknowledged writes.
func TestStateWithoutLog(t *testing.T) {
	fs, control := vfs.NewMem(), control.NewMemoryStore()
	n := startNode(t, testConfig(fs, control))
	if err := n.write(2, "kept"); err != nil {
		t.Fatal(err)
	}
	number := n.replicas.get(2).ID().Number
	n.stop(t)
	dropLog(t, fs, n, number)
	for range 2 { // the first attempt must not have changed anything
		if again, err := tryStart(t, testConfig(fs, control)); !errors.Is(err, codec.ErrDataLoss) {
			if err == nil {
				again.stop(t)
			}
			t.Fatalf("start with a state that has no log = %v, want ErrDataLoss", err)
		}
	}
	state := batchlist.Open(t, fs, n.StateDir())
	defer state.Close(t)
	if got, err := state.List(2); err != nil || len(got) != 1 || got[0] != "kept" {
		t.Errorf("the state has %q, %v, want the acknowledged batches", got, err)
	}
}

// dropLog deletes the log of a replica of shard 2 on a stopped node.
func dropLog(t *testing.T, fs vfs.FS, n *testNode, number uint64) {
	t.Helper()
	db, err := raftlog.Open(raftlog.Config{
		FS: fs, Path: n.dir.Join(datadir.LogDir), Directory: n.dir.ID(), Log: n.cfg.Log, Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Drop(2, number), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// A replica that lost its log is replaced if the other replicas are intact. Its state is deleted
// only afterwards.
func TestLostLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		load := m.startLoad(m.up()...)
		time.Sleep(5 * time.Second)
		b := m.nodes["b"]
		load.remove(b)
		number := b.replicas.get(2).ID().Number
		was := b.testNode
		b.halt()
		dropLog(t, b.fs, was, number)
		m.run("b", m.join())
		load.add(b)
		m.eventually("b has another replica", 2*time.Minute, func() error {
			if g := b.replicas.get(2); g == nil || g.ID().Number == number {
				return errors.New("b has no new replica of shard 2")
			}
			return m.settled("a", "b", "c")
		})
		load.stopAndCheck(true)
	})
}
