package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/placement"
)

// membership tracks the group's latest applied configuration.
type membership struct {
	// Immutable after newMembership.
	me    raft.ServerID
	peers func() // called when there are other voters; must not block

	newest atomic.Pointer[raftlib.Membership]
}

func newMembership(me raft.ServerID, peers func()) *membership {
	m := &membership{me: me, peers: peers}
	m.newest.Store(&raftlib.Membership{})
	return m
}

func (m *membership) current() *raftlib.Membership { return m.newest.Load() }

// update records a configuration. It ignores older ones, which Raft replays after a restart.
func (m *membership) update(c raft.Configuration, index uint64) {
	for {
		now := m.newest.Load()
		if index < now.Index {
			return
		}
		next := raftlib.NewMembership(c, index, m.me)
		if m.newest.CompareAndSwap(now, next) {
			if next.Peers {
				m.peers()
			}
			return
		}
	}
}

// configuration returns the log index of the applied configuration, which raft.GetConfiguration
// does not report. The second result is false while a newer configuration is pending.
func (m *membership) configuration(r *raftlib.Raft) (index uint64, committed bool) {
	now := m.current()
	return now.Index, slices.Equal(now.Servers, r.GetConfiguration().Configuration().Servers)
}

// MembershipChange is a membership change, handover or split that the control leader requests from a shard's owner.
type MembershipChange struct {
	Shard placement.ShardID  `json:"shard"`
	Kind  placement.StepKind `json:"kind"`
	// Replica is the replica to add, promote, demote, remove or hand over to.
	Replica raft.ServerID `json:"replica"`
	// Child is the shard that a split creates.
	Child placement.ShardID `json:"child,omitempty"`
	// Ownership and Configuration are copied from the MembershipReport on which the change is
	// based. The change is rejected if they are out of date.
	Ownership     uint64 `json:"ownership"`
	Configuration uint64 `json:"configuration"`
	// Round must be the latest rebalancer round in which the owner sent a report.
	Round RebalanceRound `json:"round"`
}

// RebalanceRound identifies one pass of the rebalancer over all shards. Rounds are ordered by the control
// leader's term, then by number.
type RebalanceRound struct {
	Term   uint64 `json:"term"`
	Number uint64 `json:"number"`
}

func (l RebalanceRound) before(other RebalanceRound) bool {
	return l.Term < other.Term || l.Term == other.Term && l.Number < other.Number
}

// MembershipReport describes a shard's replicas to the rebalancer.
type MembershipReport struct {
	Shard placement.ShardID `json:"shard"`
	// Ownership is the reporting owner's epoch, or 0 in a LeaderlessReport.
	Ownership uint64 `json:"ownership"`
	// Configuration is the log index of the latest applied configuration. Busy is set while a newer
	// one, or a split, is pending.
	Configuration uint64                  `json:"configuration"`
	Busy          bool                    `json:"busy"`
	Leader        raft.ServerID           `json:"leader"`
	Replicas      []raftlib.ReplicaReport `json:"replicas"`
	// Bytes estimates the size of the shard.
	Bytes int64 `json:"bytes,omitempty"`
}

var errStaleRound = errors.New("cluster: change replicas: the request is from a stale rebalancer round")

// staleChangeGuard rejects membership changes that are not based on the latest report.
type staleChangeGuard struct {
	// Set once, when the replica starts.
	owned       func() (uint64, error) // returns the current epoch
	acceptStale bool                   // injected bug: fault.AcceptStaleRound

	mu      sync.Mutex     // guards the following fields
	newest  RebalanceRound // latest round reported
	ongoing int
}

// report records a rebalancer round and returns the current epoch. It fails if the round is stale
// or this replica is not the owner. Status queries pass the zero round, which is never recorded.
func (c *staleChangeGuard) report(at RebalanceRound) (epoch uint64, busy, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	epoch, err := c.owned()
	if err != nil || at != (RebalanceRound{}) && at.before(c.newest) {
		return 0, false, false
	}
	if c.newest.before(at) {
		c.newest = at
	}
	return epoch, c.ongoing > 0, true
}

// begin registers a change, or rejects it as stale. If it returns nil, the caller must call end.
func (c *staleChangeGuard) begin(next MembershipChange) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now, err := c.owned(); err != nil || now != next.Ownership {
		return ErrNotOwner
	}
	if next.Round != c.newest && !c.acceptStale {
		return errStaleRound
	}
	c.ongoing++
	return nil
}

func (c *staleChangeGuard) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ongoing--
}

// reportTimeout limits how long Report waits for a proof of ownership.
const reportTimeout = time.Second

// Report describes the group to the rebalancer. ok is false unless this node can prove that it owns
// the shard. Report uses Prove, so it also works after a failed handover has ended the lease.
//
// After Report, changes from earlier rounds are rejected. A decision based on the report therefore
// stays valid until the epoch ends or the next round starts. Busy is set if a change is in
// progress.
func (g *Group) Report(ctx context.Context, at RebalanceRound) (r MembershipReport, ok bool) {
	epoch, busy, ok := g.changes.report(at)
	if !ok {
		return MembershipReport{}, false
	}
	replicas := g.raft.Replicas(g.me.ServerID(), g.lead.follower)
	index, committed := g.members.configuration(g.raft)
	g.lead.addTransfers(replicas, index)
	proved := make(chan error, 1)
	g.Prove(epoch, func(err error) { proved <- err })
	timer := time.NewTimer(reportTimeout)
	defer timer.Stop()
	select {
	case err := <-proved:
		if err != nil {
			return MembershipReport{}, false
		}
	case <-timer.C:
		return MembershipReport{}, false
	case <-ctx.Done():
		return MembershipReport{}, false
	}
	return MembershipReport{
		Shard: g.shard, Ownership: epoch, Configuration: index, Busy: busy || !committed || g.splitPending(),
		Leader: g.me.ServerID(), Replicas: replicas, Bytes: g.compactor.size(),
	}, true
}

// LeaderlessReport returns this replica's latest configuration if it knows no leader. The
// rebalancer uses it to detect a shard that has lost its quorum.
func (g *Group) LeaderlessReport() (r MembershipReport, ok bool) {
	if _, leader := g.raft.LeaderWithID(); leader != "" {
		return MembershipReport{}, false
	}
	noProgress := func(raft.ServerID) (bool, uint64) { return false, 0 }
	replicas := g.raft.Replicas(g.me.ServerID(), noProgress)
	index, _ := g.members.configuration(g.raft)
	return MembershipReport{Shard: g.shard, Configuration: index, Replicas: replicas}, len(replicas) > 0
}

// Change performs a membership change, a handover or a split, and waits for it. After an error the outcome is
// unknown. Canceling ctx interrupts a handover, but not a membership change. A membership change
// remains in progress until it commits, leadership is lost, or the replica is aborted.
func (g *Group) Change(ctx context.Context, c MembershipChange) error {
	if err := g.changes.begin(c); err != nil {
		return err
	}
	defer g.changes.end()
	if c.Kind == placement.StepTransfer {
		return g.handovers.toReplica(ctx, c.Replica)
	}
	if c.Kind == placement.StepSplit {
		return g.split(ctx, c)
	}
	if err := g.raft.Change(c.Kind, c.Replica, c.Configuration); err != nil {
		return fmt.Errorf("cluster: shard %d: %s %s: %w", g.shard, c.Kind, c.Replica, err)
	}
	return nil
}
