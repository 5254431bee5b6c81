package raftnet

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ticketTTL is the lifetime of a ticket, measured on the issuer's clock.
const ticketTTL = 100 * time.Millisecond

// ticketIssuer issues the single-use tickets that a leader needs to transfer leadership to this
// replica. Raft's TimeoutNow has no term or expiry, so a delayed one could otherwise depose a later
// leader during its lease.
type ticketIssuer struct {
	mu     sync.Mutex // guards the following fields
	number uint64     // the outstanding ticket, or 0
	term   uint64
	leader raft.ServerID
	issued time.Duration
}

// issue returns a new ticket for the term and leader, invalidating the previous one.
func (t *ticketIssuer) issue(term uint64, leader raft.ServerID, now time.Duration) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Random, so that a ticket from before a restart does not match.
	t.number = rand.Uint64() | 1
	t.term = term
	t.leader = leader
	t.issued = now
	return t.number
}

// redeem consumes a ticket and returns its remaining lifetime, which is positive only if it is
// valid.
func (t *ticketIssuer) redeem(number, term uint64, leader raft.ServerID, now time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.number == 0 || number != t.number || term != t.term || leader != t.leader {
		return 0
	}
	t.number = 0
	return t.issued + ticketTTL - now
}
