package table

import (
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Dismissed reports whether a node was decommissioned as this table has it: nothing is
// left on it. In the cluster it may have ceased to exist since.
func (t *Table) Dismissed(name string) bool {
	state := t.Nodes[name].State
	return state == Left || state == Leaving && t.Empty(name)
}

// Lost reports whether what a replica had is gone for good: its node came back with
// another directory or left, or the table has told it to throw its data away.
func (t *Table) Lost(shard placement.ShardID, id replica.ID) bool {
	node, ok := t.Nodes[id.Node]
	if !ok || node.DirectoryID != id.Directory.String() {
		return true
	}
	replica, ok := t.Shards[shard].Of(id.Node, node.DirectoryID)
	return !ok || replica.Number != id.Number
}

// Gone reports whether a replica is of a directory that its node does not have any more.
func (t *Table) Gone(r Replica) bool {
	node, ok := t.Nodes[r.Node]
	return !ok || node.DirectoryID != r.DirectoryID
}

// OfControl returns the name and data directory of the node with that control replica.
func (t *Table) OfControl(number uint64) (node placement.NodeID, directory replica.DirectoryID, ok bool) {
	for name, node := range t.Nodes {
		if node.Control == number {
			directory, err := replica.ParseDirectoryID(node.DirectoryID)
			return placement.NodeID(name), directory, err == nil
		}
	}
	return "", replica.DirectoryID{}, false
}

// Empty reports whether a node neither has nor shall have a replica of a shard.
func (t *Table) Empty(name string) bool {
	for _, shard := range t.Shards {
		if slices.Contains(shard.Wanted, name) || slices.ContainsFunc(shard.Replicas, func(r Replica) bool { return r.Node == name }) {
			return false
		}
	}
	return true
}
