package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// A node has viewTimeout to return its report, and may spend proofTimeout of it proving ownership.
const (
	viewTimeout  = time.Second
	proofTimeout = 700 * time.Millisecond
)

// Overview describes the whole cluster, based on the cluster table, gossip and a report from each
// live node. It is not an atomic snapshot. Values that no node reported are nil. The JSON encoding
// is stable: fields are only ever added.
type Overview struct {
	ClusterID string           `json:"cluster_id"`
	SeenBy    placement.NodeID `json:"seen_by"`
	State     Condition        `json:"state"`
	Nodes     []NodeOverview   `json:"nodes"`  // sorted by name
	Shards    []ShardOverview  `json:"shards"` // indexed by shard
	// WantedShards exceeds the length of Shards while shards are being split.
	WantedShards int `json:"wanted_shards"`
	// TooFewShards reports that the cluster should double its shards, to use its nodes evenly.
	TooFewShards bool `json:"too_few_shards"`
	// Epoch counts the recoveries of the cluster.
	Epoch uint32 `json:"epoch"`
	// Control is the health of the control group: ConditionOK if it has a leader, and otherwise
	// ConditionNoOwner, ConditionNoQuorum or ConditionLost. It does not affect State.
	Control Condition `json:"control"`
	// Busy lists the busy nodes that no handover can relieve, busiest first. It is empty if the control
	// leader did not respond.
	Busy []BusyNode `json:"busy"`
	// Rebalance is nil if no data remains to be copied, or if the control leader did not respond.
	Rebalance *RebalanceOverview `json:"rebalance"`

	knownShards int // the highest Node.Shards of any node
}

// RebalanceOverview estimates the progress of copying data to new replicas, in bytes on disk. It starts
// anew when the control leader changes.
type RebalanceOverview struct {
	CopiedBytes int64 `json:"copied_bytes"`
	TotalBytes  int64 `json:"total_bytes"`
	// SecondsLeft assumes the average rate so far. It is nil until something has been copied.
	SecondsLeft *int64 `json:"seconds_left"`
}

// Condition is the health of a shard. A cluster has the condition of its worst shard.
type Condition string

const (
	// ConditionOK means that the shard has an owner and all replicas are in place and healthy.
	ConditionOK Condition = "ok"
	// ConditionMoving means that the shard is being rebalanced.
	ConditionMoving Condition = "moving"
	// ConditionReduced means that the shard has an owner, but a replica is unreachable, stalled or
	// stopped.
	ConditionReduced Condition = "reduced"
	// ConditionUnknown means that no responding node owns the shard, but an unreachable one might.
	ConditionUnknown Condition = "unknown"
	// ConditionNoOwner means that the shard has no owner, but has a quorum to elect one.
	ConditionNoOwner Condition = "no_owner"
	// ConditionNoQuorum means that the shard has no owner and too few replicas to elect one.
	ConditionNoQuorum Condition = "no_quorum"
	// ConditionLost means that too few replicas still have their data to ever elect an owner.
	ConditionLost Condition = "lost"
)

// Conditions returns all conditions from best to worst.
func Conditions() []Condition {
	return []Condition{ConditionOK, ConditionMoving, ConditionReduced, ConditionUnknown, ConditionNoOwner, ConditionNoQuorum, ConditionLost}
}

func (c Condition) severity() int { return slices.Index(Conditions(), c) }

// Degraded reports whether a shard in this condition may be unavailable.
func (c Condition) Degraded() bool { return c.severity() >= ConditionUnknown.severity() }

// NodeOverview describes a member of the cluster.
type NodeOverview struct {
	Name placement.NodeID `json:"name"`
	Zone string           `json:"zone"`
	// State is "in", "leaving" (being decommissioned), "left", or "gone" (down for longer than the
	// grace period).
	State string `json:"state"`
	// Alive reports whether gossip sees the node. Responded reports whether it answered the query.
	Alive     bool `json:"alive"`
	Responded bool `json:"responded"`
	// Emptied reports that a node of this name is running, but without the member's data directory.
	Emptied bool `json:"emptied"`
	// Start is the node's start number and Address its peer address. Both are zero if gossip does
	// not know the node.
	Start   uint64 `json:"start"`
	Address string `json:"address"`
	// Preferred counts the shards whose preferred owner is this node. Replicas counts the replicas
	// assigned to this node.
	Preferred int `json:"preferred"`
	Replicas  int `json:"replicas"`

	Owned        *int  `json:"owned"`
	Draining     *bool `json:"draining"`
	StorageFull  *bool `json:"storage_full"`
	LogStalled   *bool `json:"log_stalled"` // a log write is stuck
	LeadsControl *bool `json:"leads_control"`
	// SetAside counts the copies of diverged or superseded replicas in the data directory.
	SetAside *int `json:"set_aside"`
}

// ShardOverview describes a shard.
type ShardOverview struct {
	Shard placement.ShardID `json:"shard"`
	State Condition         `json:"state"`
	// Owner is the node that proved that it owns the shard. The next two fields are its ownership
	// epoch and Raft term. All three are zero if there is no such node.
	Owner     placement.NodeID `json:"owner"`
	Ownership uint64           `json:"ownership"`
	Term      uint64           `json:"term"`
	// Wanted lists the nodes that should hold a replica, preferred owner first.
	Wanted   []placement.NodeID `json:"wanted"`
	Replicas []ReplicaOverview  `json:"replicas"`
	// Step is the current rebalancing step. It is nil if there is none or if the control leader did
	// not respond.
	Step *RebalanceStepOverview `json:"step"`
}

// ReplicaOverview describes a replica in a shard's Raft configuration or in the cluster table.
type ReplicaOverview struct {
	Node   placement.NodeID `json:"node"`
	Number uint64           `json:"number"`
	// Role is RoleVoter, RoleNonvoter or RoleOutside. RoleOutside marks a replica that is about to
	// be added or deleted. Role is empty if no node reported the Raft configuration.
	Role string `json:"role"`
	// Healthy reports whether the replica responds to the owner.
	Healthy *bool `json:"healthy"`
	// Applied is the replica's applied index. Lag is how far that is behind the owner's commit
	// index.
	Applied *uint64 `json:"applied"`
	Lag     *uint64 `json:"lag"`
	// Stopped is the error that stopped the replica, if any. A stopped replica waits for an
	// operator or for the rebalancer to replace it.
	Stopped string `json:"stopped"`
	// Stalled reports that the replica is not applying committed entries because its disk hangs.
	Stalled bool `json:"stalled"`
	// Last is the end of the replica's log. It is reported only while the replica knows no leader.
	Last *group.LastEntry `json:"last_entry"`
}

// Values of ReplicaOverview.Role.
const (
	RoleVoter    = "voter"
	RoleNonvoter = "non_voter"
	RoleOutside  = "outside"
)

// RebalanceStepOverview describes a rebalancing step.
type RebalanceStepOverview struct {
	Step string           `json:"step"`
	Node placement.NodeID `json:"node"`
}

// overviewReport is one node's contribution to an Overview.
type overviewReport struct {
	Shards       int                      `json:"shards"` // see Node.Shards
	Draining     bool                     `json:"draining"`
	StorageFull  bool                     `json:"storage_full"`
	LogStalled   bool                     `json:"log_stalled"`
	LeadsControl bool                     `json:"leads_control"`
	SetAside     int                      `json:"set_aside,omitempty"`
	Steps        []control.ShardStep      `json:"steps,omitempty"` // control leader only
	Copy         *control.CopyProgress    `json:"copy,omitempty"`  // control leader only
	Busy         []BusyNode               `json:"busy,omitempty"`  // control leader only
	Owned        []group.MembershipReport `json:"owned,omitempty"` // owned and leaderless shards
	Replicas     []openReplicaReport      `json:"replicas,omitempty"`
	Failed       []failedReplicaReport    `json:"failed,omitempty"`
}

type openReplicaReport struct {
	Shard     placement.ShardID `json:"shard"`
	ID        raft.ServerID     `json:"id"`
	Term      uint64            `json:"term"`
	Applied   uint64            `json:"applied"`
	Committed uint64            `json:"committed"`
	Stopped   string            `json:"stopped,omitempty"`
	Stalled   bool              `json:"stalled,omitempty"`
	Last      *group.LastEntry  `json:"last,omitempty"`
}

// failedReplicaReport describes a replica that could not be opened.
type failedReplicaReport struct {
	Shard  placement.ShardID `json:"shard"`
	Number uint64            `json:"number"`
	Reason string            `json:"reason"`
	Lost   bool              `json:"lost,omitempty"` // the replica has lost its data
}

// Overview queries all live nodes and merges their reports. A node that does not respond within one
// second has Responded set to false.
func (n *Node) Overview(ctx context.Context) Overview {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	t := n.control.Table()
	views := n.fetchViews(ctx, t)
	members := n.nodeStatus()
	nodes := n.nodeOverviews(members, views)
	o := Overview{ClusterID: n.ClusterID(), SeenBy: placement.NodeID(n.Name()), State: ConditionOK, Nodes: nodes}
	c := newOverviewBuilder(t, nodes, views)
	o.Epoch, o.Control = t.Epoch.Number, ConditionOK
	if leader, _ := n.control.Leader(); leader == "" {
		o.Control = c.loss.controlCondition(members)
	} else if view := views[leader]; view != nil {
		o.Rebalance = (*RebalanceOverview)(view.Copy)
	}
	o.WantedShards, o.TooFewShards = t.WantedShards, placement.TooFewShards(t.WantedShards, len(t.Members()))
	o.Busy = []BusyNode{}
	for _, view := range views {
		o.knownShards = max(o.knownShards, view.Shards)
		if len(view.Busy) > 0 {
			o.Busy = view.Busy
		}
	}
	for i := range t.Shards {
		shard := c.shard(placement.ShardID(i))
		if shard.State.severity() > o.State.severity() {
			o.State = shard.State
		}
		o.Shards = append(o.Shards, shard)
	}
	return o
}

func (n *Node) fetchViews(ctx context.Context, t *table.Table) map[string]*overviewReport {
	views := make(map[string]*overviewReport)
	var mu sync.Mutex
	var wg sync.WaitGroup
	wg.Go(func() {
		view := n.localView(ctx)
		mu.Lock()
		defer mu.Unlock()
		views[n.Name()] = &view
	})
	slots := make(chan struct{}, control.MaxConcurrentRPCs)
	for name, node := range t.Nodes {
		directory, err := replica.ParseDirectoryID(node.DirectoryID)
		if name == n.Name() || err != nil || n.peers == nil || !n.peers.members.IsAlive(directory) {
			continue
		}
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			resp, err := n.peers.call(ctx, name, peerRequest{View: &struct{}{}})
			if err != nil {
				n.cfg.Log.Debug("failed to fetch node status", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if resp.View != nil {
				views[name] = resp.View
			}
		})
	}
	wg.Wait()
	return views
}

// localView describes this node. It lists a shard as owned only after proving the ownership.
func (n *Node) localView(ctx context.Context) overviewReport {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	v := overviewReport{
		Shards: n.Shards(), Draining: n.rpc.draining.Load(), StorageFull: n.space.Full(), LogStalled: n.db.Stalled(),
		Owned: n.replicas.reports(ctx, group.RebalanceRound{}), SetAside: int(n.replicas.setAside.Load()),
	}
	_, v.LeadsControl = n.control.Leader()
	if d := n.controllers.Load(); d != nil && v.LeadsControl {
		progress := d.rebalancer.Progress()
		v.Steps, v.Copy, v.Busy = progress.Steps, progress.Copy, progress.Busy
	}
	for i := range n.Shards() {
		id := placement.ShardID(i)
		if g := n.replicas.get(id); g != nil {
			v.Replicas = append(v.Replicas, newReplicaView(g))
		} else if f := n.replicas.failure(id); f.err != nil {
			v.Failed = append(v.Failed, failedReplicaReport{Shard: id, Number: f.number, Reason: f.err.Error(), Lost: f.lost()})
		} else if view, ok := n.coveredReplicaView(id); ok {
			v.Replicas = append(v.Replicas, view)
		}
	}
	return v
}

// coveredReplicaView describes a replica whose objects are still in a leaderless ancestor, which has not applied
// the split. Recovering the ancestor creates the replica, so it is the last resort for recovering the shard.
func (n *Node) coveredReplicaView(shard placement.ShardID) (view openReplicaReport, ok bool) {
	d, t := n.controllers.Load(), n.control.Table()
	if d == nil || shard >= t.NextChild() {
		return view, false
	}
	ancestor, covered := d.replicas.coveredBy(shard)
	listed, _ := d.replicas.listed(t.Shards[shard])
	g := n.replicas.get(ancestor)
	if !covered || g == nil || g.ID().Number != listed.Number || g.Leader() != "" || g.Status().AppliedIndex == 0 {
		return view, false
	}
	return openReplicaReport{Shard: shard, ID: g.ID().ServerID(), Last: &group.LastEntry{Index: 1}}, true
}

func newReplicaView(g *group.Group) openReplicaReport {
	s := g.Status()
	h := openReplicaReport{
		Shard: s.Shard, ID: g.ID().ServerID(), Term: s.Term,
		Applied: s.DispatchedIndex, Committed: s.CommitIndex, Stalled: s.Stalled,
	}
	if s.Stopped != nil {
		h.Stopped = s.Stopped.Error()
	}
	if g.Leader() == "" {
		if last, err := g.LastEntry(); err == nil {
			h.Last = &last
		}
	}
	return h
}

func (n *Node) nodeOverviews(members []NodeStatus, views map[string]*overviewReport) []NodeOverview {
	at := make(map[placement.NodeID]gossip.Member)
	if n.peers != nil {
		for _, member := range n.peers.members.All() {
			at[member.Node] = member
		}
	}
	nodes := []NodeOverview{}
	for _, s := range members {
		node := NodeOverview{
			Name: s.Node, Zone: s.Zone, State: cmp.Or(s.State, "in"), Alive: s.Alive, Emptied: s.Emptied,
			Start: at[s.Node].Start, Address: at[s.Node].PeerAddr, Preferred: s.Preferred, Replicas: s.Replicas,
		}
		if s.Node == placement.NodeID(n.Name()) {
			node.Start = n.start
		}
		if view := views[string(s.Node)]; view != nil {
			owned := 0
			for _, r := range view.Owned {
				if r.Ownership > 0 {
					owned++
				}
			}
			node.Responded, node.Owned = true, &owned
			node.Draining = &view.Draining
			node.StorageFull = &view.StorageFull
			node.LeadsControl = &view.LeadsControl
			node.LogStalled = &view.LogStalled
			node.SetAside = &view.SetAside
		}
		nodes = append(nodes, node)
	}
	return nodes
}
