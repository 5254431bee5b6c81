package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/placement"
)

// Scaling from 1 to 3 to 5 to 3 nodes under load fails and loses no write, and leaves no data on
// removed nodes.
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

		for _, name := range []string{"a", "d"} { // the founder, too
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
	})
}

// The checks of TestGrowAndShrink must detect replicas that are deleted before they leave their
// group. The moves vary, so a single run may miss the bug.
func TestRebalanceCatchesEarlyDrop(t *testing.T) {
	requireFaults(t)
	if testing.Short() {
		t.Skip("takes long")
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
		m.faults = fault.Of(fault.DropAtOnce)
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
