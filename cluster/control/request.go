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

// Answer is that of a node to a request for the leader of the control group. Without Refused
// and Leader the request was carried out.
type Answer struct {
	Refused string `json:"refused,omitempty"`
	// Later says that the refusal is of this moment: it is worth asking again.
	Later bool `json:"later,omitempty"`
	// Conflict says that a document has another revision than its writer has seen.
	Conflict bool `json:"conflict,omitempty"`
	// Leader is whom to ask instead.
	Leader string `json:"leader,omitempty"`

	Joined *Joined `json:"join,omitempty"`
	Known  *Known  `json:"known,omitempty"`
	// FeatureLevel is the newest that this node can read, 0 the first; to one that may
	// not join it is what the cluster writes.
	FeatureLevel int `json:"feature_level,omitempty"`
}

// Joined says that the cluster has accepted a node, and what it needs to begin.
type Joined struct {
	ClusterID   string `json:"cluster_id"`
	HeartbeatMS int64  `json:"heartbeat_ms"`
	// Control is the number of the node's replica of the control group.
	Control uint64 `json:"control"`
}

// Accept makes a node a member of the cluster, or refers it to the leader. It may
// be asked again and again: the answer to one directory is always the same.
func (g *Group) Accept(q *table.Join, living func(replica.DirectoryID) bool) Answer {
	leader, mine := g.Leader()
	if !mine {
		if leader == "" {
			return Answer{Refused: "the control group has no leader now"}
		}
		return Answer{Leader: leader}
	}
	// What the table says is only sure once everything before is applied.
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
			return Answer{Refused: fmt.Sprintf("a node %q is in the cluster and alive, with directory %s", q.Node, known.DirectoryID)}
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

// KnownRequest asks whether the cluster has a node with that directory. A node
// that was let go gets no word from the control group any more.
type KnownRequest struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}

// Known is the answer to a KnownRequest.
type Known struct {
	ClusterID string `json:"cluster_id"`
	Known     bool   `json:"known"`
}

// Knows answers whether a node belongs to the cluster, if this node leads the
// control group.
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

// LetGo marks a node as leaving, or in again, if this node leads the control group.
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
			"force it if that is meant"}
	}
	if err := g.propose(table.Command{Mark: &table.Mark{Node: string(q.Node), DirectoryID: node.DirectoryID, State: state}}); err != nil {
		return Answer{Refused: err.Error(), Later: !errors.Is(err, errTableRefused)}
	}
	return Answer{}
}

// LeaveRequest asks the control leader to decommission a node.
type LeaveRequest struct {
	Node  placement.NodeID `json:"node"`
	Force bool             `json:"force,omitempty"`
	Undo  bool             `json:"undo,omitempty"`
}

// GiveAway hands the leadership over, if this replica has it and there are others.
func (g *Group) GiveAway(ctx context.Context) error {
	if _, mine := g.Leader(); !mine || len(g.raft.GetConfiguration().Configuration().Servers) < 2 {
		return nil
	}
	return g.handOver(ctx, "")
}

// handOver transfers the leadership of the control group to the given voter, or to any if to is empty.
func (g *Group) handOver(ctx context.Context, to raft.ServerID) error {
	timeout := time.Duration(g.Table().HeartbeatMS) * time.Millisecond
	next, err := raftnet.Succession{Raft: g.raft.Raft, Port: g.port, Me: g.me.ServerID(), Timeout: timeout}.Find(ctx, to)
	if err == nil {
		err = g.raft.WaitContext(ctx, g.raft.LeadershipTransferToServer(next.ID, next.Address))
	}
	if _, mine := g.Leader(); err == nil || !mine {
		return nil // the next leader's election may come before the answer
	}
	return fmt.Errorf("cluster: hand over the control group: %w", err)
}
