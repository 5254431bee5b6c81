package control

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

// loadFixture has three nodes and three shards, which all begin on node a.
type loadFixture struct {
	balancer *loadBalancer
	now      time.Time
	wanted   [][]placement.NodeID
	totals   map[string][3]time.Duration
}

func newLoadFixture() *loadFixture {
	f := &loadFixture{now: time.Unix(1e9, 0), wanted: slices.Repeat([][]placement.NodeID{{"a", "b", "c"}}, 3)}
	f.balancer, f.totals = newLoadBalancer(3, f.now), map[string][3]time.Duration{"a": {time.Hour}, "b": {}, "c": {}}
	f.report()
	return f
}

func (f *loadFixture) report() bool {
	reports := make(map[string]Load)
	for node, t := range f.totals {
		reports[node] = Load{Shards: map[placement.ShardID]time.Duration{0: t[0], 1: t[1], 2: t[2]}, Object: "Room/" + node, ObjectLoad: 0.5}
	}
	return f.balancer.observe(reports, f.now)
}

// run lets periods pass with a load by shard, and returns the owners.
func (f *loadFixture) run(periods int, load ...float64) string {
	for range periods {
		for shard, set := range f.wanted {
			totals := f.totals[string(set[0])]
			totals[shard] += time.Duration(load[shard] * float64(loadPeriod))
			f.totals[string(set[0])] = totals
		}
		if f.now = f.now.Add(loadPeriod); f.report() {
			f.wanted = f.balancer.balance(f.wanted, f.now)
		}
	}
	return fmt.Sprint(f.wanted[0][0], f.wanted[1][0], f.wanted[2][0])
}

func TestBurstsMoveNothing(t *testing.T) {
	f := newLoadFixture()
	for range 10 {
		f.run(loadPeriods-1, 1, 1, 1)
		if got := f.run(1, 0, 0, 0); got != "aaa" {
			t.Fatalf("owners = %s after a burst, want aaa", got)
		}
	}
	if got := f.run(loadPeriods, 1, 1, 1); got != "bca" {
		t.Errorf("owners = %s under lasting load, want bca", got)
	}
}

func TestMovedShardRests(t *testing.T) {
	f := newLoadFixture()
	f.wanted[2] = []placement.NodeID{"b", "a", "c"}
	if got := f.run(loadPeriods, 0.3, 0.3, 0); got != "bab" {
		t.Fatalf("owners = %s, want bab", got)
	}
	f.balancer.moved[2] = f.now // as if it had moved too
	if got := f.run(int(moveCooldown/loadPeriod)-1, 0.3, 0.3, 0.3); got != "bab" || len(f.balancer.busy) > 0 {
		t.Errorf("during the rest, owners = %s and busy = %v; want bab and none, because a handover will help", got, f.balancer.busy)
	}
	if got := f.run(1, 0.3, 0.3, 0.3); got != "cab" {
		t.Errorf("after the rest, owners = %s, want cab", got)
	}
}

func TestBusyNodeNamesOnlyADominantObject(t *testing.T) {
	for load, want := range map[float64]string{0.9: "[{a 3 Room/a}]", 1.5: "[{a 3 }]"} {
		f := newLoadFixture()
		f.run(loadPeriods, load, 0, 0)
		b := f.balancer.busy
		if got := fmt.Sprintf("[{%s %.0f %s}]", b[0].Node, b[0].Ratio, b[0].Object); got != want {
			t.Errorf("load %v: busy = %s, want %s", load, got, want)
		}
		if f.run(1, 0, 0, 0); len(f.balancer.busy) > 0 {
			t.Errorf("busy = %v after the load has ended, want none", f.balancer.busy)
		}
	}
}

func TestRestartIsNoLoad(t *testing.T) {
	f := newLoadFixture()
	f.totals["a"] = [3]time.Duration{}
	f.run(1, 0, 0, 0)
	if got := f.balancer.periods[0]; slices.Max(got) != 0 || slices.Min(got) != 0 {
		t.Errorf("load = %v, want none", got)
	}
}
