package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// eventCounter counts the events of all nodes.
type eventCounter struct {
	mu    sync.Mutex
	times map[string]int
}

func (c *eventCounter) add(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.times == nil {
		c.times = make(map[string]int)
	}
	c.times[fmt.Sprintf(format, args...)]++
}

// reset returns and clears the counts.
func (c *eventCounter) reset() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	times := c.times
	c.times = nil
	return times
}

func (c *eventCounter) events() Events {
	outcome := func(err error) string {
		if err != nil {
			return "failed"
		}
		return "ok"
	}
	groups := group.Events{
		OwnershipChanged: func(_ placement.ShardID, ownership uint64) {
			if ownership > 0 {
				c.add("begun")
			} else {
				c.add("over")
			}
		},
		OwnershipEnded: func(_ placement.ShardID, cause group.OwnershipEndCause) { c.add("ended %s", cause) },
		SnapshotInstalled: func(_ placement.ShardID, bytes int64, _ time.Duration, err error) {
			c.add("installed %t %s", bytes > 0, outcome(err))
		},
	}
	return Events{
		Events: groups,
		SnapshotSent: func(_ placement.ShardID, bytes int64, _ time.Duration, err error) {
			c.add("sent %t %s", bytes > 0, outcome(err))
		},
		ShardStepped: func(_ placement.ShardID, step placement.StepKind, err error) { c.add("step %s %s", step, outcome(err)) },
	}
}

// A rebalance reports its snapshots, its steps and the cause of each ownership change.
func TestRebalanceEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, count := newTestCluster(t), &eventCounter{}
		m.snapshotEntries, m.events = 100, count.events()
		defer m.close()
		a := m.run("a", Network{})
		for shard := range placement.ShardID(m.shards) {
			for i := range 500 {
				if err := a.write(shard, fmt.Sprint(i)); err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := count.reset()["begun"]; got != m.shards {
			t.Errorf("%d ownerships of one node, want %d", got, m.shards)
		}
		m.run("b", m.join())
		m.run("c", m.join())
		m.eventually("three nodes", time.Minute, func() error { return m.settled("a", "b", "c") })
		time.Sleep(10 * time.Second)
		got := count.reset()
		for what, want := range map[string]int{
			"sent true ok": 2 * m.shards, "installed true ok": 2 * m.shards,
			"step add_nonvoter ok": 2 * m.shards, "step promote ok": 2 * m.shards,
		} {
			if got[what] < want {
				t.Errorf("%q was reported %d times, want at least %d; all: %v", what, got[what], want, got)
			}
		}
		if moved := got["step transfer ok"]; moved == 0 || got["ended handed_over"] < moved || got["begun"] != got["over"] {
			t.Errorf("after the moves: %v, want ownerships handed over", got)
		}

		if err := m.nodes["b"].Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := count.reset(); got["ended handed_over"] == 0 || got["ended handed_over"] != got["over"] {
			t.Errorf("a drain: %v, want nothing but ownerships handed over", got)
		}
		for _, other := range []string{"b", "c"} {
			m.links.Cut("a", other, true)
			m.links.Cut(other, "a", true)
		}
		time.Sleep(10 * time.Second)
		if got := count.reset(); got["ended leadership_lost"] == 0 || got["ended leadership_lost"] != got["over"] {
			t.Errorf("a node that is cut off: %v, want leaderships lost", got)
		}
		a.halt()
		m.nodes["b"].halt()
		m.nodes["c"].halt()
		if got := count.reset(); got["over"] != got["ended closed"]+got["ended leadership_lost"] {
			t.Errorf("the end: %v, want a cause of each", got)
		}
	})
}

// Owners report under-replicated shards, and the control leader reports ownerless ones.
func TestReplicationStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		m.shards = 8
		defer m.close()
		a := m.run("a", Network{})
		names := []string{"a", "b", "c", "d", "e"}
		for _, name := range names[1:] {
			m.run(name, m.join())
		}
		m.eventually("five nodes", 2*time.Minute, func() error { return m.settled(names...) })
		m.eventually("full replication", time.Minute, func() error { return m.checkUnderReplicated(0) })

		table := a.Node.control.Table()
		gone := table.Shards[0].Wanted[:2] // stopping these two nodes leaves at least shard 0 without a quorum
		lost, reduced := 0, 0
		for _, shard := range table.Shards {
			hit := 0
			for _, name := range gone {
				hit += btoi(slices.Contains(shard.Wanted, name))
			}
			lost += btoi(hit == 2)
			reduced += btoi(hit == 1)
		}
		for _, name := range gone {
			m.nodes[name].halt()
		}
		m.eventually("shards are reduced", time.Minute, func() error { return m.checkUnderReplicated(reduced) })
		m.eventually("shards have no owner", time.Minute, func() error {
			var notified []string
			for _, n := range m.up() {
				s := n.Status()
				if s.LeadsControl != s.Rebalance.Leading || s.LeadsControl != (s.ControlLeader == n.name) {
					return fmt.Errorf("%s: LeadsControl %t, Leading %t, leader %s", n.name, s.LeadsControl, s.Rebalance.Leading, s.ControlLeader)
				}
				if s.LeadsControl {
					notified = append(notified, fmt.Sprint(s.Rebalance.Ownerless))
				}
			}
			if got := strings.Join(notified, " "); got != fmt.Sprint(lost) {
				return fmt.Errorf("control leaders report %q, want %d", got, lost)
			}
			return nil
		})
	})
}

// checkUnderReplicated checks the number of under-replicated shards, and that no replica lags.
func (m *testCluster) checkUnderReplicated(want int) error {
	got := 0
	for _, n := range m.up() {
		for _, s := range n.Status().Shards {
			if s.Ownership == 0 && s.Wanted+s.Healthy > 0 || s.Lag > 0 {
				return fmt.Errorf("%s: %+v", n.name, s)
			}
			got += btoi(s.Healthy < s.Wanted)
		}
	}
	if got != want {
		return fmt.Errorf("%d shards are reduced, want %d", got, want)
	}
	return nil
}
