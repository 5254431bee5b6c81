package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/placement"
)

// Change is one step of a shard's group, as the control leader sends it
// to the shard's owner.
type Change struct {
	Shard placement.ShardID  `json:"shard"`
	Kind  placement.StepKind `json:"kind"`
	// Replica is what is added, promoted, demoted or removed, or gets the leadership.
	Replica raft.ServerID `json:"replica"`
	// Ownership and Configuration are those of the report for which the step was
	// chosen: it is made under no other.
	Ownership     uint64 `json:"ownership"`
	Configuration uint64 `json:"configuration"`
	// Look is the one at which it was chosen. It must be the newest for which the
	// owner has reported.
	Look Look `json:"look"`
}

// Look is one look of a control leader at all shards. Later leaders have later
// terms, and each counts its looks.
type Look struct {
	Term   uint64 `json:"term"`
	Number uint64 `json:"number"`
}

func (l Look) before(other Look) bool {
	return l.Term < other.Term || l.Term == other.Term && l.Number < other.Number
}

// Report is what the owner of a shard knows about its group.
type Report struct {
	Shard placement.ShardID `json:"shard"`
	// Ownership under which the owner speaks. 0: the replica knows no leader.
	Ownership uint64 `json:"ownership"`
	// Configuration is the index of the newest configuration, which may not be
	// committed yet: then the group is busy.
	Configuration uint64                  `json:"configuration"`
	Busy          bool                    `json:"busy"`
	Leader        raft.ServerID           `json:"leader"`
	Replicas      []raftlib.ReplicaReport `json:"replicas"`
}

// errOldLook refuses a change that was not chosen by the newest report. The control leader looks again.
var errOldLook = errors.New("cluster: change replicas: it was chosen at another look than the newest")

// changes are the steps of the group's configuration that control leaders ask for. Only
// what was chosen by the newest report is made.
type changes struct {
	// Fixed when the replica starts.
	owned   func() (uint64, error) // the present ownership
	anyLook bool                   // a mistake for tests: late steps are made, too

	mu      sync.Mutex // guards the following fields
	newest  Look       // for which this replica has reported
	ongoing int
}

// report notes that a control leader looks, and returns the ownership under which
// the report is made. It is not ok at a look that is older than the newest, or if this
// replica owns nothing. The zero look is that of somebody who will change nothing.
func (c *changes) report(at Look) (ownership uint64, busy, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ownership, err := c.owned()
	if err != nil || at != (Look{}) && at.before(c.newest) {
		return 0, false, false
	}
	if c.newest.before(at) {
		c.newest = at
	}
	return ownership, c.ongoing > 0, true
}

// begin refuses what was not chosen by the newest report. end must be called when the
// change is made, or not.
func (c *changes) begin(next Change) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now, err := c.owned(); err != nil || now != next.Ownership {
		return ErrNotOwner
	}
	if next.Look != c.newest && !c.anyLook {
		return errOldLook
	}
	c.ongoing++
	return nil
}

func (c *changes) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ongoing--
}

// reportTimeout bounds the proof that a report needs where there is no lease.
const reportTimeout = time.Second

// Report returns what the owner knows about the group. It is not ok if this node
// cannot prove that it owns the shard. The proof may take an entry: after a transfer
// that failed there is no lease, and the transfer has to be tried again.
//
// From here on steps of earlier looks are refused, so what is decided by this report
// stays right until this ownership ends or the next look asks. A change that is
// still being made counts as busy: nobody knows yet how it ends.
func (g *Group) Report(ctx context.Context, at Look) (r Report, ok bool) {
	number, busy, ok := g.changes.report(at)
	if !ok {
		return Report{}, false
	}
	replicas := g.raft.Replicas(g.me.ServerID(), g.lead.follower)
	index, committed := g.members.configuration(g.raft)
	proved := make(chan error, 1)
	g.Prove(number, func(err error) { proved <- err })
	timer := time.NewTimer(reportTimeout)
	defer timer.Stop()
	select {
	case err := <-proved:
		if err != nil {
			return Report{}, false
		}
	case <-timer.C:
		return Report{}, false
	case <-ctx.Done():
		return Report{}, false
	}
	return Report{
		Shard: g.shard, Ownership: number, Configuration: index, Busy: busy || !committed,
		Leader: g.me.ServerID(), Replicas: replicas,
	}, true
}

// Orphaned returns the newest configuration that this replica knows, if it knows no
// leader: it is how an ownerless shard's majority is known to be lost.
func (g *Group) Orphaned() (r Report, ok bool) {
	if _, leader := g.raft.LeaderWithID(); leader != "" {
		return Report{}, false
	}
	nobody := func(raft.ServerID) (bool, uint64) { return false, 0 }
	replicas := g.raft.Replicas(g.me.ServerID(), nobody)
	index, _ := g.members.configuration(g.raft)
	return Report{Shard: g.shard, Configuration: index, Replicas: replicas}, len(replicas) > 0
}

// Change makes one change of the group's configuration, or hands the leadership
// over, and returns when that is done. After an error it may still happen.
func (g *Group) Change(ctx context.Context, c Change) error {
	if err := g.changes.begin(c); err != nil {
		return err
	}
	defer g.changes.end()
	if c.Kind == placement.StepTransfer {
		return g.handovers.to(ctx, c.Replica)
	}
	future, err := g.raft.Change(c.Kind, c.Replica, c.Configuration)
	if err != nil {
		return err
	}
	if err := g.raft.Wait(future); err != nil {
		return fmt.Errorf("cluster: shard %d: %s %s: %w", g.shard, c.Kind, c.Replica, err)
	}
	return nil
}
