package raftnet

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// heldTicket is a ticket that another replica gave to this leader.
type heldTicket struct {
	of     raft.ServerID
	term   uint64
	number uint64
	asked  time.Duration // by the clock of leases
}

// ErrDeclined is the answer of a replica that takes no leadership now: its node drains,
// its disk stands still, or it stops.
var ErrDeclined = errors.New("cluster: the replica takes no leadership")

// askTicket gets a ticket of the replica that is to be the next leader. One that has
// been on its way for too long is of no use.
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
		return nil, fmt.Errorf("cluster: get a ticket of %s: %w", id, err)
	}
	ticket.number = answer.Number
	return ticket, nil
}

// FetchTicket gets the ticket for the next TimeoutNow beforehand. Most replicas that
// cannot take the leadership fail here, where it costs nothing yet; the error of those
// that say so is ErrDeclined.
func (p *Port) FetchTicket(id raft.ServerID) error {
	ticket, err := p.askTicket(id)
	p.ticket.Store(ticket)
	return err
}

// TimeoutNow implements raft.Transport. It ends the lease of the term, should the
// group have forgotten to, and gets a ticket if court has not, or too long ago.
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
