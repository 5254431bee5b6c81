package raftnet

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

const (
	// appendTimeout is deliberately long. After a failure Raft backs off for up to ten seconds,
	// whereas a queued append is sent as soon as the peer reconnects.
	appendTimeout = 30 * time.Second
	// maxQueuedRPCs limits the queue of one group on one link.
	maxQueuedCalls = 16
)

// RPC errors. Their text must not contain "unexpected command", which hashicorp/raft treats as a
// granted pre-vote.
var (
	errCallTimeout   = errors.New("cluster: raft RPC: timed out")
	errCallAbandoned = errors.New("cluster: raft RPC: canceled")
	errCallBroken    = errors.New("cluster: raft call: connection lost")
	errCallQueue     = errors.New("cluster: raft call: queue is full")
	errCallTooLarge  = fmt.Errorf("cluster: raft call: message of more than %d bytes", wire.MaxMessageBytes)
	errCallRefused   = errors.New("cluster: raft RPC: rejected by the peer")
	errMuxClosed     = errors.New("cluster: raft transport is closed")
)

// outboundRPC is a request to a remote replica. The goroutine that removes it from its link
// completes it, so it is completed exactly once.
type call struct {
	// Immutable once queued.
	port     *Port
	to       replica.ID
	id       raft.ServerID // to, as a Raft server ID
	message  wire.Message
	deadline time.Time
	gone     <-chan struct{} // closed on cancellation; may be nil
	finish   func(*call)

	sent time.Duration // lease clock reading just before the write; owned by the link

	// Set before finish.
	answer wire.Answer
	err    error
}

func (c *call) address() wire.Address {
	return wire.Address{Group: c.port.group, Directory: c.to.Directory, To: c.to.Number, From: c.port.me.Number}
}

// abandoned reports whether the RPC was canceled or the replica has left the state in which it was
// issued. Shutdown depends on this, because Raft waits for its RPCs before it closes the transport.
func (c *call) abandoned() bool {
	select {
	case <-c.port.closed:
		return true
	case <-c.gone:
		return true
	default:
	}
	hooks := c.port.hooks.Load()
	if hooks == nil {
		return false
	}
	switch c.message.Kind {
	case wire.MessageVote, wire.MessagePreVote:
		return hooks.state() != raft.Candidate
	default:
		return hooks.state() != raft.Leader || hooks.term() != c.message.Term
	}
}

// repeatable reports whether the RPC may be resent after a reconnect. Tickets are single-use.
func (c *call) repeatable() bool {
	return c.message.Kind != wire.MessageTicket && c.message.Kind != wire.MessageTimeoutNow
}

// shouldRetry reports whether the RPC is an append rejected by a replica that is starting or busy.
func (c *call) waits() bool {
	return c.message.Kind == wire.MessageAppend && (c.answer.Refused == wire.RefusedReplica || c.answer.Refused == wire.RefusedBusy)
}

// complete records a successful append for the lease, then delivers the response.
func (c *call) answered() {
	switch c.message.Kind {
	case wire.MessageHeartbeat, wire.MessageAppend:
		if c.answer.OK && c.answer.Term == c.message.Term {
			c.port.acknowledged(c)
		}
	default:
	}
	if c.answer.Refused != wire.RefusedNot {
		c.err = fmt.Errorf("%w: %v", errCallRefused, c.answer.Refused)
	}
	c.finish(c)
}

func (c *call) fail(err error) {
	c.err = err
	c.finish(c)
}

// removeExpired moves abandoned and timed-out RPCs to late, with their errors set.
func overdue(calls, late []*call, now time.Time) (rest, all []*call) {
	rest = slices.DeleteFunc(calls, func(c *call) bool {
		if c.isOverdue(now) {
			late = append(late, c)
			return true
		}
		return false
	})
	return rest, late
}

func (c *call) isOverdue(now time.Time) bool {
	if c.abandoned() {
		c.err = errCallAbandoned
	} else if !now.Before(c.deadline) {
		c.err = errCallTimeout
	}
	return c.err != nil
}
