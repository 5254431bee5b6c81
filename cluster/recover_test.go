package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/placement"
)

// recover plans a recovery on a stopped node, and carries it out if apply is set.
func (n *clusterNode) recover(apply bool, survivors ...string) RecoveryPlan {
	t := n.cluster.t
	t.Helper()
	r, err := PlanRecovery(testConfig(n.fs, n.control), survivors)
	if err != nil {
		t.Fatal(err)
	}
	if apply {
		err = r.Apply()
	}
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return r.Plan
}

// recoverShards recovers every shard without a quorum, and returns those that restarted empty.
func (n *clusterNode) recoverShards() (empty []placement.ShardID) {
	t := n.cluster.t
	t.Helper()
	for _, s := range n.Overview(t.Context()).Shards {
		best, ok := s.BestReplica()
		_, rejected := errors.AsType[*RecoveryError](n.RecoverShard(t.Context(), s.Shard, best.Number+1))
		if !rejected {
			t.Errorf("shard %d was recovered from a replica that is not its best", s.Shard)
		}
		if err := n.RecoverShard(t.Context(), s.Shard, best.Number); (err == nil) != s.Recoverable() {
			t.Fatalf("RecoverShard of shard %d, which is %s = %v", s.Shard, s.State, err)
		}
		if !ok && s.Recoverable() {
			empty = append(empty, s.Shard)
		}
	}
	return empty
}

func (m *testCluster) formFive() {
	m.t.Helper()
	m.shards = 16
	m.formThree()
	m.runAll("d", "e")
	m.eventually("five nodes", 2*time.Minute, func() error {
		if !slices.ContainsFunc(m.up(), func(n *clusterNode) bool { return n.Status().Rebalance.Settled }) {
			return errors.New("shards are moving")
		}
		return m.settled("a", "b", "c", "d", "e")
	})
}

// holdExcept is like allHold, but the listed shards must be empty.
func (m *testCluster) holdExcept(empty []placement.ShardID, want []string, names ...string) error {
	for shard := range placement.ShardID(m.shards) {
		want := want
		if slices.Contains(empty, shard) {
			want = nil
		}
		if err := m.sameState(shard, want, nil); err != nil {
			return err
		}
	}
	return m.settled(names...)
}

func TestRecoverFromOneOfThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		a, b, c := m.nodes["a"], m.nodes["b"], m.nodes["c"]
		if err := b.WriteMetadata(t.Context(), "deployment", 0, []byte("v1")); err != nil {
			t.Fatal(err)
		}
		want, original := m.putAll("acknowledged", 3), a.HistoryID()
		// The followers have logged the last write, but do not know that it is committed.
		b.halt()
		c.halt()
		restoreB := b.copyDisk()
		b.loseDisk()
		c.loseDisk()
		time.Sleep(10 * time.Second)
		if o := a.Overview(t.Context()); o.State != ConditionNoQuorum || o.Control != ConditionNoQuorum || a.Status().LostShards > 0 {
			t.Errorf("with two nodes down, the cluster is %s and its control group %s, want no_quorum", o.State, o.Control)
		}
		for _, name := range []string{"b", "c"} {
			m.startAsync(name, Network{BootstrapExpect: 3, Join: []string{a.address()}})
		}
		m.eventually("the loss is reported", time.Minute, func() error {
			o, s := a.Overview(t.Context()), a.Status()
			if o.State != ConditionLost || o.Control != ConditionLost || !o.Nodes[1].Emptied || !s.ControlLost || s.LostShards != m.shards {
				return fmt.Errorf("cluster %s, control group %s, %d shards lost", o.State, o.Control, s.LostShards)
			}
			return nil
		})

		a.halt()
		plan := a.recover(false)
		if plan.Epoch != 1 || !slices.Equal(plan.Removed, []string{"b", "c"}) || plan.Shards[0].Outcome != RecoveryRestarted {
			t.Errorf("plan = %+v", plan)
		}
		a.recover(true)
		if again := a.recover(true); again.Epoch != 1 {
			t.Errorf("a repeated recovery starts epoch %d, want 1", again.Epoch)
		}
		m.run("a", Network{Join: []string{b.address(), c.address()}}) // b and c have been waiting all along
		if err := errors.Join(b.wait(), c.wait()); err != nil {
			t.Fatal(err)
		}
		want = append(want, m.putAll("afterwards", 1)...)
		m.eventually("three replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
		if id := c.HistoryID(); original != c.ClusterID() || id == original || len(id) != len(original) || id != a.HistoryID() {
			t.Errorf("history ID %s before the recovery, and %s and %s after it; want a new one on both nodes", original, id, a.HistoryID())
		}
		if entries, _ := c.Metadata(); string(entries["deployment"].Body) != "v1" || c.Overview(t.Context()).Epoch != 1 {
			t.Errorf("c has metadata %v in epoch %d", entries, c.Overview(t.Context()).Epoch)
		}

		b.halt()
		restoreB()
		if err := m.startAsync("b", m.join()).wait(); !errors.Is(err, ErrStaleEpoch) {
			t.Errorf("start of a directory from before the recovery = %v, want ErrStaleEpoch", err)
		}
		m.stopAll()
		m.runAll("a", "c")
		m.putAll("after a restart", 1)
	})
}

// Nodes that were thought lost but kept running stop when they meet the recovered cluster.
func TestRecoveryStopsOldNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		failed := make(chan error, 3)
		m.events.Failed = func(err error) { failed <- err }
		m.formThree()
		want := m.putAll("common", 1)
		time.Sleep(time.Second)
		a, b := m.nodes["a"], m.nodes["b"]
		a.halt()
		m.putAll("unknown to a", 1)
		a.recover(true)
		m.runAll("a")
		time.Sleep(time.Minute)
		if len(failed) != 2 {
			t.Fatalf("%d nodes have failed, want 2", len(failed))
		}
		if err := <-failed; !errors.Is(err, ErrStaleEpoch) {
			t.Errorf("Failed(%v), want ErrStaleEpoch", err)
		}
		for shard := range placement.ShardID(m.shards) {
			if got, _ := a.state.List(uint32(shard)); !slices.Equal(got, want) || b.write(shard, "x") == nil {
				t.Errorf("shard %d has %q on a, want %q and no writes on b", shard, got, want)
			}
		}
	})
}

func TestRecoverFromTwoOfFive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formFive()
		want := m.putAll("acknowledged", 2)
		time.Sleep(time.Second)
		m.stopAll()
		plan := m.nodes["d"].recover(true, "d", "b")
		m.nodes["b"].recover(true, "d", "b")
		outcomes := make(map[RecoveryOutcome]int)
		for _, shard := range plan.Shards {
			outcomes[shard.Outcome]++
		}
		if len(outcomes) != 4 {
			t.Fatalf("outcomes = %v, want a test with all four", outcomes)
		}
		m.runAll("b", "d")
		time.Sleep(10 * time.Second)
		d := m.nodes["d"]
		if got, want := d.Status().LostShards, outcomes[RecoveryPending]+outcomes[RecoveryNoReplica]; got != want {
			t.Errorf("LostShards = %d, want %d", got, want)
		}
		empty := d.recoverShards()
		if len(empty) != outcomes[RecoveryNoReplica] {
			t.Errorf("shards %v restarted empty, want %d of them", empty, outcomes[RecoveryNoReplica])
		}
		m.nodes["a"].loseDisk()
		m.runAll("a")
		m.eventually("three replicas", 2*time.Minute, func() error { return m.holdExcept(empty, want, "a", "b", "d") })
		m.putAll("afterwards", 1)
	})
}

// Two of five nodes are down, which leaves the control group a quorum. They return after their
// shards have been recovered.
func TestRecoverShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formFive()
		want := m.putAll("acknowledged", 2)
		time.Sleep(time.Second)
		m.nodes["d"].halt()
		m.nodes["e"].halt()
		time.Sleep(10 * time.Second)
		a := m.nodes["a"]
		before := a.Overview(t.Context())
		without := len(slices.DeleteFunc(before.Shards, func(s ShardOverview) bool { return !s.Recoverable() }))
		if empty := a.recoverShards(); len(empty) > 0 || without == 0 {
			t.Fatalf("%d shards had no quorum, and %v restarted empty", without, empty)
		}
		want = append(want, m.putAll("afterwards", 1)...)
		m.runAll("d", "e")
		m.eventually("three replicas", 2*time.Minute, func() error { return m.allHold(want, "a", "b", "c", "d", "e") })
		if got := m.nodes["d"].keptShards("acknowledged"); got != without {
			t.Errorf("d has set aside %d replicas, want %d", got, without)
		}
	})
}

func TestInterruptedRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		want := m.putAll("acknowledged", 1)
		m.stopAll()
		a := m.nodes["a"]
		r, err := PlanRecovery(testConfig(a.fs, a.control), nil)
		if err != nil {
			t.Fatal(err)
		}
		// Leave the directory as if the last step had not happened.
		if err := errors.Join(r.Apply(), r.dir.BeginRecovery(replica.Epoch{Number: 1}), r.Close()); err != nil {
			t.Fatal(err)
		}
		if err := m.startAsync("a", Network{}).wait(); err == nil || !strings.Contains(err.Error(), "interrupted") {
			t.Fatalf("start after an interrupted recovery = %v", err)
		}
		if plan := a.recover(true); plan.Epoch != 1 {
			t.Errorf("epoch = %d, want 1", plan.Epoch)
		}
		m.runAll("a")
		m.eventually("one replica", time.Minute, func() error { return m.allHold(want, "a") })
	})
}

type closerFunc func()

func (f closerFunc) Close() error {
	f()
	return nil
}

func TestExtractSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		want := rollback{starts: [2]int{1, 1}, writes: [2]int{1, 1}}.fork(m)
		m.runAll("a")
		m.eventually("equal replicas", time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
		cfg := testConfig(m.nodes["a"].fs, control.NewMemoryStore())
		cfg.Dir, cfg.Name = "/extracted", ""
		copies, err := ReadSetAside(cfg, testDir+"/"+setaside.Name)
		if err != nil {
			t.Fatal(err)
		}
		err = copies.Extract(func(dir string) (group.StateMachine, io.Closer, error) {
			state := batchlist.Open(t, cfg.FS, dir)
			return state, closerFunc(func() { state.Close(t) }), nil
		})
		if err != nil {
			t.Fatal(err)
		}
		n := startNode(t, cfg)
		defer n.stop(t)
		for shard := range uint32(m.shards) {
			if got, err := n.state.List(shard); err != nil || !slices.Equal(got, []string{"common", "first history"}) {
				t.Errorf("shard %d has %q, %v, want the first history", shard, got, err)
			}
		}
		if n.ClusterID() == m.nodes["a"].ClusterID() {
			t.Error("the copies form a cluster with the ID of the original")
		}
	})
}
