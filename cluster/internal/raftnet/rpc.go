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
	maxQueuedRPCs = 16
)

// RPC errors. Their text must not contain "unexpected command", which hashicorp/raft treats as a
// granted pre-vote.
var (
	errRPCTimeout  = errors.New("cluster: raft RPC: timed out")
	errRPCCanceled = errors.New("cluster: raft RPC: canceled")
	errConnLost    = errors.New("cluster: raft RPC: connection lost")
	errQueueFull   = errors.New("cluster: raft RPC: queue is full")
	errRPCTooLarge = fmt.Errorf("cluster: raft RPC: message of more than %d bytes", wire.MaxMessageBytes)
	errRPCRejected = errors.New("cluster: raft RPC: rejected by the peer")
	errMuxClosed   = errors.New("cluster: raft transport is closed")
)

// outboundRPC is a request to a remote replica. It is completed exactly once, by the goroutine that
// removes it from its peerLink.
type outboundRPC struct {
	// Immutable once queued.
	transport *Transport
	to        replica.ID
	id        raft.ServerID // the destination replica, as a Raft server ID
	message   wire.Message
	canceled  <-chan struct{} // closed on cancellation; may be nil
	lazy      bool            // may wait for the next tick or the next write
	finish    func(*outboundRPC)

	// Owned by the link.
	deadline time.Time
	sent     time.Duration // lease clock reading just before the write

	// Set before the finish callback is called.
	response wire.Response
	err      error
}

func (c *outboundRPC) address() wire.ReplicaRoute {
	return wire.ReplicaRoute{Group: c.transport.group, Directory: c.to.Directory, To: c.to.Number, From: c.transport.me.Number}
}

// abandoned reports whether the RPC was canceled, or its sender is no longer the candidate or
// leader that it was when it sent the RPC. Such RPCs must fail promptly, because at shutdown Raft
// waits for its RPCs before it closes the transport.
func (c *outboundRPC) abandoned() bool {
	select {
	case <-c.transport.closed:
		return true
	case <-c.canceled:
		return true
	default:
	}
	accessors := c.transport.accessors.Load()
	if accessors == nil {
		return false
	}
	switch c.message.Kind {
	case wire.MessageVote, wire.MessagePreVote:
		return accessors.state() != raft.Candidate
	default:
		return accessors.state() != raft.Leader || accessors.term() != c.message.Term
	}
}

// repeatable reports whether the RPC may be resent after a reconnect. RPCs that request or redeem a
// transfer ticket may not, because a ticket is valid only once.
func (c *outboundRPC) repeatable() bool {
	return c.message.Kind != wire.MessageTicket && c.message.Kind != wire.MessageTimeoutNow
}

// shouldRetry reports whether the RPC is an append rejected by a replica that is starting or busy,
// or that asks for the term history.
func (c *outboundRPC) shouldRetry() bool {
	return c.message.Kind == wire.MessageAppend &&
		(c.response.Rejected == wire.RejectNoReplica || c.response.Rejected == wire.RejectBusy || c.addRequestedHistory())
}

// complete delivers the response. For a successful append, it first extends the leader's lease.
func (c *outboundRPC) complete() {
	switch c.message.Kind {
	case wire.MessageHeartbeat, wire.MessageAppend:
		if c.response.OK && c.response.Term == c.message.Term {
			c.transport.acknowledged(c)
		}
	default:
	}
	if c.response.Rejected != wire.NotRejected {
		c.err = fmt.Errorf("%w: %v", errRPCRejected, c.response.Rejected)
	}
	c.finish(c)
}

func (c *outboundRPC) fail(err error) {
	c.err = err
	c.finish(c)
}

// removeExpired moves abandoned and timed-out RPCs to the second slice and sets their errors.
func removeExpired(rpcs, late []*outboundRPC, now time.Time) (rest, all []*outboundRPC) {
	rest = slices.DeleteFunc(rpcs, func(c *outboundRPC) bool {
		if c.expired(now) {
			late = append(late, c)
			return true
		}
		return false
	})
	return rest, late
}

func (c *outboundRPC) expired(now time.Time) bool {
	if c.abandoned() {
		c.err = errRPCCanceled
	} else if !now.Before(c.deadline) {
		c.err = errRPCTimeout
	}
	return c.err != nil
}
