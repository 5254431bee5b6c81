package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

// Drain prepares the node for shutdown. It hands over all shards and the control group's
// leadership, and makes the node decline new ownership. If a group has no successor, or ctx ends
// first, that group elects a new leader after the node stops.
func (n *Node) Drain(ctx context.Context) error {
	n.rpc.draining.Store(true)
	return errors.Join(n.replicas.handOverAll(ctx), n.control.Resign(ctx))
}

// Decline makes the node hand over its shards and decline new ones, or ends that. Unlike after Drain, the
// node stays in service. It can still win a shard's election, so repeat the call while the reason lasts.
func (n *Node) Decline(ctx context.Context, decline bool) error {
	if n.rpc.declining.Store(decline); !decline {
		return nil
	}
	return n.replicas.handOverAll(ctx)
}

// HeartbeatTimeout returns the cluster's Raft heartbeat timeout.
func (n *Node) HeartbeatTimeout() time.Duration { return n.host.Timeout }

// Draining reports whether Drain has been called.
func (n *Node) Draining() bool { return n.rpc.draining.Load() }

// Spool copies content to a file in the data directory, without using the disk reserve. Closing the
// result removes the file. After a crash, the file is removed when the shard's replica is opened.
//
// size is the length of content, or negative if that is unknown. Spool reads nothing if the disk has
// no room for storing that much data, because the attempt would make other writes fail.
func (n *Node) Spool(shard placement.ShardID, content io.Reader, size int64) (io.ReadCloser, error) {
	if !n.space.Fits(size) {
		return nil, fmt.Errorf("%w of %d bytes; enlarge the owner's volume", spool.ErrNoSpace, size)
	}
	file, _, err := n.host.Spool.Stage(shard, bufio.NewReader(content))
	if err != nil {
		return nil, err
	}
	return file, nil
}

// NewestFeatureLevel is the highest data format version that this build supports.
const NewestFeatureLevel = table.NewestFeatureLevel

// FeatureLevel returns the highest data format version that all nodes can read. It never decreases.
func (n *Node) FeatureLevel() int { return n.control.Table().FeatureLevel }

// DecommissionError means that the control leader rejected Decommission or Recommission. A retry
// fails the same way until the cluster changes.
type DecommissionError struct {
	Node   placement.NodeID
	Reason string // human-readable
}

func (e *DecommissionError) Error() string {
	return fmt.Sprintf("cluster: decommission %s: rejected: %s", e.Node, e.Reason)
}

// Decommission starts moving all replicas off a node, which then leaves the cluster. Overview shows
// the progress. Decommission returns a *DecommissionError if no node would remain, or if the
// cluster would drop below three nodes and force is not set. After any other error the outcome is
// unknown and the call can be retried.
func (n *Node) Decommission(ctx context.Context, node placement.NodeID, force bool) error {
	return n.requestDecommission(ctx, control.DecommissionRequest{Node: node, Force: force})
}

// Recommission cancels an unfinished Decommission.
func (n *Node) Recommission(ctx context.Context, node placement.NodeID) error {
	return n.requestDecommission(ctx, control.DecommissionRequest{Node: node, Undo: true})
}

// Membership lists the nodes of a cluster.
type Membership struct {
	ClusterID string `json:"cluster_id"`
	Epoch     uint32 `json:"epoch"` // counts the recoveries of the cluster
	// Nodes maps each name to a value of NodeOverview.State. A decommissioned node is listed until
	// it has no replica of any shard or of the control group.
	Nodes map[placement.NodeID]string `json:"nodes"`
}

// Membership asks the control leader for the nodes of the cluster. Unlike an Overview, the result
// reflects every change that completed before the call. It costs one entry in the control group's log.
func (n *Node) Membership(ctx context.Context) (Membership, error) {
	var req control.MembershipRequest
	resp, err := n.callLeader(ctx, peerRequest{Membership: &req}, func() control.Response { return n.control.CheckMembership(req) })
	if err != nil {
		return Membership{}, fmt.Errorf("cluster: read membership: %w", err)
	}
	if resp.Membership == nil {
		return Membership{}, fmt.Errorf("cluster: read membership: rejected: %s", resp.Rejected)
	}
	m := Membership{ClusterID: resp.Membership.ClusterID, Epoch: resp.Membership.Epoch, Nodes: make(map[placement.NodeID]string)}
	for name, state := range resp.Membership.Nodes {
		m.Nodes[placement.NodeID(name)] = cmp.Or(string(state), "in")
	}
	return m, nil
}

const (
	leaderCallTimeout   = 10 * time.Second
	leaderRetryInterval = 50 * time.Millisecond
)

func (n *Node) requestDecommission(ctx context.Context, req control.DecommissionRequest) error {
	resp, err := n.callLeader(ctx, peerRequest{Decommission: &req}, func() control.Response { return n.control.Decommission(req) })
	if err != nil {
		return fmt.Errorf("cluster: decommission %s: %w", req.Node, err)
	}
	if resp.Rejected != "" {
		return &DecommissionError{Node: req.Node, Reason: resp.Rejected}
	}
	return nil
}

// callLeader runs an idempotent request on the control leader and retries until the leader applies
// it or rejects it permanently. The local callback runs the request if this node is the leader, and
// otherwise returns a redirect. After an error the outcome is unknown.
func (n *Node) callLeader(ctx context.Context, req peerRequest, local func() control.Response) (control.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
	defer cancel()
	for {
		resp := local()
		if resp.Leader != "" && n.peers != nil {
			remote, err := n.peers.call(ctx, resp.Leader, req)
			resp = remote.Response
			if err != nil && resp.Rejected == "" {
				resp = control.Response{Rejected: err.Error(), Retryable: true}
			}
		}
		if resp.Leader == "" && (resp.Rejected == "" || !resp.Retryable) {
			return resp, nil
		}
		if !retry.Sleep(ctx, leaderRetryInterval) {
			return resp, fmt.Errorf("%s: %w", cmp.Or(resp.Rejected, control.ErrNoLeader.Error()), context.Cause(ctx))
		}
	}
}

// Metadata is a small named value that the control group replicates to all nodes.
type Metadata = table.Metadata

// ErrMetadataConflict means that the entry's revision is not the one the writer expected.
var ErrMetadataConflict = errors.New("cluster: metadata was modified concurrently")

// ErrMetadataRejected means that a write exceeds a limit.
var ErrMetadataRejected = errors.New("cluster: metadata write rejected")

// Metadata returns this node's copy of the metadata entries, keyed by name, and a channel that is
// closed at the next change. The copy may be slightly stale, but a restart does not revert it to an
// older revision. The caller must not modify it.
func (n *Node) Metadata() (entries map[string]Metadata, changed <-chan struct{}) {
	all, changed := n.control.Metadata()
	return all.ByName, changed
}

// Limits of the metadata.
const (
	MaxMetadataEntries = table.MaxMetadataEntries
	MaxMetadataBytes   = table.MaxMetadataBytes // of one entry
)

// WriteMetadata replaces the named entry if it has the given revision. Revision 0 means that the
// entry must not exist yet. An empty body deletes the entry.
//
// It returns ErrMetadataConflict if the revision does not match, unless the entry already has the
// requested value. It returns ErrMetadataRejected if the write is not allowed. If ctx ends, or no
// control leader responds within 10 s, the error wraps the context error. The outcome is then
// unknown, and the call can be retried.
func (n *Node) WriteMetadata(ctx context.Context, name string, revision uint64, body []byte) error {
	req := table.WriteMetadata{Name: name, Revision: revision, Body: body}
	resp, err := n.callLeader(ctx, peerRequest{Write: &req}, func() control.Response { return n.control.WriteMetadata(req) })
	switch {
	case err != nil:
		return fmt.Errorf("cluster: write metadata %q: %w", name, err)
	case resp.Conflict:
		return fmt.Errorf("%w: %s", ErrMetadataConflict, name)
	case resp.Rejected != "":
		return fmt.Errorf("%w: %s", ErrMetadataRejected, resp.Rejected)
	}
	return nil
}
