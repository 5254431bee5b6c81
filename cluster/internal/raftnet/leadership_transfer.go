package raftnet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// transferTicket is issued by a follower. It lets the leader transfer leadership to it once.
type transferTicket struct {
	issuer raft.ServerID
	term   uint64
	number uint64
	asked  time.Duration // when the ticket was requested, on the lease clock
}

// errDeclined means that the replica's node is draining, stalled or stopping.
var errDeclined = errors.New("cluster: the replica declined leadership")

// requestTicket gets a ticket from the successor. It fails if the ticket may already have expired.
func (t *Transport) requestTicket(id raft.ServerID) (*transferTicket, error) {
	accessors := t.accessors.Load()
	if accessors == nil {
		return nil, errRPCCanceled
	}
	ticket := &transferTicket{issuer: id, term: accessors.term(), asked: t.mux.cfg.Clock()}
	if accessors.state() != raft.Leader {
		return nil, errRPCCanceled
	}
	reply, err := t.roundTrip(id, wire.Message{Kind: wire.MessageTicket, Term: ticket.term}, ticketTTL)
	switch {
	case reply.Rejected != wire.NotRejected:
		err = fmt.Errorf("%w: %w", errDeclined, err)
	case err == nil && t.mux.cfg.Clock()-ticket.asked >= ticketTTL:
		err = errRPCTimeout
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: request a transfer ticket from %s: %w", id, err)
	}
	ticket.number = reply.Number
	return ticket, nil
}

// FetchTicket gets the ticket for the next TimeoutNow in advance, so that an unavailable successor
// is detected before the lease is given up.
func (t *Transport) FetchTicket(id raft.ServerID) error {
	ticket, err := t.requestTicket(id)
	t.ticket.Store(ticket)
	return err
}

// TimeoutNow implements raft.Transport. It ends the lease, if the caller has not already done so.
// It uses the ticket from FetchTicket if that is still valid, and otherwise requests a new one.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	accessors := t.accessors.Load()
	if accessors == nil {
		return errRPCCanceled
	}
	term := accessors.term()
	if accessors.state() != raft.Leader {
		return errRPCCanceled
	}
	t.lease.end(term)
	ticket := t.ticket.Swap(nil)
	if ticket == nil || ticket.issuer != id || ticket.term != term || t.mux.cfg.Clock()-ticket.asked > ticketTTL/2 {
		var err error
		if ticket, err = t.requestTicket(id); err != nil {
			return err
		}
	}
	if ticket.term != term {
		return errRPCCanceled // the term changed, and the lease was ended only for the earlier term
	}
	_, err := t.roundTrip(id, wire.Message{Kind: wire.MessageTimeoutNow, Term: term, Ticket: ticket.number}, ticketTTL)
	return err
}

// TransferredIn reports whether the previous leader asked this replica to become the leader of term.
func (t *Transport) TransferredIn(term uint64) bool { return t.transferTerm.Load() == term }

const successorPollInterval = 5 * time.Millisecond

// ErrNoSuccessor means that every responding voter declined leadership, so retrying is pointless.
var ErrNoSuccessor = errors.New("no reachable replica accepts leadership")

var errSuccessorNotReady = errors.New("no eligible replica is reachable and up to date")

// FindSuccessor waits up to one heartbeat timeout for a voter that is ready to lead. If a server ID
// is given, only that voter is considered. A voter is ready if it responds during the call, has all
// entries up to the given index, can be sent further entries at once, and issues a transfer ticket.
//
// Call FindSuccessor before every leadership transfer. After repeated transfers to a follower whose
// replication is blocked, hashicorp/raft stays in the transfer state and rejects all proposals.
func (t *Transport) FindSuccessor(ctx context.Context, to raft.ServerID, last uint64) (raft.Server, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, t.mux.cfg.Timeout, errSuccessorNotReady)
	defer cancel()
	began := time.Now()
	ticker := time.NewTicker(successorPollInterval)
	defer ticker.Stop()
	declined := make(map[raft.ServerID]bool)
	for {
		left := false
		for _, server := range t.accessors.Load().configuration().Servers {
			if server.Suffrage != raft.Voter || server.ID == t.id || to != "" && server.ID != to || declined[server.ID] {
				continue
			}
			left = true
			if _, matched := t.Follower(server.ID); matched < last || !t.lastResponse(server.ID).After(began) || t.appendsBlocked(server.ID) {
				continue
			}
			err := t.FetchTicket(server.ID)
			if err == nil {
				return server, nil
			}
			if errors.Is(err, errDeclined) {
				declined[server.ID] = true
			}
		}
		if !left {
			return raft.Server{}, ErrNoSuccessor
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			err := context.Cause(ctx)
			if errors.Is(err, errSuccessorNotReady) && len(declined) > 0 {
				err = ErrNoSuccessor
			}
			return raft.Server{}, err
		}
	}
}

// appendsBlocked reports whether a new append to the follower would have to wait. A follower that
// has just restarted can have the whole log and respond to heartbeats before it receives appends
// again. A handover to it would stop the shard until then, because draining appends entries.
func (t *Transport) appendsBlocked(id raft.ServerID) bool {
	follower, err := t.ids.parse(id)
	if err != nil {
		return true
	}
	peer, err := t.mux.peer(follower.Node)
	return err != nil || peer.appends.blocked(t.group)
}

// ticketTTL is the lifetime of a ticket, measured on the issuer's clock.
const ticketTTL = 100 * time.Millisecond

// transferTicketIssuer issues the single-use tickets that a leader needs to transfer leadership to
// this replica. Raft's TimeoutNow request, which starts the transfer, has no term or expiry.
// Without tickets, a delayed request could depose a later leader that still holds a lease.
type transferTicketIssuer struct {
	mu     sync.Mutex // guards the following fields
	number uint64     // the outstanding ticket, or 0
	term   uint64
	leader raft.ServerID
	issued time.Duration
}

// issue returns a new ticket for the term and leader, invalidating the previous one.
func (t *transferTicketIssuer) issue(term uint64, leader raft.ServerID, now time.Duration) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Random, so that a ticket from before a restart does not match.
	t.number = rand.Uint64() | 1
	t.term = term
	t.leader = leader
	t.issued = now
	return t.number
}

// redeem consumes a ticket and returns its remaining lifetime. The result is zero or negative for
// an invalid ticket.
func (t *transferTicketIssuer) redeem(number, term uint64, leader raft.ServerID, now time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.number == 0 || number != t.number || term != t.term || leader != t.leader {
		return 0
	}
	t.number = 0
	return t.issued + ticketTTL - now
}
