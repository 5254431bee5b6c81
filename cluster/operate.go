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

// Drain hands the ownership of all shards over to others, and the leadership of
// the control group, before the node stops. It gets none back. Where nobody can take it, or ctx ends,
// the others have to notice that the node is gone.
func (n *Node) Drain(ctx context.Context) error {
	n.calls.draining.Store(true)
	return errors.Join(n.replicas.giveAway(ctx), n.control.GiveAway(ctx))
}

// Draining reports whether the node has begun to hand everything over.
func (n *Node) Draining() bool { return n.calls.draining.Load() }

// NewestFeatureLevel is the newest level whose forms this program reads and writes.
const NewestFeatureLevel = table.NewestFeatureLevel

// FeatureLevel returns the level of the forms that every node of the cluster can read.
// It never falls.
func (n *Node) FeatureLevel() int { return n.control.FeatureLevel() }

// DecommissionError is the control leader's refusal to let a node go, or to take
// it back. Asking again helps only when something has changed.
type DecommissionError struct {
	Node   placement.NodeID
	Reason string // for an operator
}

func (e *DecommissionError) Error() string {
	return fmt.Sprintf("cluster: decommission %s: refused: %s", e.Node, e.Reason)
}

// Decommission begins to move everything away from a node, which then leaves the
// cluster. Overview tells how far that is. Without force it is refused where fewer
// than three nodes would be left, or none could hold the shards; the error is a
// DecommissionError then. After any other error it may have begun, and may be asked
// for again.
func (n *Node) Decommission(ctx context.Context, node placement.NodeID, force bool) error {
	return n.askLeader(ctx, control.LeaveRequest{Node: node, Force: force})
}

// Recommission takes a Decommission back that is not over yet.
func (n *Node) Recommission(ctx context.Context, node placement.NodeID) error {
	return n.askLeader(ctx, control.LeaveRequest{Node: node, Undo: true})
}

// leaderWait bounds the search for a leader of the control group that takes a
// request; leaderPause is the time between two tries.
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

// atLeader has the leader of the control group do something that may be done twice: here does it if
// that is this node, and says who it is otherwise. The answer is the leader's refusal, or says that it is done. After an
// error nobody knows.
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
