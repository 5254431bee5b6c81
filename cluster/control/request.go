package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
	"github.com/holdfast-dev/holdfast/placement"
)

// Response is the result of a request for the control leader. The request succeeded if Rejected and
// Leader are empty.
type Answer struct {
	Refused string `json:"refused,omitempty"`
	// Retryable marks the failure as temporary.
	Later bool `json:"later,omitempty"`
	// Conflict reports a metadata revision mismatch.
	Conflict bool `json:"conflict,omitempty"`
	// Leader redirects the request to another node.
	Leader string `json:"leader,omitempty"`

	Joined *Joined `json:"join,omitempty"`
	Known  *Known  `json:"known,omitempty"`
	// FeatureLevel is the highest level that the responder supports (0 means the first). In a
	// rejected join it is the cluster's level.
	FeatureLevel int `json:"feature_level,omitempty"`
}

// JoinResponse holds the settings that an accepted node needs to start.
type Joined struct {
	ClusterID   string `json:"cluster_id"`
	HeartbeatMS int64  `json:"heartbeat_ms"`
	// Control is the node's replica number in the control group.
	Control uint64 `json:"control"`
}

// Join adds a node to the cluster or redirects to the leader. It is idempotent for each data
// directory.
func (g *Group) Accept(q *table.Join, living func(replica.DirectoryID) bool) Answer {
	leader, mine := g.Leader()
	if !mine {
		if leader == "" {
			return Answer{Refused: "the control group has no leader"}
		}
		return Answer{Leader: leader}
	}
	// The table is authoritative only after all earlier entries are applied.
	if err := g.barrier(); err != nil {
		return Answer{Refused: err.Error()}
	}
	t := g.Table()
	if !t.Formed() {
		return Answer{Refused: "the cluster is being formed"}
	}
	if err := t.Readable(q.Node, q.FeatureLevel); err != nil {
		return Answer{Refused: err.Error(), FeatureLevel: t.FeatureLevel}
	}
	known, ok := t.Nodes[q.Node]
	if ok && known.DirectoryID != q.DirectoryID {
		directory, err := replica.ParseDirectoryID(known.DirectoryID)
		if err == nil && living(directory) {
			return Answer{Refused: fmt.Sprintf("a live node named %q is already in the cluster, with directory %s", q.Node, known.DirectoryID)}
		}
	}
	if !ok || known.DirectoryID != q.DirectoryID || known.Zone != q.Zone || known.State != table.In {
		if err := g.propose(table.Command{Join: q}); err != nil {
			return Answer{Refused: err.Error()}
		}
		t = g.Table()
	}
	return Answer{Joined: &Joined{ClusterID: t.ClusterID, HeartbeatMS: t.HeartbeatMS, Control: t.Nodes[q.Node].Control}}
}

// MembershipRequest asks whether a node is still a member. A removed node has to ask, because the
// control group no longer replicates to it.
type KnownRequest struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}

// MembershipResponse is the response to a MembershipRequest.
type Known struct {
	ClusterID string `json:"cluster_id"`
	Known     bool   `json:"known"`
}

// CheckMembership serves a MembershipRequest or redirects to the leader.
func (g *Group) Knows(q KnownRequest) Answer {
	leader, mine := g.Leader()
	if !mine {
		return Answer{Leader: leader}
	}
	if err := g.barrier(); err != nil {
		return Answer{Refused: err.Error(), Later: true}
	}
	t := g.Table()
	node, ok := t.Nodes[q.Node]
	return Answer{Known: &Known{ClusterID: t.ClusterID, Known: ok && node.DirectoryID == q.Directory && node.State != table.Left}}
}

// Decommission starts or cancels a node's decommission, or redirects to the leader.
func (g *Group) LetGo(q LeaveRequest) Answer {
	leader, mine := g.Leader()
	if !mine {
		if leader == "" {
			return Answer{Refused: ErrNoLeader.Error(), Later: true}
		}
		return Answer{Leader: leader}
	}
	if err := g.barrier(); err != nil {
		return Answer{Refused: err.Error(), Later: true}
	}
	t := g.Table()
	node, ok := t.Nodes[string(q.Node)]
	left := 0
	for _, m := range t.Members() {
		if m.ID != q.Node {
			left++
		}
	}
	state := table.Leaving
	switch {
	case !ok:
		return Answer{Refused: "the cluster has no such node"}
	case node.State == table.Left:
		return Answer{Refused: "the node has left"}
	case q.Undo:
		state = table.In
	case left == 0:
		return Answer{Refused: "no node would be left"}
	case left < placement.Copies && len(t.Nodes) >= placement.Copies && !q.Force:
		return Answer{Refused: "with two nodes each shard has one voter, and the loss of one node can stop or lose it: " +
			"use force to proceed anyway"}
	}
	if err := g.propose(table.Command{Mark: &table.Mark{Node: string(q.Node), DirectoryID: node.DirectoryID, State: state}}); err != nil {
		return Answer{Refused: err.Error(), Later: !errors.Is(err, errTableRefused)}
	}
	return Answer{}
}

// DecommissionRequest starts a node's decommission, or cancels it if Undo is set.
type LeaveRequest struct {
	Node  placement.NodeID `json:"node"`
	Force bool             `json:"force,omitempty"`
	Undo  bool             `json:"undo,omitempty"`
}

// Resign transfers leadership if this replica is the leader and has peers.
func (g *Group) GiveAway(ctx context.Context) error {
	if _, mine := g.Leader(); !mine || len(g.raft.GetConfiguration().Configuration().Servers) < 2 {
		return nil
	}
	return g.handOver(ctx, "")
}

// handOver transfers leadership to the given voter, or to any voter if to is empty.
func (g *Group) handOver(ctx context.Context, to raft.ServerID) error {
	timeout := time.Duration(g.Table().HeartbeatMS) * time.Millisecond
	next, err := raftnet.Succession{Raft: g.raft.Raft, Port: g.port, Me: g.me.ServerID(), Timeout: timeout}.Find(ctx, to)
	if err == nil {
		err = g.raft.WaitContext(ctx, g.raft.LeadershipTransferToServer(next.ID, next.Address))
	}
	if _, mine := g.Leader(); err == nil || !mine {
		return nil // the new leader can be elected before the transfer returns
	}
	return fmt.Errorf("cluster: transfer control group leadership: %w", err)
}
