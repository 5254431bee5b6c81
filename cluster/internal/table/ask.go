package table

import (
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Decommissioned reports whether a node has left, or is leaving and holds no more replicas.
func (t *Table) Decommissioned(name string) bool {
	state := t.Nodes[name].State
	return state == Left || state == Leaving && t.HoldsNothing(name)
}

// ReplicaLost reports whether a replica's data is permanently gone: its node left or has a new
// directory, or the replica was dropped.
func (t *Table) ReplicaLost(shard placement.ShardID, id replica.ID) bool {
	node, ok := t.Nodes[id.Node]
	if !ok || node.DirectoryID != id.Directory.String() {
		return true
	}
	replica, ok := t.Shards[shard].ReplicaOn(id.Node, node.DirectoryID)
	return !ok || replica.Number != id.Number
}

// DirectoryGone reports whether r's node was removed or now has a different data directory.
func (t *Table) DirectoryGone(r Replica) bool {
	node, ok := t.Nodes[r.Node]
	return !ok || node.DirectoryID != r.DirectoryID
}

// NodeByControlReplica returns the name and data directory of the node with the given control
// replica number.
func (t *Table) NodeByControlReplica(number uint64) (node placement.NodeID, directory replica.DirectoryID, ok bool) {
	for name, node := range t.Nodes {
		if node.Control == number {
			directory, err := replica.ParseDirectoryID(node.DirectoryID)
			return placement.NodeID(name), directory, err == nil
		}
	}
	return "", replica.DirectoryID{}, false
}

// HoldsNothing reports whether a node has no shard replica and is not wanted for any.
func (t *Table) HoldsNothing(name string) bool {
	for _, shard := range t.Shards {
		if slices.Contains(shard.Wanted, name) || slices.ContainsFunc(shard.Replicas, func(r Replica) bool { return r.Node == name }) {
			return false
		}
	}
	return true
}
