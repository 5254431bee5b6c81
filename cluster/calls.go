package cluster

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
)

// calls is what this node answers others. Their questions come as soon as it gossips, so
// each is answered by whatever part of the node exists yet.
type calls struct {
	// Fixed when the node is made.
	level int // the newest feature level that this node can read
	view  func(context.Context) nodeView

	bootstrap atomic.Pointer[bootstrapper] // nil: the node has not looked for a cluster
	member    atomic.Pointer[member]       // nil until the node belongs to its cluster for good
	draining  atomic.Bool                  // this node shall own nothing any more
}

// member is what a node needs to answer for its cluster.
type member struct {
	control  *control.Group
	replicas *replicas
}

// belong lets the node answer for its cluster.
func (c *calls) belong(g *control.Group, r *replicas) {
	c.member.Store(&member{control: g, replicas: r})
}

// answer serves a call of another node. living reports whether gossip sees a directory.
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
		return refusal("this version does not know what is asked")
	}
}

// promise answers a node that wants to form a cluster.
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

// report returns what this node tells the control leader at that look.
func (c *calls) report(ctx context.Context, at group.Look) control.Report {
	r := c.member.Load().replicas
	return control.Report{
		Owned: r.reports(ctx, at), Lost: r.lost(), Stopped: r.stopped(), Draining: c.draining.Load(), FeatureLevel: c.level,
	}
}

// nodes is how many nodes gossip is for, about.
func (c *calls) nodes() int {
	if m := c.member.Load(); m != nil {
		return max(len(m.control.Table().Nodes), 1)
	}
	return 1
}

// stewardNodes is how this node's steward meets all nodes: its own without a call.
type stewardNodes struct {
	own   string
	calls *calls
	peers *peers
}

// Living implements control.Nodes.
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
		ctx, cancel := context.WithTimeout(ctx, raftnet.CallTimeout) // as if it were a call
		defer cancel()
		return s.calls.member.Load().replicas.change(ctx, c)
	}
	_, err := s.peers.call(ctx, owner, peerRequest{Change: &c})
	return err
}
