package raftnet

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// heldTicket is a transfer ticket that a follower issued to this leader.
type heldTicket struct {
	issuer raft.ServerID
	term   uint64
	number uint64
	asked  time.Duration // lease clock reading
}

// errDeclined means that the replica's node is draining, stalled or stopping.
var errDeclined = errors.New("cluster: the replica declined leadership")

// requestTicket gets a ticket from the successor. It fails if the ticket may already have expired.
func (t *Transport) requestTicket(id raft.ServerID) (*heldTicket, error) {
	hooks := t.hooks.Load()
	if hooks == nil {
		return nil, errRPCCanceled
	}
	ticket := &heldTicket{issuer: id, term: hooks.term(), asked: t.mux.cfg.Clock()}
	if hooks.state() != raft.Leader {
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

// TimeoutNow implements raft.Transport. It ends the lease in case the caller has not, and requests
// a ticket unless FetchTicket left a fresh one.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	hooks := t.hooks.Load()
	if hooks == nil {
		return errRPCCanceled
	}
	term := hooks.term()
	if hooks.state() != raft.Leader {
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
		return errRPCCanceled // only the lease of that term has ended
	}
	_, err := t.roundTrip(id, wire.Message{Kind: wire.MessageTimeoutNow, Term: term, Ticket: ticket.number}, ticketTTL)
	return err
}
