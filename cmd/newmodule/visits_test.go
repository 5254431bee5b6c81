package main

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

// The count survives a crash of a single node.
func TestVisits(t *testing.T) {
	page := actortest.NewObject(t, classes()["Visits"], nil)
	for _, want := range []string{"1\n", "2\n"} {
		if status, got, err := page.Call("POST", "/visit", ""); status != 200 || got != want || err != nil {
			t.Errorf("visit = %d %q, %v, want %q", status, got, err, want)
		}
	}
	page.Crash()
	if _, got, err := page.Call("POST", "/visit", ""); got != "3\n" || err != nil {
		t.Errorf("visit after a crash = %q, %v, want 3", got, err)
	}
}

// In a three-node cluster, the count survives the loss of the object's owner.
func TestVisitsFailover(t *testing.T) {
	clustertest.Run(t, 3, classes(), func(t *testing.T, c *clustertest.Cluster) {
		for want := 1; want <= 3; want++ {
			got, err := actor.Invoke[int](t.Context(), c.Any().Object("Visits", "front-page"), "visit", struct{}{})
			if got != want || err != nil {
				t.Fatalf("visit = %d, %v, want %d", got, err, want)
			}
			if want == 2 {
				c.Owner("Visits", "front-page").Kill()
			}
		}
	})
}
