package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// Status describes the local node for health checks and metrics. It is not an atomic snapshot.
type Status struct {
	Name        string
	ClusterID   string
	StartNumber uint64
	StorageFull bool
	// LogStalled reports that a log write is stuck and the node has stopped taking part in Raft.
	LogStalled bool
	// InFlightBytes is the total size of pending proposals.
	InFlightBytes int64
	// SetAside is the number of replicas whose copies are in the set-aside directory.
	SetAside int
	// DifferingShards counts the shards whose last Verify on this node ended with VerifyDifferent.
	DifferingShards int
	// Total is the number of shards in the cluster.
	Total int
	// Wanted exceeds Total while shards are being split.
	Wanted int
	// Shards describes the local replicas.
	Shards []group.Status
	// Nodes lists the members of the cluster, sorted by name.
	Nodes []NodeStatus
	// ControlLeader is the known leader of the control group, or "". LeadsControl reports whether
	// it is this node.
	ControlLeader string
	LeadsControl  bool
	// ControlLost reports that the control group has lost its quorum for good. LostShards counts the
	// shards that this node knows to have lost theirs.
	ControlLost bool
	LostShards  int
	// Rebalance is the rebalancer's progress. It is zero unless this node is the control leader.
	Rebalance control.RebalanceProgress
}

// NodeStatus describes a member according to the cluster table and gossip.
type NodeStatus struct {
	Node placement.NodeID
	Zone string
	// State is empty for a regular member, and otherwise "gone", "leaving" or "left".
	State string
	// Alive reports whether gossip sees the node.
	Alive bool
	// Emptied reports that the node is down, and a node of the same name runs with another data
	// directory.
	Emptied bool
	// Preferred counts the shards whose preferred owner is this node. Replicas counts the replicas
	// assigned to this node.
	Preferred int
	Replicas  int
}

// Status describes the node. Before Start it lists no shards.
func (n *Node) Status() Status {
	s := Status{
		Name: n.Name(), ClusterID: n.ClusterID(), StartNumber: n.start,
		StorageFull: n.space.Full(), LogStalled: n.db.Stalled(), InFlightBytes: n.host.Budget.Used(),
		Total: n.Shards(), SetAside: int(n.replicas.setAside.Load()),
	}
	s.ControlLeader, s.LeadsControl = n.control.Leader()
	t := n.control.Table()
	s.Wanted = max(t.WantedShards, s.Total)
	for i, listed := range t.WithShards(s.Total).Shards {
		id := placement.ShardID(i)
		if n.replicas.differing[id].Load() {
			s.DifferingShards++
		}
		if g := n.replicas.get(id); g != nil {
			shard := g.Status()
			if shard.Ownership != 0 {
				shard.Wanted = len(listed.Wanted)
			}
			s.Shards = append(s.Shards, shard)
		} else if f := n.replicas.failure(id); f.err != nil {
			s.Shards = append(s.Shards, group.Status{Shard: id, Stopped: f.err})
		}
	}
	s.Nodes = n.nodeStatus()
	if d := n.controllers.Load(); d != nil {
		s.Rebalance = d.rebalancer.Progress()
	}
	loss := newLossDetector(t, s.Nodes)
	s.ControlLost = s.ControlLeader == "" && loss.controlCondition(s.Nodes) == ConditionLost
	s.LostShards = n.lostShards(loss, s.Rebalance.Steps)
	return s
}

// LogDiskBytes returns the size on disk of all shard logs. It is too expensive for a hot path.
func (n *Node) LogDiskBytes() uint64 { return n.db.DiskBytes() }

func (n *Node) nodeStatus() []NodeStatus {
	t := n.control.Table()
	otherDirectory := make(map[placement.NodeID]bool)
	if n.peers != nil {
		for _, m := range n.peers.members.All() {
			otherDirectory[m.Node] = m.Alive && m.Directory.String() != t.Nodes[string(m.Node)].DirectoryID
		}
	}
	var nodes []NodeStatus
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		node := t.Nodes[name]
		s := NodeStatus{Node: placement.NodeID(name), Zone: node.Zone, State: string(node.State), Alive: name == n.Name()}
		if directory, err := replica.ParseDirectoryID(node.DirectoryID); err == nil && n.peers != nil {
			s.Alive = s.Alive || n.peers.members.IsAlive(directory)
		}
		s.Emptied = !s.Alive && otherDirectory[s.Node]
		for _, shard := range t.Shards {
			if len(shard.Wanted) > 0 && shard.Wanted[0] == name {
				s.Preferred++
			}
			if _, has := shard.ReplicaOn(name, node.DirectoryID); has {
				s.Replicas++
			}
		}
		nodes = append(nodes, s)
	}
	return nodes
}

// DiskUsage describes the file system of the data directory.
type DiskUsage struct {
	FreeBytes    uint64 // FreeBytes and SizeBytes are 0 if unknown
	SizeBytes    uint64
	ReserveBytes uint64 // writes are rejected below this much free space
}

// Disk returns the last measured disk usage. If that measurement is stale, Disk starts a new one in
// the background, so that a hung disk cannot block the caller.
func (n *Node) Disk() DiskUsage {
	free, size := n.space.Usage()
	return DiskUsage{FreeBytes: free, SizeBytes: size, ReserveBytes: n.cfg.Limits.MinFreeBytes}
}

// CheckLiveness detects deadlocks. It acquires the locks of the node and of every shard, and then
// pings the election trigger. Canceling ctx interrupts the ping, but not the wait for a lock.
func (n *Node) CheckLiveness(ctx context.Context) error {
	n.Status()
	return n.host.Elections.Ping(ctx)
}

// isStalled reports whether the log disk or the shard's state machine is stalled. The node then
// sends no heartbeats, appends or votes for the group, so that another replica takes over. It takes
// no locks.
func (n *Node) isStalled(id wire.GroupID) bool {
	if n.cfg.faults.Has(fault.IgnoreStall) {
		return false
	}
	if n.db.Stalled() {
		return true
	}
	if id == wire.ControlGroup {
		return false
	}
	g := n.replicas.get(placement.ShardID(id - 1))
	return g != nil && g.Stalled()
}
