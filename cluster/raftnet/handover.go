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
	of     raft.ServerID
	term   uint64
	number uint64
	asked  time.Duration // lease clock reading
}

// errDeclined means that the replica's node is draining, stalled or stopping.
var ErrDeclined = errors.New("cluster: the replica declined leadership")

// requestTicket gets a ticket from the successor. It fails if the ticket may already have expired.
func (p *Port) askTicket(id raft.ServerID) (*heldTicket, error) {
	hooks := p.hooks.Load()
	if hooks == nil {
		return nil, errCallAbandoned
	}
	ticket := &heldTicket{of: id, term: hooks.term(), asked: p.mux.cfg.Clock()}
	if hooks.state() != raft.Leader {
		return nil, errCallAbandoned
	}
	answer, err := p.do(id, wire.Message{Kind: wire.MessageTicket, Term: ticket.term}, ticketLife)
	switch {
	case answer.Refused != wire.RefusedNot:
		err = fmt.Errorf("%w: %w", ErrDeclined, err)
	case err == nil && p.mux.cfg.Clock()-ticket.asked >= ticketLife:
		err = errCallTimeout
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: request a transfer ticket from %s: %w", id, err)
	}
	ticket.number = answer.Number
	return ticket, nil
}

// FetchTicket gets the ticket for the next TimeoutNow in advance, so that an unavailable successor
// is detected before the lease is given up.
func (p *Port) FetchTicket(id raft.ServerID) error {
	ticket, err := p.askTicket(id)
	p.ticket.Store(ticket)
	return err
}

// TimeoutNow implements raft.Transport. It ends the lease in case the caller has not, and requests
// a ticket unless FetchTicket left a fresh one.
func (p *Port) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	hooks := p.hooks.Load()
	if hooks == nil {
		return errCallAbandoned
	}
	term := hooks.term()
	if hooks.state() != raft.Leader {
		return errCallAbandoned
	}
	p.lease.end(term)
	ticket := p.ticket.Swap(nil)
	if ticket == nil || ticket.of != id || ticket.term != term || p.mux.cfg.Clock()-ticket.asked > ticketLife/2 {
		var err error
		if ticket, err = p.askTicket(id); err != nil {
			return err
		}
	}
	if ticket.term != term {
		return errCallAbandoned // only the lease of that term has ended
	}
	_, err := p.do(id, wire.Message{Kind: wire.MessageTimeoutNow, Term: term, Ticket: ticket.number}, ticketLife)
	return err
}
