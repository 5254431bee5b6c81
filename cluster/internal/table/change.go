package table

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// JoinNode adds a node to the cluster. A known name with a new directory ID is a node that lost its
// disk. It joins as a new node, and its old replicas stay in the table until their groups have
// removed them.
type JoinNode struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
	Zone        string `json:"zone,omitempty"`
	// FeatureLevel is the highest level that the node supports; 0 means FirstFeatureLevel.
	FeatureLevel int `json:"feature_level,omitempty"`
}

// SetNodeState changes a node's state. The directory ID prevents a delayed command from affecting a
// replacement node with the same name.
type SetNodeState struct {
	Node        string    `json:"node"`
	DirectoryID string    `json:"directory_id"`
	State       NodeState `json:"state"`
}

// RemoveNode deletes a node in state Left from the table.
type RemoveNode struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
}

// PlaceShards sets the wanted nodes of some shards.
type PlaceShards struct {
	Shards []ShardPlacement `json:"shards"`
}

// ShardPlacement lists the wanted nodes of a shard, preferred owner first.
type ShardPlacement struct {
	Shard  placement.ShardID `json:"shard"`
	Wanted []string          `json:"wanted"`
}

// AddReplica assigns a number to a new replica. It is rejected unless the shard is at Version.
type AddReplica struct {
	Shard   placement.ShardID `json:"shard"`
	Version uint64            `json:"version"`
	Node    string            `json:"node"`
}

// DropReplica deletes a replica that has permanently left its Raft group.
type DropReplica struct {
	Shard  placement.ShardID `json:"shard"`
	Number uint64            `json:"number"`
}

// The apply methods modify the Table struct in place but copy its maps and slices, which are shared
// with concurrent readers.

func (c *JoinNode) apply(t *Table) (reason string) {
	node := Node{DirectoryID: c.DirectoryID, Zone: c.Zone, Control: t.NextReplica}
	if _, err := node.Replica(c.Node); err != nil {
		return err.Error()
	}
	if err := t.CheckLevel(c.Node, c.FeatureLevel); err != nil {
		return err.Error()
	}
	old, known := t.Nodes[c.Node]
	if known && old.DirectoryID == c.DirectoryID {
		if old.State == Left {
			return fmt.Sprintf("node %q was decommissioned: empty its data directory to rejoin", c.Node)
		}
		node = old
		node.Zone = c.Zone
		if node.State == Gone {
			node.State = In
		}
	} else {
		t.NextReplica++
	}
	t.setNode(c.Node, node)
	return ""
}

func (c *SetNodeState) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok || node.DirectoryID != c.DirectoryID {
		return fmt.Sprintf("the cluster has no node %q with directory %q", c.Node, c.DirectoryID)
	}
	switch c.State {
	case In, Gone, Leaving, Left:
	default:
		return fmt.Sprintf("unknown node state %q", c.State)
	}
	node.State = c.State
	t.setNode(c.Node, node)
	return ""
}

func (c *RemoveNode) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok || node.DirectoryID != c.DirectoryID {
		return ""
	}
	if node.State != Left {
		return fmt.Sprintf("node %q has not left", c.Node)
	}
	t.Nodes = maps.Clone(t.Nodes)
	delete(t.Nodes, c.Node)
	return ""
}

func (c *PlaceShards) apply(t *Table) (reason string) {
	for _, p := range c.Shards {
		if int64(p.Shard) >= int64(len(t.Shards)) || len(p.Wanted) == 0 {
			return fmt.Sprintf("shard %d with %d wanted nodes", p.Shard, len(p.Wanted))
		}
		for _, name := range p.Wanted {
			if _, ok := t.Nodes[name]; !ok {
				return fmt.Sprintf("shard %d is placed on unknown node %q", p.Shard, name)
			}
		}
	}
	for _, p := range c.Shards {
		shard := t.Shards[p.Shard]
		shard.Wanted = p.Wanted
		t.setShard(p.Shard, shard)
	}
	return ""
}

func (c *AddReplica) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok {
		return fmt.Sprintf("unknown node %q", c.Node)
	}
	if int64(c.Shard) >= int64(len(t.Shards)) || t.Shards[c.Shard].Version != c.Version {
		return fmt.Sprintf("shard %d is not at version %d", c.Shard, c.Version)
	}
	shard := t.Shards[c.Shard]
	if slices.ContainsFunc(shard.Replicas, func(r Replica) bool { return r.Node == c.Node && r.DirectoryID == node.DirectoryID }) {
		return fmt.Sprintf("node %q already has a replica of shard %d", c.Node, c.Shard)
	}
	added := Replica{Node: c.Node, DirectoryID: node.DirectoryID, Number: t.NextReplica}
	shard.Replicas = append(slices.Clone(shard.Replicas), added)
	t.NextReplica++
	t.setShard(c.Shard, shard)
	return ""
}

func (c *DropReplica) apply(t *Table) (reason string) {
	if int64(c.Shard) >= int64(len(t.Shards)) {
		return fmt.Sprintf("there is no shard %d", c.Shard)
	}
	shard := t.Shards[c.Shard]
	rest := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r Replica) bool { return r.Number == c.Number })
	if len(rest) == 0 {
		return fmt.Sprintf("shard %d would have no replica", c.Shard)
	}
	if len(rest) < len(shard.Replicas) {
		shard.Replicas = rest
		t.setShard(c.Shard, shard)
	}
	return ""
}

func (t *Table) setNode(name string, node Node) {
	t.Nodes = maps.Clone(t.Nodes)
	t.Nodes[name] = node
}

func (t *Table) setShard(id placement.ShardID, shard Shard) {
	shard.Version++
	t.Shards = slices.Clone(t.Shards)
	t.Shards[id] = shard
}

// Replica returns the node's replica of the control group.
func (n Node) Replica(name string) (replica.ID, error) {
	return Replica{Node: name, DirectoryID: n.DirectoryID, Number: n.Control}.ID()
}

// ReplicaOn returns the replica assigned to the given node and directory.
func (s Shard) ReplicaOn(node, directory string) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.Node == node && r.DirectoryID == directory {
			return r, true
		}
	}
	return Replica{}, false
}

// Members returns the nodes that are eligible to hold shards, sorted by name.
func (t *Table) Members() []placement.Member {
	var members []placement.Member
	for name, node := range t.Nodes {
		if node.State == In {
			members = append(members, placement.Member{ID: placement.NodeID(name), Zone: node.Zone})
		}
	}
	slices.SortFunc(members, func(a, b placement.Member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return members
}

// Wanted returns the wanted nodes of each shard.
func (t *Table) Wanted() [][]placement.NodeID {
	wanted := make([][]placement.NodeID, len(t.Shards))
	for i, shard := range t.Shards {
		for _, name := range shard.Wanted {
			wanted[i] = append(wanted[i], placement.NodeID(name))
		}
	}
	return wanted
}
