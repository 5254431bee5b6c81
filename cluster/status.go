package cluster

import (
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Status is a snapshot of a node, for health checks and metrics. Its parts are
// read one after the other and may be of slightly different moments.
type Status struct {
	Name        string
	ClusterID   string
	StartNumber uint64
	StorageFull bool
	// LogStalled says that a write of the log has waited for so long that the node
	// has fallen silent.
	LogStalled bool
	// InFlightBytes are held by all shards between Propose and the answer.
	InFlightBytes int64
	// Total is the number of shards of the cluster, Shards are those that this node
	// holds a replica of.
	Total  int
	Shards []group.Status
	// Nodes are those of the cluster's table, by name.
	Nodes []NodeStatus
	// ControlLeader leads the control group as far as this node knows, "" if nobody
	// does; LeadsControl says that it is this node.
	ControlLeader string
	LeadsControl  bool
	// Moves is what this node does to bring shards where they belong, if it leads
	// the control group.
	Moves control.Moves
}

// NodeStatus is a node as the table and gossip have it.
type NodeStatus struct {
	Node placement.NodeID
	Zone string
	// State is "", "gone", "leaving" or "left".
	State string
	// Alive is what gossip says.
	Alive bool
	// Home is how many shards are to be owned by the node, Replicas how many it
	// has or is to get.
	Home     int
	Replicas int
}

// Status returns a snapshot of the node. Before Start it has no shards.
func (n *Node) Status() Status {
	s := Status{
		Name: n.Name(), ClusterID: n.ClusterID(), StartNumber: n.start,
		StorageFull: n.space.Full(), LogStalled: n.db.Stalled(), InFlightBytes: n.host.Budget.Used(),
		Total: n.Shards(),
	}
	s.ControlLeader, s.LeadsControl = n.control.Leader()
	t := n.control.Table()
	for i := range t.Shards {
		id := placement.ShardID(i)
		if g := n.replicas.of(id); g != nil {
			shard := g.Status()
			if shard.Ownership != 0 {
				shard.Wanted = len(t.Shards[i].Wanted)
			}
			s.Shards = append(s.Shards, shard)
		} else if f := n.replicas.failure(id); f.err != nil {
			s.Shards = append(s.Shards, group.Status{Shard: id, Stopped: f.err})
		}
	}
	s.Nodes = n.nodeStatus()
	if d := n.duties.Load(); d != nil {
		s.Moves = d.steward.Moves()
	}
	return s
}

// LogDiskBytes returns how much disk the logs of all shards take. It is not free, so
// poll it seldom.
func (n *Node) LogDiskBytes() uint64 { return n.db.DiskBytes() }

func (n *Node) nodeStatus() []NodeStatus {
	t := n.control.Table()
	var nodes []NodeStatus
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		node := t.Nodes[name]
		s := NodeStatus{Node: placement.NodeID(name), Zone: node.Zone, State: string(node.State), Alive: name == n.Name()}
		if directory, err := replica.ParseDirectoryID(node.DirectoryID); err == nil && n.peers != nil {
			s.Alive = s.Alive || n.peers.members.Living(directory)
		}
		for _, shard := range t.Shards {
			if len(shard.Wanted) > 0 && shard.Wanted[0] == name {
				s.Home++
			}
			if _, has := shard.Of(name, node.DirectoryID); has {
				s.Replicas++
			}
		}
		nodes = append(nodes, s)
	}
	return nodes
}

// Disk is the file system of the data directory.
type Disk struct {
	FreeBytes    uint64 // 0 and 0: it does not tell
	SizeBytes    uint64
	ReserveBytes uint64 // with less than these free no writes are taken
}

// Disk returns what the last look at the disk found, and has it looked at again. It
// does not wait: a disk may hang.
func (n *Node) Disk() Disk {
	free, size := n.space.Usage()
	return Disk{FreeBytes: free, SizeBytes: size, ReserveBytes: n.cfg.Limits.MinFreeBytes}
}
