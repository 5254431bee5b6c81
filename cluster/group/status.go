package group

import (
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Status is a snapshot of this node's replica of one shard.
type Status struct {
	Replication

	Shard placement.ShardID
	// Ownership is the number under which this node owns the shard, or 0.
	Ownership uint64
	Term      uint64
	// State is Raft's: Follower, Candidate, Leader or Shutdown.
	State string
	// AppliedIndex is the last log entry that the state contains, SnapshotIndex
	// the last one that it contained when it was last made durable.
	AppliedIndex  uint64
	SnapshotIndex uint64
	// HandedIndex is the last entry that the library has handed to the state, CommitIndex the
	// last one that is committed.
	HandedIndex   uint64
	CommitIndex   uint64
	FirstIndex    uint64 // of the log, 0 if all of it was cut
	LastIndex     uint64 // of the log, or of the snapshot behind which all of it was cut
	InFlightBytes int
	// Stopped is why the replica could not be opened or takes part no more, or nil. It
	// waits for an operator, or for the control leader to replace it.
	Stopped error
	// Stalled says that its applied index has stood still for so long, with entries
	// committed, that it has fallen silent.
	Stalled bool
}

// Replication is how whole a shard is, as its owner sees it. All is 0 unless this node owns
// the shard.
type Replication struct {
	Wanted  int    // how many replicas the table wants; the caller of Status knows that
	Healthy int    // how many answer the owner, itself included
	Lag     uint64 // how many entries of its log the one of these that is furthest behind lacks
}

// Status returns the state of the replica, which may be of slightly different moments.
func (g *Group) Status() Status {
	s := Status{
		Shard: g.shard, Term: g.raft.CurrentTerm(), State: g.raft.State().String(), LastIndex: g.raft.LastIndex(),
		AppliedIndex: g.fsm.position.Load(), SnapshotIndex: g.checkpoints.newest.Load(), Stopped: g.health.failed(),
		Stalled: g.fsm.busy.longer(applyStall), InFlightBytes: g.proposals.bytes(),
		HandedIndex: g.raft.AppliedIndex(), CommitIndex: g.raft.CommitIndex(),
	}
	s.FirstIndex, _ = g.checkpoints.snapshots.log.Bounds()
	if ownership, err := g.proposals.ownership(); err == nil {
		s.Ownership = ownership
		s.Replication = g.lead.replication()
	}
	return s
}

// Failed returns the reason why the replica stopped, or nil.
func (g *Group) Failed() error { return g.health.failed() }

// Stalled reports whether this replica should be silent so that others can take
// over: the library goes on sending heartbeats while its loop that would hand over
// waits for a disk, and after the state machine has failed for good. It takes no lock.
func (g *Group) Stalled() bool { return g.health.failed() != nil || g.fsm.busy.longer(applyStall) }

// Leader returns the node that leads the group, as far as this replica knows, or "".
func (g *Group) Leader() string {
	_, id := g.raft.LeaderWithID()
	leader, err := replica.Parse(id)
	if err != nil {
		return ""
	}
	return leader.Node
}

// Owner returns what this replica knows of the owner: the leader of the term in which
// the newest ownership was opened, as long as that term lasts. The ownership is 0 if it
// knows none.
func (g *Group) Owner() (node string, ownership uint64) {
	opened := g.fsm.opened()
	leader := g.Leader()
	if leader == "" || opened.ownership == 0 || g.raft.CurrentTerm() != opened.term {
		return "", 0
	}
	return leader, opened.ownership
}
