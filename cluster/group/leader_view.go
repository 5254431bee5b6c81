package group

import (
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
)

// leaderView gives a leader's view of its lease and its followers.
type leaderView struct {
	me        raft.ServerID
	raft      *raftlib.Raft
	members   *membership
	transport *raftnet.Transport // nil if there can be no other replicas
}

// confirmed reports whether this replica is provably the leader in term. With other voters that
// requires a lease. The state is read before the term, to detect leadership that was lost and
// regained.
func (l *leaderView) confirmed(term uint64) bool {
	if l.transport != nil {
		return l.transport.HoldsLease(term)
	}
	return l.members.current().Alone && l.raft.State() == raft.Leader && l.raft.CurrentTerm() == term
}

// follower returns whether a follower is responding, and its match index.
func (l *leaderView) follower(id raft.ServerID) (healthy bool, matched uint64) {
	if l.transport == nil {
		return false, 0
	}
	return l.transport.Follower(id)
}

// replication summarizes the followers. One whose match index is not yet known does not count as
// lagging.
func (l *leaderView) replication() (r Replication) {
	last := l.raft.LastIndex()
	for _, server := range l.raft.GetConfiguration().Configuration().Servers {
		if server.ID == l.me {
			r.Healthy++
			continue
		}
		healthy, matched := l.follower(server.ID)
		if healthy {
			r.Healthy++
		}
		if healthy && matched > 0 && matched < last {
			r.Lag = max(r.Lag, last-matched)
		}
	}
	return r
}
