package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
)

func TestStartEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		seed := Network{Join: []string{a.address()}}
		b := m.run("b", seed)
		first := b.StartID()
		if a.StartID() == first || first>>63 != 0 {
			t.Fatalf("StartID = %#x and %#x, want two numbers of 63 bits", a.StartID(), first)
		}
		over := func(id uint64, want bool, when string) {
			t.Helper()
			if got := a.StartOver(id); got != want {
				t.Errorf("%s: StartOver(%#x) = %v, want %v", when, id, got, want)
			}
		}
		over(first, false, "while it runs")
		over(a.StartID(), false, "its own")
		over(a.StartID()-1, true, "its own earlier one")
		over(a.Node.control.Table().NextReplica<<startBits|1, false, "of a node that is not in the table yet")
		over(1<<1, true, "of a replica number that no node has")

		b.halt()
		time.Sleep(10 * time.Second)
		over(first, false, "dead for 10 s")
		b = m.run("b", seed)
		time.Sleep(5 * time.Second)
		over(first, true, "after its next start")
		over(b.StartID(), false, "the next start")
		second := b.StartID()
		b.halt()
		time.Sleep(gossip.StartExpiry + 20*time.Second)
		over(second, true, "dead for long")
	})
}
