package control

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// planNodeStates returns the node state changes that are due. A node that has been down for the
// grace period changes to table.Gone, if enough nodes remain. If it returns, it changes back to
// table.In. A leaving node changes to table.Left once it holds no replicas.
func planNodeStates(t *table.Table, alive map[string]bool, downSince map[string]time.Time, now time.Time,
	grace time.Duration,
) (all []table.SetNodeState) {
	in := len(t.Members())
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		node := t.Nodes[name]
		next := node.State
		switch {
		case node.State == table.Gone && alive[name]:
			next = table.In
		case node.State == table.In && !alive[name] && now.Sub(downSince[name]) >= grace && in > placement.ReplicationFactor:
			next = table.Gone
			in--
		case node.State == table.Leaving && t.HoldsNothing(name):
			next = table.Left
		}
		if next != node.State {
			all = append(all, table.SetNodeState{Node: name, DirectoryID: node.DirectoryID, State: next})
		}
	}
	return all
}

// placeShards returns a command that updates the shards whose placement differs from wanted.
func placeShards(t *table.Table, wanted [][]placement.NodeID) *table.PlaceShards {
	now := t.Wanted()
	c := &table.PlaceShards{}
	for i, set := range wanted {
		if slices.Equal(set, now[i]) {
			continue
		}
		p := table.ShardPlacement{Shard: placement.ShardID(i)}
		for _, node := range set {
			p.Wanted = append(p.Wanted, string(node))
		}
		c.Shards = append(c.Shards, p)
	}
	return c
}

// planFeatureLevel returns a command that raises the feature level to the highest that all members
// support, or nil if the cluster is already there.
func planFeatureLevel(t *table.Table, levels map[string]int) *table.RaiseFeatureLevel {
	c := &table.RaiseFeatureLevel{Level: math.MaxInt}
	for name, node := range t.Nodes {
		c.Level = min(c.Level, levels[name])
		c.Directories = append(c.Directories, node.DirectoryID)
	}
	if c.Level <= t.FeatureLevel {
		return nil
	}
	slices.Sort(c.Directories)
	return c
}
