package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/placement"
)

// copyDisk copies the disk of a stopped node and returns a function that puts the copy back.
func (n *clusterNode) copyDisk() (restore func()) {
	t := n.cluster.t
	t.Helper()
	fs, store := vfs.NewMem(), control.NewMemoryStore()
	_, err := vfs.Clone(n.fs, fs, testDir, testDir)
	first, _ := n.control.FirstIndex()
	last, _ := n.control.LastIndex()
	for index := first; index <= last; index++ {
		entry := &raft.Log{}
		err = errors.Join(err, n.control.GetLog(index, entry), store.StoreLog(entry))
	}
	for _, key := range [][]byte{[]byte(raftlib.CurrentTerm), []byte(raftlib.VoteTerm)} {
		value, _ := n.control.GetUint64(key)
		err = errors.Join(err, store.SetUint64(key, value))
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() { n.fs, n.control = fs, store }
}

// stopAll stops every node without handing shards over.
func (m *testCluster) stopAll() {
	for _, n := range m.nodes {
		n.halt()
	}
	time.Sleep(time.Minute)
}

// runAll starts the named nodes together and waits for them.
func (m *testCluster) runAll(names ...string) {
	m.t.Helper()
	network := m.join()
	for _, name := range names {
		network.Join = append(slices.Clone(network.Join), m.startAsync(name, network).address())
	}
	for _, name := range names {
		if err := m.nodes[name].wait(); err != nil {
			m.t.Fatalf("start %s: %v", name, err)
		}
	}
}

// putAll writes a batch to every shard count times, and returns the batches of one shard.
func (m *testCluster) putAll(batch string, count int) []string {
	m.t.Helper()
	for shard := range placement.ShardID(m.shards) {
		for range count {
			if err := m.put(shard, batch); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	return slices.Repeat([]string{batch}, count)
}

// allHold checks that the cluster has settled and that every replica holds exactly these batches.
func (m *testCluster) allHold(want []string, names ...string) error {
	for shard := range placement.ShardID(m.shards) {
		if err := m.sameState(shard, want, nil); err != nil {
			return err
		}
	}
	return m.settled(names...)
}

// keptShards returns how many of the node's set-aside replicas contain the batch.
func (n *clusterNode) keptShards(batch string) (count int) {
	t := n.cluster.t
	t.Helper()
	dir := setaside.New(n.fs, testDir+"/"+setaside.Name, nil)
	names, err := dir.Replicas()
	for _, name := range names {
		var content []byte
		err = errors.Join(err, dir.ReadState(name, func(r io.Reader) (err error) {
			content, err = io.ReadAll(r)
			return err
		}), dir.ReadLog(name, func(entry *raft.Log) error {
			content = append(content, entry.Data...)
			return nil
		}))
		count += btoi(bytes.Contains(content, []byte(batch)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return count
}

// rollback describes two histories. Node a keeps the first. Nodes b and c are replaced by older
// copies and write the second.
type rollback struct {
	name            string
	starts, writes  [2]int // of each history
	snapshotEntries int64
}

// fork writes both histories and returns the batches of the second. It leaves b and c running.
func (r rollback) fork(m *testCluster) (want []string) {
	m.snapshotEntries = r.snapshotEntries
	m.formThree()
	want = m.putAll("common", 1)
	m.stopAll()
	restoreB, restoreC := m.nodes["b"].copyDisk(), m.nodes["c"].copyDisk()
	for range r.starts[0] {
		m.runAll("a", "b", "c")
		m.putAll("first history", r.writes[0])
		time.Sleep(3 * time.Second) // node a learns that the writes have committed
		m.stopAll()
	}
	restoreB()
	restoreC()
	for range r.starts[1] {
		m.stopAll()
		m.runAll("b", "c")
		want = append(want, m.putAll("second history", r.writes[1])...)
	}
	return want
}

func TestDivergedReplicaIsSetAside(t *testing.T) {
	for _, r := range []rollback{
		{name: "same index and term", starts: [2]int{1, 1}, writes: [2]int{1, 1}},
		{name: "longer log", starts: [2]int{1, 1}, writes: [2]int{20, 1}},
		{name: "higher term", starts: [2]int{4, 1}, writes: [2]int{1, 20}},
		{name: "lower term", starts: [2]int{1, 3}, writes: [2]int{1, 1}},
		{name: "truncated logs", starts: [2]int{1, 2}, writes: [2]int{100, 200}, snapshotEntries: 20},
	} {
		t.Run(r.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTestCluster(t)
				defer m.close()
				if r.snapshotEntries > 0 {
					m.faults = fault.Of(fault.ShortLog)
				}
				want := r.fork(m)
				m.runAll("a")
				a := m.nodes["a"]
				m.eventually("equal replicas", time.Minute, func() error {
					for shard := range placement.ShardID(m.shards) {
						_, err := a.Ownership(shard)
						if got, _ := a.state.List(uint32(shard)); err == nil && slices.Contains(got, "first history") {
							t.Fatalf("a owns shard %d with the diverged replica", shard)
						}
					}
					return m.allHold(want, "a", "b", "c")
				})
				if got := a.keptShards("first history"); got != m.shards {
					t.Errorf("a kept the writes of %d shards, want %d", got, m.shards)
				}
				for _, n := range m.nodes["b"].Overview(t.Context()).Nodes {
					if want := m.shards * btoi(n.Name == "a"); *n.SetAside != want {
						t.Errorf("%s reports %d replicas set aside, want %d", n.Name, *n.SetAside, want)
					}
				}

				// The rebuilt replicas are full members, and the report ends when the copies are deleted.
				m.nodes["b"].halt()
				m.putAll("afterwards", 1)
				if err := a.WriteMetadata(t.Context(), "afterwards", 0, []byte("x")); err != nil {
					t.Error(err)
				}
				if err := a.fs.RemoveAll(testDir + "/" + setaside.Name); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * reconcileRetryInterval)
				if got := a.Status().SetAside; got != 0 {
					t.Errorf("SetAside = %d after the copies were deleted", got)
				}
			})
		})
	}
}

func TestRollbackDetectsIgnoredHistory(t *testing.T) {
	requireFaults(t)
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.faults = fault.Of(fault.IgnoreHistory)
		want := rollback{starts: [2]int{1, 1}, writes: [2]int{1, 1}}.fork(m)
		m.runAll("a")
		time.Sleep(time.Minute)
		if m.allHold(want, "a", "b", "c") == nil {
			t.Error("the replicas are equal although nobody compared their histories")
		}
	})
}

// While the two histories have one replica each, neither has a quorum, and nothing is set aside.
func TestDivergenceNeedsQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		failed := make(chan error, 3)
		m.events.Failed = func(err error) { failed <- err }
		want := rollback{starts: [2]int{3, 1}, writes: [2]int{5, 1}}.fork(m)
		time.Sleep(3 * time.Second)
		m.nodes["c"].halt()
		time.Sleep(3 * time.Second)
		m.runAll("a")
		time.Sleep(time.Minute)
		for shard := range placement.ShardID(m.shards) {
			if _, err := m.reportOf(shard); err == nil {
				t.Errorf("shard %d has an owner", shard)
			}
		}
		for _, n := range m.up() {
			if got := n.Status().SetAside; got > 0 {
				t.Errorf("%s has set aside %d replicas", n.name, got)
			}
		}

		// Node a is running when it learns that its control replica has diverged, so it must restart.
		m.runAll("c")
		m.eventually("a fails", time.Minute, func() error {
			if len(failed) == 0 {
				return errors.New("no node has failed")
			}
			return nil
		})
		if err := <-failed; !errors.Is(err, ErrDiverged) {
			t.Errorf("Failed(%v), want ErrDiverged", err)
		}
		m.nodes["a"].halt()
		m.runAll("a")
		m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
		if got := m.nodes["a"].keptShards("first history"); got != m.shards {
			t.Errorf("a kept the writes of %d shards, want %d", got, m.shards)
		}
	})
}

// If both other nodes have every committed entry, an older copy of one node only lags. It catches up,
// and nothing is lost or set aside.
func TestRollbackOfMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		m.stopAll()
		restore := m.nodes["c"].copyDisk()
		m.runAll("a", "b", "c")
		want := m.putAll("kept", 3)
		// An entry that only c and one other node have would make the rollback a real divergence.
		m.nodes["c"].halt()
		want = append(want, m.putAll("on a and b", 1)...)
		m.stopAll()
		restore()
		m.runAll("a", "b", "c")
		m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
		for _, n := range m.up() {
			if got := n.Status().SetAside; got > 0 {
				t.Errorf("%s has set aside %d replicas", n.name, got)
			}
		}
	})
}

// In the first history a fourth node joins, and replicas move from node a to it. The cluster table
// of the second history still lists those replicas on a.
func TestRollbackOfPlacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.shards = 8
		m.formThree()
		want := m.putAll("common", 1)
		m.stopAll()
		restoreB, restoreC := m.nodes["b"].copyDisk(), m.nodes["c"].copyDisk()
		m.runAll("a", "b", "c", "d")
		m.eventually("replicas moved", time.Minute, func() error {
			if got := len(m.nodes["a"].replicas.all()); got == m.shards {
				return fmt.Errorf("a has %d replicas", got)
			}
			return m.settled("a", "b", "c", "d")
		})
		m.stopAll()
		restoreB()
		restoreC()
		m.runAll("b", "c")
		want = append(want, m.putAll("second history", 1)...)
		m.runAll("a")
		m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
	})
}
