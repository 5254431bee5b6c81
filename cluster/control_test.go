package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// A node starts without a control quorum and serves the shards of which it is the only voter.
func TestStartWithoutControlQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		m.run("b", m.join())
		m.eventually("two nodes", time.Minute, func() error { return m.settled("a", "b") })
		m.eventually("preferred owners", time.Minute, m.checkPreferredOwners)
		m.eventually("one voter per shard", time.Minute, func() error { return m.settled("a", "b") })
		// In this two-node cluster, node a is the control group's only voter. Node b is the only
		// voter of the shards that prefer b as their owner.
		var preferred []placement.ShardID
		for shard := range placement.ShardID(m.shards) {
			if a.Node.control.Table().Shards[shard].Wanted[0] == "b" {
				preferred = append(preferred, shard)
				if err := m.put(shard, "before"); err != nil {
					t.Fatal(err)
				}
			}
		}
		b := m.nodes["b"]
		b.halt()
		a.halt()
		start := time.Now()
		m.run("b", Network{Join: []string{a.address()}})
		if took := time.Since(start); took > 40*DefaultHeartbeatTimeout+time.Second {
			t.Errorf("the start without the control group took %v", took)
		}
		for _, shard := range preferred {
			if err := m.put(shard, "after"); err != nil {
				t.Errorf("shard %d: %v", shard, err)
			}
			if got, err := b.state.List(uint32(shard)); err != nil || fmt.Sprint(got) != "[before after]" {
				t.Errorf("shard %d has %q, %v", shard, got, err)
			}
		}
		if len(preferred) == 0 {
			t.Error("b is the preferred owner of no shard, so nothing was tested")
		}
		m.run("a", m.join())
		m.eventually("two nodes again", time.Minute, func() error { return m.settled("a", "b") })
	})
}

// All nodes agree on the control group's configuration index, also after a restart.
func TestControlConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		var index uint64
		agree := func() error {
			index = 0
			for _, n := range m.up() {
				now := n.Node.control.Table().Configuration.Index
				if now == 0 || index != 0 && now != index {
					return fmt.Errorf("%s: configuration %d; another node has %d", n.name, now, index)
				}
				index = now
			}
			return nil
		}
		m.eventually("all know the configuration", time.Minute, agree)
		before := index
		for _, name := range []string{"a", "b", "c"} {
			m.nodes[name].halt()
			m.run(name, m.join())
		}
		m.eventually("all know the configuration again", time.Minute, agree)
		if index != before {
			t.Errorf("the configuration has index %d after the restarts, had %d", index, before)
		}
	})
}

func (m *testCluster) checkFeatureLevel(want int) error {
	for _, n := range m.up() {
		if got := n.FeatureLevel(); got != want {
			return fmt.Errorf("%s writes level %d, want %d", n.name, got, want)
		}
	}
	return nil
}

// In a rolling upgrade, the feature level rises only after the last node is upgraded. Nodes with an
// older build are then rejected.
func TestFeatureLevelRisesWithTheLastNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		const nextLevel = NewestFeatureLevel + 1
		m.formThree()
		restart := func(name string, level int) error {
			m.nodes[name].halt()
			m.level = level
			return m.startAsync(name, m.join()).wait()
		}
		for _, name := range []string{"a", "b"} {
			if err := restart(name, nextLevel); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if err := m.checkFeatureLevel(NewestFeatureLevel); err != nil {
			t.Errorf("with an old node among them: %v", err)
		}
		m.nodes["c"].halt()
		time.Sleep(time.Minute)
		if err := m.checkFeatureLevel(NewestFeatureLevel); err != nil {
			t.Errorf("with an old node away: %v", err)
		}
		m.run("c", m.join())
		m.eventually("level raised", time.Minute, func() error { return m.checkFeatureLevel(nextLevel) })

		tooOld := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, table.ErrTooOld) || !strings.Contains(err.Error(), fmt.Sprint("writes level ", nextLevel)) {
				t.Errorf("%s: %v, want ErrTooOld with the level", what, err)
			}
		}
		tooOld("an old version of a known node", restart("b", NewestFeatureLevel))
		tooOld("an old version of a new node", m.startAsync("d", m.join()).wait())
		if err := restart("b", nextLevel); err != nil {
			t.Errorf("the new version again: %v", err)
		}
		if err := m.checkFeatureLevel(nextLevel); err != nil {
			t.Errorf("after a restart: %v", err)
		}
	})
}
