package placement

import (
	"fmt"
	"testing"
)

// The overloaded node can pass shards only to a node that is already at its limit. Meeting the load
// bound therefore takes a chain of owner changes.
func TestPushOwnership(t *testing.T) {
	l := &assignmentBuilder{
		nodes: sorted(nodes(3)),
		sets:  [][]int{{0, 1}, {0, 1}, {0, 1}, {1, 2}, {1, 2}},
		owner: []int{0, 0, 0, 1, 1},
	}
	count := []int{3, 2, 0}
	if !l.pushOwnership(0, count, func(to int) bool { return count[to] < 2 }) {
		t.Fatal("passHome(0) = false, want a chain by node 1 to node 2")
	}
	counted := make([]int, 3)
	for shard, owner := range l.owner {
		counted[owner]++
		if !l.has(shard, owner) {
			t.Errorf("owner of shard %d = %d, want one of %v", shard, owner, l.sets[shard])
		}
	}
	if got := fmt.Sprint(count, counted); got != "[2 2 1] [2 2 1]" {
		t.Errorf("tracked and actual counts = %s, want [2 2 1] [2 2 1]", got)
	}
	if l.pushOwnership(2, count, func(int) bool { return false }) {
		t.Error("passHome(2) to no node = true, want false")
	}
}

// Skewed ownership stays while the replicas do, and is corrected when they change.
func TestSkewedOwnershipIsRebalanced(t *testing.T) {
	const shards = 32
	members := nodes(7)
	current := Wanted(shards, members, nil)
	for shard, set := range current {
		for i, id := range set {
			if id == "node-4" {
				current[shard][0], current[shard][i] = set[i], set[0]
			}
		}
	}
	if err := checkBounds(shards, members, current); err == nil {
		t.Fatal("node-4 is within the bounds before the test")
	}
	for shard, set := range Wanted(shards, members, current) {
		if set[0] != current[shard][0] {
			t.Errorf("shard %d moved from %s to %s, although no member has changed", shard, current[shard][0], set[0])
		}
	}
	members = nodes(8)
	after := Wanted(shards, members, current)
	if err := checkBounds(shards, members, after); err != nil {
		t.Error(err)
	}
}
