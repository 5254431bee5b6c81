package raftnet

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// leaderState holds a leader's lease and the progress of its followers.
type leaderState struct {
	// Immutable after newTransport.
	cfg   *Config
	self  raft.ServerID
	state *atomic.Pointer[raftAccessors]

	lease    *lease
	progress progressTracker
}

func newLeaderState(cfg *Config, self raft.ServerID, state *atomic.Pointer[raftAccessors]) *leaderState {
	return &leaderState{cfg: cfg, self: self, state: state, lease: newLease(cfg.Timeout)}
}

// HoldsLease reports whether, at some point during the call, this replica was the leader in the
// given term and no later leader had been elected. It reads the clock, then the Raft state, then
// the term. This order detects a replica that lost leadership and regained it in a later term.
func (l *leaderState) HoldsLease(term uint64) bool {
	accessors := l.state.Load()
	if accessors == nil {
		return false
	}
	now := l.cfg.Clock()
	if accessors.state() != raft.Leader || accessors.term() != term {
		return false
	}
	var space [16]raft.ServerID
	voters := space[:0]
	for _, server := range accessors.configuration().Servers {
		if server.Suffrage == raft.Voter {
			voters = append(voters, server.ID)
		}
	}
	return l.lease.holds(term, voters, l.self, now)
}

// EndLease gives up the lease for the rest of the term. It must precede a leadership transfer.
func (l *leaderState) EndLease(term uint64) { l.lease.end(term) }

// acknowledged records a successful append or heartbeat.
func (l *leaderState) acknowledged(c *outboundRPC) {
	sent := c.sent
	if l.cfg.Faults.Has(fault.LeaseFromResponse) {
		sent = l.cfg.Clock()
	}
	l.lease.record(c.id, c.message.Term, sent)
	matched := uint64(0)
	if c.message.Kind == wire.MessageAppend {
		matched = c.message.Index + uint64(len(c.message.Entries))
	}
	l.progress.record(c.id, c.message.Term, matched)
}

// Follower returns whether a follower is responding, and its match index.
func (l *leaderState) Follower(id raft.ServerID) (healthy bool, matched uint64) {
	accessors := l.state.Load()
	if accessors == nil {
		return false, 0
	}
	matched, lastContact := l.progress.get(id, accessors.term())
	return time.Since(lastContact) < healthyTimeouts*l.cfg.Timeout, matched
}

// lastResponse returns when a follower last responded in this term, or the zero time.
func (l *leaderState) lastResponse(id raft.ServerID) time.Time {
	accessors := l.state.Load()
	if accessors == nil {
		return time.Time{}
	}
	_, lastContact := l.progress.get(id, accessors.term())
	return lastContact
}

// healthyTimeouts is how many heartbeat timeouts a follower may be silent before it is unhealthy.
const healthyTimeouts = 2

// progressTracker tracks the followers' match indexes, which hashicorp/raft does not expose.
type progressTracker struct {
	mu        sync.Mutex // guards the following field
	followers map[raft.ServerID]followerProgress
}

type followerProgress struct {
	term        uint64 // term of the last response
	matched     uint64 // last log index that the follower has acknowledged
	lastContact time.Time
}

// record notes a successful append and its last log index. For a heartbeat, the index is 0.
func (p *progressTracker) record(id raft.ServerID, term, matched uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.followers == nil {
		p.followers = make(map[raft.ServerID]followerProgress)
	}
	now := p.followers[id]
	if term < now.term {
		return
	}
	if term > now.term {
		now = followerProgress{term: term}
		if len(p.followers) >= maxKnownReplicas {
			clear(p.followers) // drop removed replicas; current ones reappear with their next response
		}
	}
	now.matched = max(now.matched, matched)
	now.lastContact = time.Now()
	p.followers[id] = now
}

// get returns a follower's match index and the time of its last response in term.
func (p *progressTracker) get(id raft.ServerID, term uint64) (matched uint64, lastContact time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.followers[id]; now.term == term {
		return now.matched, now.lastContact
	}
	return 0, time.Time{}
}
