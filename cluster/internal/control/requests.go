package control

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Response is the result of a request for the control leader. The request succeeded if Rejected and
// Leader are empty.
type Response struct {
	Rejected string `json:"rejected,omitempty"`
	// Retryable marks the failure as temporary.
	Retryable bool `json:"retryable,omitempty"`
	// Conflict reports a metadata revision mismatch.
	Conflict bool `json:"conflict,omitempty"`
	// Leader redirects the request to another node.
	Leader string `json:"leader,omitempty"`

	// MetadataRevision is the revision of the last metadata write.
	MetadataRevision uint64 `json:"metadata_revision,omitempty"`

	Joined     *JoinResponse       `json:"joined,omitempty"`
	Membership *MembershipResponse `json:"membership,omitempty"`
	// FeatureLevel is the highest level that the responder supports. If a join was
	// rejected because the joining node is too old, the field holds the cluster's level instead.
	FeatureLevel int `json:"feature_level,omitempty"`
}

// requireLeader reports whether this node is the leader and has applied all earlier entries, which
// makes its table authoritative. Otherwise it returns a redirect or a retryable rejection.
func (g *Group) requireLeader() (resp Response, ok bool) {
	switch leader, isLeader := g.Leader(); {
	case leader == "":
		return Response{Rejected: ErrNoLeader.Error(), Retryable: true}, false
	case !isLeader:
		return Response{Leader: leader}, false
	}
	if err := g.barrier(); err != nil {
		return Response{Rejected: err.Error(), Retryable: true}, false
	}
	return Response{}, true
}

// JoinResponse holds the settings that an accepted node needs to start.
type JoinResponse struct {
	ClusterID   string `json:"cluster_id"`
	HeartbeatMS int64  `json:"heartbeat_ms"`
	// Control is the node's replica number in the control group.
	Control uint64 `json:"control"`
}

// Join adds a node to the cluster or redirects to the leader. A repeated request from the same data
// directory gets the same response.
func (g *Group) Join(req *table.JoinNode, isAlive func(replica.DirectoryID) bool) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	t := g.Table()
	if !t.Formed() {
		return Response{Rejected: "the cluster is being formed"}
	}
	if err := t.CheckLevel(req.Node, req.FeatureLevel); err != nil {
		return Response{Rejected: err.Error(), FeatureLevel: t.FeatureLevel}
	}
	known, ok := t.Nodes[req.Node]
	if ok && known.DirectoryID != req.DirectoryID {
		directory, err := replica.ParseDirectoryID(known.DirectoryID)
		if err == nil && isAlive(directory) {
			return Response{Rejected: fmt.Sprintf("a live node named %q is already in the cluster, with directory %s", req.Node, known.DirectoryID)}
		}
	}
	if !ok || known.DirectoryID != req.DirectoryID || known.Zone != req.Zone || known.State != table.In || known.Control == req.Replaces {
		if err := g.propose(table.Command{Join: req}); err != nil {
			return Response{Rejected: err.Error()}
		}
		t = g.Table()
	}
	return Response{Joined: &JoinResponse{ClusterID: t.ClusterID, HeartbeatMS: t.HeartbeatMS, Control: t.Nodes[req.Node].Control}}
}

// MembershipRequest asks whether a node is still a member. A removed node has to ask, because the
// control group no longer replicates to it.
type MembershipRequest struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}

// MembershipResponse is the response to a MembershipRequest.
type MembershipResponse struct {
	ClusterID string `json:"cluster_id"`
	IsMember  bool   `json:"is_member"`
	// Epoch counts the recoveries of the cluster. Nodes has the state of every node in the table.
	Epoch uint32                     `json:"epoch,omitempty"`
	Nodes map[string]table.NodeState `json:"nodes,omitempty"`
}

// CheckMembership serves a MembershipRequest or redirects to the leader.
func (g *Group) CheckMembership(req MembershipRequest) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	t := g.Table()
	node, ok := t.Nodes[req.Node]
	isMember := ok && node.DirectoryID == req.Directory && node.State != table.Left
	states := make(map[string]table.NodeState, len(t.Nodes))
	for name, node := range t.Nodes {
		states[name] = node.State
	}
	return Response{Membership: &MembershipResponse{ClusterID: t.ClusterID, IsMember: isMember, Epoch: t.Epoch.Number, Nodes: states}}
}

// Decommission starts or cancels a node's decommission, or redirects to the leader.
func (g *Group) Decommission(req DecommissionRequest) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	t := g.Table()
	node, ok := t.Nodes[string(req.Node)]
	left := 0
	for _, m := range t.Members() {
		if m.ID != req.Node {
			left++
		}
	}
	state := table.Leaving
	switch {
	case !ok:
		return Response{Rejected: "the cluster has no such node"}
	case node.State == table.Left:
		return Response{Rejected: "the node has left"}
	case req.Undo:
		state = table.In
	case left == 0:
		return Response{Rejected: "no node would be left"}
	case left < placement.ReplicationFactor && len(t.Nodes) >= placement.ReplicationFactor && !req.Force:
		return Response{Rejected: "with two nodes each shard has one voter, and the loss of one node can stop or lose it: " +
			"use force to proceed anyway"}
	}
	cmd := &table.SetNodeState{Node: string(req.Node), DirectoryID: node.DirectoryID, State: state}
	if err := g.propose(table.Command{SetState: cmd}); err != nil {
		return Response{Rejected: err.Error(), Retryable: !errors.Is(err, errCommandRejected)}
	}
	return Response{}
}

// DecommissionRequest starts a node's decommission, or cancels it if Undo is set.
type DecommissionRequest struct {
	Node  placement.NodeID `json:"node"`
	Force bool             `json:"force,omitempty"`
	Undo  bool             `json:"undo,omitempty"`
}

// Metadata returns the local copy of the metadata and a channel that is closed at the next change.
func (g *Group) Metadata() (metadata table.MetadataSet, changed <-chan struct{}) {
	g.fsm.mu.Lock()
	changed = g.fsm.metadataChanged
	g.fsm.mu.Unlock()
	return g.Table().Metadata, changed
}

// WriteMetadata writes a metadata entry or redirects to the leader. It is idempotent.
func (g *Group) WriteMetadata(req table.WriteMetadata) Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	t := g.Table()
	if reason := req.CheckLimits(t); reason != "" {
		return Response{Rejected: reason}
	}
	if err := g.propose(table.Command{Write: &req}); err != nil {
		conflict := errors.Is(err, errCommandRejected)
		return Response{Rejected: err.Error(), Conflict: conflict, Retryable: !conflict}
	}
	return Response{}
}

// MetadataRevision responds with a revision that covers every metadata write acknowledged so far.
func (g *Group) MetadataRevision() Response {
	if resp, ok := g.requireLeader(); !ok {
		return resp
	}
	return Response{MetadataRevision: g.Table().Metadata.Revision}
}
