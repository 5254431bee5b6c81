package cluster

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

func TestVerifyUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		m.eventually("preferred owners", time.Minute, m.checkPreferredOwners)
		m.nodes["c"].state.SlowDown(30 * time.Millisecond) // c applies other groups of entries than its peers
		load := m.startLoad(m.up()...)
		for i := range 12 {
			time.Sleep(200 * time.Millisecond)
			v, err := m.up()[i%3].Verify(t.Context(), placement.ShardID(i%m.shards))
			if err != nil || v.Outcome != VerifyEqual || len(v.Replicas) != 3 {
				t.Errorf("Verify = %+v, %v, want three equal replicas", v, err)
			}
		}
		load.stopAndCheck(false)

		m.nodes["c"].halt()
		m.putAll("without c", 1)
		if v, err := m.nodes["a"].Verify(t.Context(), 0); err != nil || v.Outcome != VerifyIncomplete || v.Replicas[2].Error == "" {
			t.Errorf("Verify with a node down = %+v, %v, want an error for c", v, err)
		}
	})
}

// corrupt adds a batch to the state of an idle shard without a log entry.
func (n *clusterNode) corrupt(shard placement.ShardID, batch string) {
	index, header, err := n.state.Position(uint32(shard))
	if err := errors.Join(err, n.state.Apply(uint32(shard), [][]byte{[]byte(batch)}, index, header)); err != nil {
		n.cluster.t.Fatal(err)
	}
}

func TestBackgroundCheckRebuildsMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.verifyInterval = 20 * time.Second
		m.formThree()
		m.eventually("preferred owners", time.Minute, m.checkPreferredOwners)
		want := m.putAll("common", 1)
		time.Sleep(3 * time.Second)
		victim := m.nodes[m.nodes["a"].Owners().Of(0).Node] // the owner of some shards and a follower of others
		for shard := range placement.ShardID(m.shards) {
			victim.corrupt(shard, "corrupt")
		}
		m.eventually("equal replicas", 2*time.Minute, func() error { return m.allHold(want, "a", "b", "c") })
		for _, n := range m.up() {
			if got, want := n.keptShards("corrupt"), m.shards*btoi(n == victim); got != want || n.Status().SetAside != want {
				t.Errorf("%s has set aside %d replicas, %d of them corrupt, want %d", n.name, n.Status().SetAside, got, want)
			}
		}
	})
}

func TestVerifyWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		m.eventually("preferred owners", time.Minute, m.checkPreferredOwners)
		time.Sleep(3 * time.Second)
		a := m.nodes["a"]
		a.corrupt(1, "one")
		m.nodes["b"].corrupt(1, "another")
		v, err := a.Verify(t.Context(), 1)
		if err != nil || v.Outcome != VerifyDifferent || slices.ContainsFunc(v.Replicas, func(r ReplicaHash) bool { return r.SetAside }) {
			t.Errorf("Verify = %+v, %v, want different replicas that stay in use", v, err)
		}
		time.Sleep(10 * time.Second)
		if s := a.Status(); s.DifferingShards != 1 || s.SetAside != 0 {
			t.Errorf("%d shards differ and %d replicas are set aside, want 1 and 0", s.DifferingShards, s.SetAside)
		}
	})
}
