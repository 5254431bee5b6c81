package cluster

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
)

// rpcHandler serves requests from peers. They can arrive as soon as gossip starts, before the rest
// of the node is open.
type calls struct {
	// Immutable.
	level int // highest feature level that this node supports
	view  func(context.Context) nodeView

	bootstrap atomic.Pointer[bootstrapper] // nil unless the node had to bootstrap
	member    atomic.Pointer[member]       // nil until the node has joined its cluster
	draining  atomic.Bool                  // the node accepts no new ownership
}

// joinedNode holds the components that exist once the node has joined a cluster.
type member struct {
	control  *control.Group
	replicas *replicas
}

// setJoined enables the requests that need cluster membership.
func (c *calls) belong(g *control.Group, r *replicas) {
	c.member.Store(&member{control: g, replicas: r})
}

// handle serves one request. isAlive reports whether gossip sees a node with a given directory.
func (c *calls) answer(ctx context.Context, q peerRequest, living func(replica.DirectoryID) bool) peerAnswer {
	m := c.member.Load()
	switch {
	case q.Promise != nil:
		return c.promise(*q.Promise)
	case m == nil:
		return refusal("the node is starting")
	case q.Join != nil:
		return peerAnswer{Answer: m.control.Accept(q.Join, living)}
	case q.Leave != nil:
		return peerAnswer{Answer: m.control.LetGo(*q.Leave)}
	case q.Write != nil:
		return peerAnswer{Answer: m.control.Write(*q.Write)}
	case q.Known != nil:
		return peerAnswer{Answer: m.control.Knows(*q.Known)}
	case q.Owned != nil:
		r := c.report(ctx, *q.Owned)
		return peerAnswer{
			Answer: control.Answer{FeatureLevel: r.FeatureLevel},
			Owned:  r.Owned, Lost: r.Lost, Stopped: r.Stopped, Draining: r.Draining,
		}
	case q.Change != nil:
		if err := m.replicas.change(ctx, *q.Change); err != nil {
			return refusal(err.Error())
		}
		return peerAnswer{}
	case q.View != nil:
		view := c.view(ctx)
		return peerAnswer{View: &view}
	default:
		return refusal("unsupported request")
	}
}

// handlePromise serves a candidate that wants to form a cluster.
func (c *calls) promise(q promiseRequest) peerAnswer {
	if m := c.member.Load(); m != nil {
		return peerAnswer{Promise: &promiseAnswer{ClusterID: m.control.Table().ClusterID}}
	}
	b := c.bootstrap.Load()
	if b == nil {
		return refusal("the node is starting")
	}
	answer, err := b.promise(q)
	if err != nil {
		return refusal(err.Error())
	}
	return peerAnswer{Promise: &answer}
}

// report returns this node's report for a rebalancer round.
func (c *calls) report(ctx context.Context, at group.Look) control.Report {
	r := c.member.Load().replicas
	return control.Report{
		Owned: r.reports(ctx, at), Lost: r.lost(), Stopped: r.stopped(), Draining: c.draining.Load(), FeatureLevel: c.level,
	}
}

// clusterSize estimates the number of nodes, which scales gossip retransmissions.
func (c *calls) nodes() int {
	if m := c.member.Load(); m != nil {
		return max(len(m.control.Table().Nodes), 1)
	}
	return 1
}

// rebalancerClient implements control.Nodes with RPCs, and with direct calls for the local node.
type stewardNodes struct {
	own   string
	calls *calls
	peers *peers
}

// IsAlive implements control.Nodes.
func (s stewardNodes) Living(directory replica.DirectoryID) bool {
	return s.peers.members.Living(directory)
}

// Report implements control.Nodes.
func (s stewardNodes) Report(ctx context.Context, node string, at group.Look) (control.Report, error) {
	if node == s.own {
		return s.calls.report(ctx, at), nil
	}
	a, err := s.peers.call(ctx, node, peerRequest{Owned: &at})
	return control.Report{Owned: a.Owned, Lost: a.Lost, Stopped: a.Stopped, Draining: a.Draining, FeatureLevel: a.FeatureLevel}, err
}

// Change implements control.Nodes.
func (s stewardNodes) Change(ctx context.Context, owner string, c group.Change) error {
	if owner == s.own {
		ctx, cancel := context.WithTimeout(ctx, raftnet.CallTimeout) // same limit as an RPC
		defer cancel()
		return s.calls.member.Load().replicas.change(ctx, c)
	}
	_, err := s.peers.call(ctx, owner, peerRequest{Change: &c})
	return err
}
