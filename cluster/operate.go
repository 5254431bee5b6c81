package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Drain hands over all shards and the control group's leadership before shutdown, and makes the
// node decline new ownership. If a group has no successor, or ctx ends first, the group fails over
// after the node stops.
func (n *Node) Drain(ctx context.Context) error {
	n.calls.draining.Store(true)
	return errors.Join(n.replicas.giveAway(ctx), n.control.GiveAway(ctx))
}

// Draining reports whether Drain has been called.
func (n *Node) Draining() bool { return n.calls.draining.Load() }

// NewestFeatureLevel is the highest data format version that this build supports.
const NewestFeatureLevel = table.NewestFeatureLevel

// FeatureLevel returns the highest data format version that all nodes can read. It never decreases.
func (n *Node) FeatureLevel() int { return n.control.FeatureLevel() }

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
// the progress. It returns a *DecommissionError if no node would remain or, without force, if the
// cluster would drop below three nodes. After any other error the outcome is unknown and the call
// can be retried.
func (n *Node) Decommission(ctx context.Context, node placement.NodeID, force bool) error {
	return n.askLeader(ctx, control.LeaveRequest{Node: node, Force: force})
}

// Recommission cancels an unfinished Decommission.
func (n *Node) Recommission(ctx context.Context, node placement.NodeID) error {
	return n.askLeader(ctx, control.LeaveRequest{Node: node, Undo: true})
}

const (
	leaderWait  = 10 * time.Second
	leaderPause = 50 * time.Millisecond
)

func (n *Node) askLeader(ctx context.Context, q control.LeaveRequest) error {
	answer, err := n.atLeader(ctx, peerRequest{Leave: &q}, func() control.Answer { return n.control.LetGo(q) })
	if err != nil {
		return fmt.Errorf("cluster: decommission %s: %w", q.Node, err)
	}
	if answer.Refused != "" {
		return &DecommissionError{Node: q.Node, Reason: answer.Refused}
	}
	return nil
}

// callLeader runs an idempotent request on the control leader and retries until the leader applies
// it or rejects it permanently. local runs the request on this node, or returns a redirect. After
// an error the outcome is unknown.
func (n *Node) atLeader(ctx context.Context, q peerRequest, here func() control.Answer) (control.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	for {
		answer := here()
		if answer.Leader != "" && n.peers != nil {
			there, err := n.peers.call(ctx, answer.Leader, q)
			answer = there.Answer
			if err != nil && answer.Refused == "" {
				answer = control.Answer{Refused: err.Error(), Later: true}
			}
		}
		if answer.Leader == "" && (answer.Refused == "" || !answer.Later) {
			return answer, nil
		}
		timer := time.NewTimer(leaderPause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return answer, fmt.Errorf("%s: %w", cmp.Or(answer.Refused, control.ErrNoLeader.Error()), context.Cause(ctx))
		}
	}
}
