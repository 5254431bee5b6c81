package group

import (
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
)

// leadership is what a replica can say of its group while it leads.
type leadership struct {
	me      raft.ServerID
	raft    *raftlib.Raft
	members *membership
	port    *raftnet.Port // nil if there can be no other replicas
}

// proven proves the leadership in that term. A sole voter cannot have been
// replaced while it leads; with others it takes a lease. State is read before the
// term, so that a leadership regained in between does not count.
func (l *leadership) proven(term uint64) bool {
	if l.port != nil {
		return l.port.Leads(term)
	}
	return l.members.now().Alone && l.raft.State() == raft.Leader && l.raft.CurrentTerm() == term
}

// follower returns whether a follower answers, and the last entry of this
// leader's log that it is known to have.
func (l *leadership) follower(id raft.ServerID) (healthy bool, matched uint64) {
	if l.port == nil {
		return false, 0
	}
	return l.port.Follower(id)
}

// replication returns how whole the shard is. A follower of which nothing is
// known yet in this term does not count as behind.
func (l *leadership) replication() (r Replication) {
	last := l.raft.LastIndex()
	for _, server := range l.raft.GetConfiguration().Configuration().Servers {
		if server.ID == l.me {
			r.Healthy++
			continue
		}
		answers, matched := l.follower(server.ID)
		if answers {
			r.Healthy++
		}
		if answers && matched > 0 && matched < last {
			r.Lag = max(r.Lag, last-matched)
		}
	}
	return r
}
