package cluster

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

// partition isolates or reconnects a node. With oneWay, only its outgoing streams are cut.
func (m *testCluster) partition(name string, is, oneWay bool) {
	for _, other := range m.up() {
		if other.name == name {
			continue
		}
		m.links.Cut(name, other.name, is)
		if oneWay && is {
			continue
		}
		m.links.Cut(other.name, name, is)
		m.gossip.Cut(m.nodes[name].endpoint, other.endpoint, is)
	}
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
