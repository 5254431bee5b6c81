package raftnet

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// LeaseTenths is the lease duration in tenths of the heartbeat timeout. The remainder allows for
// clock drift.
const LeaseTenths = 9

// lease proves to a leader that no other leader has been elected.
//
// After a voter acknowledges an append, it denies votes for a full heartbeat timeout. Suppose that
// a quorum has acknowledged appends sent at time t or later. Any new leader needs a vote from that
// quorum, so none can be elected before t plus the timeout. The lease counts from the send time
// because a response may have been delayed.
type lease struct {
	duration time.Duration

	mu    sync.Mutex                      // guards the following fields
	term  uint64                          // the term of the appends recorded below
	sent  map[raft.ServerID]time.Duration // send time of each replica's latest acknowledged append
	ended uint64                          // there is no lease in this term or earlier
}

func newLease(heartbeat time.Duration) *lease {
	return &lease{duration: heartbeat / 10 * LeaseTenths, sent: make(map[raft.ServerID]time.Duration)}
}

// record notes that a replica acknowledged an append in the given term. The last argument is the
// time on the lease clock just before the append was sent.
func (l *lease) record(id raft.ServerID, term uint64, sent time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term > l.term {
		l.term = term
		clear(l.sent)
	}
	if last, ok := l.sent[id]; term == l.term && (!ok || sent > last) {
		l.sent[id] = sent
	}
}

// end gives up the lease for the rest of the term. Call it before a leadership transfer, because
// voters then elect the successor without waiting for the heartbeat timeout.
func (l *lease) end(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = max(l.ended, term)
}

// holds reports whether the given leader has a valid lease for term at the given time.
func (l *lease) holds(term uint64, voters []raft.ServerID, me raft.ServerID, now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return term > l.ended && l.acknowledgedLocked(term, voters, me, now)
}

// acknowledged is like holds, but ignores whether the lease was given up.
func (l *lease) acknowledged(term uint64, voters []raft.ServerID, me raft.ServerID, now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acknowledgedLocked(term, voters, me, now)
}

func (l *lease) acknowledgedLocked(term uint64, voters []raft.ServerID, me raft.ServerID, now time.Duration) bool {
	var space [16]time.Duration
	sent := space[:0]
	for _, id := range voters {
		if id == me {
			sent = append(sent, now)
		} else if at, ok := l.sent[id]; ok && l.term == term {
			sent = append(sent, at)
		}
	}
	quorum := len(voters)/2 + 1
	if len(sent) < quorum {
		return false
	}
	slices.Sort(sent)
	return now < sent[len(sent)-quorum]+l.duration
}
