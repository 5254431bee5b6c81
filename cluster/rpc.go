package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// rpcPath includes the version of peerRequest and peerResponse.
	rpcPath = "/cluster/v1"
	// rpcTimeout limits the duration of an RPC. A membership change must fit within it.
	rpcTimeout = 10 * time.Second
	// rpcIdleTimeout is how long a connection is kept for the next poll. It is short because the peer may
	// vanish unnoticed, and a poll on the old connection then blocks for the whole of rpcTimeout.
	rpcIdleTimeout = time.Second
)

// peerRequest is an RPC request. At most one field is set; an empty request is a ping.
type peerRequest struct {
	Promise      *promiseRequest              `json:"promise,omitempty"`
	Join         *table.JoinNode              `json:"join,omitempty"`
	Decommission *control.DecommissionRequest `json:"decommission,omitempty"`
	Membership   *control.MembershipRequest   `json:"membership,omitempty"`
	// Report requests the node's report for a rebalancer round.
	Report *group.RebalanceRound   `json:"report,omitempty"`
	Change *group.MembershipChange `json:"change,omitempty"`
	Write  *table.WriteMetadata    `json:"write,omitempty"`
	// Revision requests the control leader's metadata revision.
	Revision *struct{}           `json:"revision,omitempty"`
	Recover  *table.RecoverShard `json:"recover,omitempty"`
	Grow     *table.GrowShards   `json:"grow,omitempty"`
	Verify   *verifyRequest      `json:"verify,omitempty"`
	// View requests the node's contribution to an Overview.
	View *struct{} `json:"view,omitempty"`
	// Owner requests the node's hint for a shard.
	Owner *placement.ShardID `json:"owner,omitempty"`
}

type peerResponse struct {
	control.Response

	Promise  *promiseResponse         `json:"promise,omitempty"`
	Owned    []group.MembershipReport `json:"owned,omitempty"`
	Draining bool                     `json:"draining,omitempty"`
	// Draining, Lost, Stopped and Load are as in control.NodeReport.
	Lost    []table.ReplicaKey `json:"lost,omitempty"`
	Stopped []table.ReplicaKey `json:"stopped,omitempty"`
	Load    Load               `json:"load,omitzero"`

	View   *overviewReport `json:"view,omitempty"`
	Verify *verifyResponse `json:"verify,omitempty"`
	Owner  OwnerHint       `json:"owner,omitzero"`
}

func reject(reason string) peerResponse {
	return peerResponse{Response: control.Response{Rejected: reason}}
}

var (
	errMalformedRPC = errors.New("cluster: peer RPC: malformed message")
	errRPCRejected  = errors.New("cluster: peer RPC: rejected")
)

// poll reports whether the request is frequent and changes nothing.
func (r peerRequest) poll() bool {
	return r.View != nil || r.Owner != nil || r.Report != nil || r.Verify != nil && r.Verify.Replica != 0 && !r.Verify.Differs
}

// rpcHandler serves requests from peers. They can arrive as soon as gossip starts, before the rest
// of the node is open.
type rpcHandler struct {
	// Immutable.
	level  int // highest feature level that this node supports
	load   func() Load
	hint   func(placement.ShardID) (OwnerHint, bool)
	view   func(context.Context) overviewReport
	verify func(context.Context, verifyRequest) (verifyResponse, error)

	bootstrap atomic.Pointer[bootstrapper]     // nil unless the node had to bootstrap
	joined    atomic.Pointer[joinedComponents] // nil until the node has joined its cluster
	draining  atomic.Bool                      // see Node.Drain
	declining atomic.Bool                      // see Node.Decline
}

// declines reports whether the node accepts no new ownership.
func (h *rpcHandler) declines() bool { return h.draining.Load() || h.declining.Load() }

// joinedComponents holds the components that exist once the node has joined a cluster.
type joinedComponents struct {
	control  *control.Group
	replicas *localReplicaSet
}

// setJoined enables the requests that need cluster membership.
func (h *rpcHandler) setJoined(g *control.Group, r *localReplicaSet) {
	h.joined.Store(&joinedComponents{control: g, replicas: r})
}

// handle serves one request. isAlive reports whether gossip sees a node with a given directory.
func (h *rpcHandler) handle(ctx context.Context, req peerRequest, isAlive func(replica.DirectoryID) bool) peerResponse {
	m := h.joined.Load()
	switch {
	case req.Promise != nil:
		return h.handlePromise(*req.Promise)
	case m == nil:
		return reject("the node is starting")
	case req.Join != nil:
		return peerResponse{Response: m.control.Join(req.Join, isAlive)}
	case req.Decommission != nil:
		return peerResponse{Response: m.control.Decommission(*req.Decommission)}
	case req.Write != nil:
		return peerResponse{Response: m.control.WriteMetadata(*req.Write)}
	case req.Revision != nil:
		return peerResponse{Response: m.control.MetadataRevision()}
	case req.Recover != nil:
		return peerResponse{Response: m.control.RecoverShard(*req.Recover)}
	case req.Grow != nil:
		return peerResponse{Response: m.control.GrowShards(*req.Grow)}
	case req.Membership != nil:
		return peerResponse{Response: m.control.CheckMembership(*req.Membership)}
	case req.Report != nil:
		r := h.report(ctx, *req.Report)
		return peerResponse{
			Response: control.Response{FeatureLevel: r.FeatureLevel},
			Owned:    r.Owned, Lost: r.Lost, Stopped: r.Stopped, Draining: r.Draining, Load: r.Load,
		}
	case req.Change != nil:
		if err := m.replicas.change(ctx, *req.Change); err != nil {
			return reject(err.Error())
		}
		return peerResponse{}
	case req.Verify != nil:
		resp, err := h.verify(ctx, *req.Verify)
		if err != nil {
			return reject(err.Error())
		}
		return peerResponse{Verify: &resp}
	case req.Owner != nil:
		hint, _ := h.hint(*req.Owner)
		return peerResponse{Owner: hint}
	case req.View != nil:
		view := h.view(ctx)
		return peerResponse{View: &view}
	default:
		return reject("unsupported request")
	}
}

// handlePromise serves a candidate that wants to form a cluster.
func (h *rpcHandler) handlePromise(req promiseRequest) peerResponse {
	if m := h.joined.Load(); m != nil {
		return peerResponse{Promise: &promiseResponse{ClusterID: m.control.Table().ClusterID}}
	}
	b := h.bootstrap.Load()
	if b == nil {
		return reject("the node is starting")
	}
	resp, err := b.handlePromise(req)
	if err != nil {
		return reject(err.Error())
	}
	return peerResponse{Promise: &resp}
}

func (h *rpcHandler) report(ctx context.Context, at group.RebalanceRound) control.NodeReport {
	r := h.joined.Load().replicas
	return control.NodeReport{
		Owned: r.reports(ctx, at), Lost: r.lost(), Stopped: r.stopped(), Draining: h.declines(), FeatureLevel: h.level, Load: h.load(),
	}
}

// clusterSize estimates the number of nodes. Gossip derives its retransmission count from it.
func (h *rpcHandler) clusterSize() int {
	if m := h.joined.Load(); m != nil {
		return max(len(m.control.Table().Nodes), 1)
	}
	return 1
}

// rebalancerClient implements control.NodeClient with RPCs, and with direct calls for the local node.
type rebalancerClient struct {
	self  string
	rpc   *rpcHandler
	peers *peerNetwork
}

// IsAlive implements control.NodeClient.
func (r rebalancerClient) IsAlive(directory replica.DirectoryID) bool {
	return r.peers.members.IsAlive(directory)
}

// Report implements control.NodeClient.
func (r rebalancerClient) Report(ctx context.Context, node string, at group.RebalanceRound) (control.NodeReport, error) {
	if node == r.self {
		return r.rpc.report(ctx, at), nil
	}
	a, err := r.peers.call(ctx, node, peerRequest{Report: &at})
	return control.NodeReport{
		Owned: a.Owned, Lost: a.Lost, Stopped: a.Stopped, Draining: a.Draining, FeatureLevel: a.FeatureLevel, Load: a.Load,
	}, err
}

// Change implements control.NodeClient.
func (r rebalancerClient) Change(ctx context.Context, owner string, c group.MembershipChange) error {
	if owner == r.self {
		ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
		defer cancel()
		return r.rpc.joined.Load().replicas.change(ctx, c)
	}
	_, err := r.peers.call(ctx, owner, peerRequest{Change: &c})
	return err
}
