package group

import (
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Status describes this node's replica of a shard.
type Status struct {
	Replication

	Shard placement.ShardID
	// Ownership is the current epoch, or 0 if this node is not the owner.
	Ownership uint64
	Term      uint64
	// State is the Raft state: Follower, Candidate, Leader or Shutdown.
	State string
	// AppliedIndex is the last entry in the state, and SnapshotIndex the last in the latest
	// snapshot.
	AppliedIndex  uint64
	SnapshotIndex uint64
	// DispatchedIndex is the last entry that Raft has queued for the state machine.
	DispatchedIndex uint64
	CommitIndex     uint64
	FirstIndex      uint64 // first log entry; 0 if the log is empty
	LastIndex       uint64 // last log entry; the snapshot index if the log is empty
	InFlightBytes   int
	// Stopped is the error that stopped the replica or kept it from opening. The replica stays
	// stopped until an operator intervenes or the rebalancer replaces it.
	Stopped error
	// Stalled is set while an apply or a restore has been running for over two seconds.
	Stalled bool
}

// Replication is the owner's view of a shard's replicas. It is zero on other nodes.
type Replication struct {
	Wanted  int    // replicas in the wanted placement; set by the caller of Status
	Healthy int    // responding replicas, including the owner
	Lag     uint64 // entries by which the slowest healthy replica lags
}

// Status returns the replica's status. The fields are not read atomically.
func (g *Group) Status() Status {
	s := Status{
		Shard: g.shard, Term: g.raft.CurrentTerm(), State: g.raft.State().String(), LastIndex: g.raft.LastIndex(),
		AppliedIndex: g.fsm.position.Load(), SnapshotIndex: g.compactor.newest.Load(), Stopped: g.health.failed(),
		Stalled: g.fsm.busy.exceeds(applyStall), InFlightBytes: g.proposals.bytes(),
		DispatchedIndex: g.raft.AppliedIndex(), CommitIndex: g.raft.CommitIndex(),
	}
	s.FirstIndex, _ = g.compactor.snapshots.log.Bounds()
	if epoch, err := g.proposals.ownership(); err == nil {
		s.Ownership = epoch
		s.Replication = g.lead.replication()
	}
	return s
}

// Failed returns the reason why the replica stopped, or nil.
func (g *Group) Failed() error { return g.health.failed() }

// Stalled reports whether the state machine is stuck or has failed. Raft keeps sending heartbeats
// in both cases, so the transport must suppress them to let another replica take over. It takes no
// lock.
func (g *Group) Stalled() bool { return g.health.failed() != nil || g.fsm.busy.exceeds(applyStall) }

// Leader returns the node that leads the group, as far as this replica knows, or "".
func (g *Group) Leader() string {
	_, id := g.raft.LeaderWithID()
	leader, err := replica.Parse(id)
	if err != nil {
		return ""
	}
	return leader.Node
}

// Owner returns the owner and its epoch as far as this replica knows. The epoch is 0 unless an Open
// entry of the current term has been applied.
func (g *Group) Owner() (node string, epoch uint64) {
	opened := g.fsm.currentFence()
	leader := g.Leader()
	if leader == "" || opened.epoch == 0 || g.raft.CurrentTerm() != opened.term {
		return "", 0
	}
	return leader, opened.epoch
}
