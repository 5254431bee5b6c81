package raftnet

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// leadership is what a replica knows of the others while it leads them: whether anybody
// else can have been elected, and how far they are.
type leadership struct {
	// Fixed after newPort.
	cfg   *Config
	self  raft.ServerID
	state *atomic.Pointer[hooks]

	lease    *lease
	progress progress
}

func newLeadership(cfg *Config, self raft.ServerID, state *atomic.Pointer[hooks]) *leadership {
	return &leadership{cfg: cfg, self: self, state: state, lease: newLease(cfg.Timeout)}
}

// Leads proves that the replica led its group in that term at a moment after the
// call began, and that nobody else did. The time is read first, then the state,
// then the term: a leadership that was regained in between does not count.
func (l *leadership) Leads(term uint64) bool {
	hooks := l.state.Load()
	if hooks == nil {
		return false
	}
	now := l.cfg.Clock()
	if hooks.state() != raft.Leader || hooks.term() != term {
		return false
	}
	var space [16]raft.ServerID
	voters := space[:0]
	for _, server := range hooks.configuration().Servers {
		if server.Suffrage == raft.Voter {
			voters = append(voters, server.ID)
		}
	}
	return l.lease.holds(term, voters, l.self, now)
}

// EndLease ends the lease for the rest of the term, which must happen before a
// leadership transfer is begun.
func (l *leadership) EndLease(term uint64) { l.lease.end(term) }

// acknowledged notes that an append was answered with success.
func (l *leadership) acknowledged(c *call) {
	sent := c.sent
	if l.cfg.Faults.Has(fault.LeaseFromAnswer) {
		sent = l.cfg.Clock()
	}
	l.lease.record(c.id, c.message.Term, sent)
	matched := uint64(0)
	if c.message.Kind == wire.MessageAppend {
		matched = c.message.Index + uint64(len(c.message.Entries))
	}
	l.progress.record(c.id, c.message.Term, matched)
}

// Follower says of another replica whether it answers this leader, and the last
// entry of this leader's log that it is known to have.
func (l *leadership) Follower(id raft.ServerID) (healthy bool, matched uint64) {
	hooks := l.state.Load()
	if hooks == nil {
		return false, 0
	}
	matched, heard := l.progress.get(id, hooks.term())
	return time.Since(heard) < healthyTimeouts*l.cfg.Timeout, matched
}

// Heard returns when another replica last answered this leader; zero: not in this term.
func (l *leadership) Heard(id raft.ServerID) time.Time {
	hooks := l.state.Load()
	if hooks == nil {
		return time.Time{}
	}
	_, heard := l.progress.get(id, hooks.term())
	return heard
}
