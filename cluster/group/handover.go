package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
	"github.com/holdfast-dev/holdfast/placement"
)

// handovers gives the leadership of a group, and by that the ownership of its shard, to
// other replicas, one after the other.
type handovers struct {
	shard    placement.ShardID
	me       raft.ServerID
	raft     *raftlib.Raft
	port     *raftnet.Port // nil if there can be no other replicas
	timeout  time.Duration // of heartbeats
	events   *Events
	owned    func() (uint64, error) // the present ownership
	turn     chan struct{}          // one slot: taken by a hand-over until it is over
	requests chan *handover         // taken by the keeper, which refuses them while this replica does not own the shard
	ended    chan struct{}          // closed when the keeper takes none any more
}

// handover asks the owner of a shard to give the leadership to another replica.
type handover struct {
	to        raft.ServerID // empty: the voter that has most
	ownership uint64        // that is to end
	answer    chan error    // one slot
}

func newHandovers(g *Group, port *raftnet.Port, timeout time.Duration) *handovers {
	return &handovers{
		shard: g.shard, me: g.me.ServerID(), raft: g.raft, port: port, timeout: timeout, events: g.events, owned: g.proposals.ownership,
		turn: make(chan struct{}, 1), requests: make(chan *handover), ended: make(chan struct{}),
	}
}

// to makes another voter the leader, and by that the owner. What is under way
// may end before, and everything that was taken is proposed and answered; then the
// ownership ends, and the lease with it. If the transfer fails the shard gets a new
// ownership here, whose term may have no lease any more: see prove. The error is
// ErrNotOwner if this replica does not own the shard, or not any more. One hand-over
// waits for another.
func (h *handovers) to(ctx context.Context, to raft.ServerID) error {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	ownership, err := h.owned()
	if err != nil {
		return err
	}
	if to == h.me {
		return nil
	}
	// Also when it comes to nothing because the ownership has changed meanwhile: the
	// calls that wait would wait for ever.
	defer h.events.LeavingOver(h.shard)
	to, err = h.makeWay(ctx, to)
	if err != nil {
		return err
	}
	request := &handover{to: to, ownership: ownership, answer: make(chan error, 1)}
	select {
	case h.requests <- request:
	case <-h.ended:
		return ErrNotOwner
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	select {
	case err := <-request.answer:
		return err
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
}

// makeWay makes sure that a replica can take the shard, and lets what is under way end,
// as long as there is time for the rest. If that took its time the replica has to answer again.
func (h *handovers) makeWay(ctx context.Context, to raft.ServerID) (raft.ServerID, error) {
	to, err := h.reach(ctx, to)
	if err != nil {
		return "", err
	}
	began := time.Now()
	leaving, cancel := h.leaveTime(ctx)
	h.events.Leaving(leaving, h.shard)
	cancel()
	if ctx.Err() != nil {
		return "", fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	if time.Since(began) > h.timeout/freshReach {
		return h.reach(ctx, to)
	}
	return to, nil
}

// leaveTime returns the context in which what is under way may end: what ctx has left
// but for a transfer and its preparation, and never longer than leaveLimit.
func (h *handovers) leaveTime(ctx context.Context) (context.Context, context.CancelFunc) {
	end := time.Now().Add(leaveLimit)
	if whole, ok := ctx.Deadline(); ok {
		if whole = whole.Add(-(transferTimeouts + 1) * h.timeout); whole.Before(end) {
			end = whole
		}
	}
	return context.WithDeadline(ctx, end)
}

// leaveLimit bounds how long a shard is owned on for calls that take long.
const leaveLimit = 10 * time.Second

// freshReach is the part of a heartbeat time-out for which an answer of a replica
// is fresh.
const freshReach = 5

// reach finds the replica, or any voter if none is named, that can take the shard now.
func (h *handovers) reach(ctx context.Context, to raft.ServerID) (raft.ServerID, error) {
	if h.port == nil {
		return to, nil
	}
	next, err := raftnet.Succession{Raft: h.raft.Raft, Port: h.port, Me: h.me, Timeout: h.timeout}.Find(ctx, to)
	if err != nil {
		return "", fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
	}
	return next.ID, nil
}

// toNode hands over to the replica of that node, or to the one that has most if none is named.
func (h *handovers) toNode(ctx context.Context, node string) error {
	if node == "" {
		return h.to(ctx, "")
	}
	for _, server := range h.raft.GetConfiguration().Configuration().Servers {
		if id, err := replica.Parse(server.ID); err == nil && id.Node == node && server.Suffrage == raft.Voter {
			return h.to(ctx, server.ID)
		}
	}
	return fmt.Errorf("cluster: hand over shard %d: node %q has no voter of it", h.shard, node)
}

// away hands over to any voter that takes it, and tries again while there may be one.
// Not to own the shard is no error, unless this replica leads and is about to own it.
func (h *handovers) away(ctx context.Context) error {
	for {
		err := h.to(ctx, "")
		if err == nil || errors.Is(err, raftnet.ErrNobodyLeft) || ctx.Err() != nil {
			return err
		}
		if h.raft.State() != raft.Leader {
			return nil
		}
		again := time.NewTimer(openRetry)
		select {
		case <-again.C:
		case <-h.ended:
			return nil
		case <-ctx.Done():
			again.Stop()
			return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
		}
	}
}

// transfer does it, on the keeper's goroutine, between two ownerships.
func (h *handovers) transfer(next *handover) {
	term := h.raft.CurrentTerm()
	if h.port != nil {
		if next.to != "" {
			if err := h.port.FetchTicket(next.to); err != nil {
				next.answer <- fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
				return
			}
		}
		// Before the transfer: its election does not wait for anybody's time-out.
		h.port.EndLease(term)
	}
	var err error
	if next.to == "" {
		err = h.await(h.raft.LeadershipTransfer())
	} else if to, parseErr := replica.Parse(next.to); parseErr != nil {
		err = parseErr
	} else {
		err = h.await(h.raft.LeadershipTransferToServer(next.to, to.Address()))
	}
	next.answer <- h.outcome(term, err)
}

// errTransferSilent ends the wait for a transfer that the library does not answer.
var errTransferSilent = errors.New("cluster: the transfer was not answered")

// await waits for a leadership transfer, for a limited time: the main loop may be blocked on the disk.
func (h *handovers) await(transfer raft.Future) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), transferTimeouts*h.timeout, errTransferSilent)
	defer cancel()
	return h.raft.WaitContext(ctx, transfer)
}

// transferTimeouts is for how many heartbeat time-outs a transfer is waited for.
const transferTimeouts = 4

// outcome is that of a transfer for which the library returns err. The new leader's
// election may come before its answer to this one: who leads no more in that term
// has handed over, whatever became of the answer.
func (h *handovers) outcome(term uint64, err error) error {
	if err == nil || h.raft.State() != raft.Leader || h.raft.CurrentTerm() != term {
		return nil
	}
	return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
}

// HandOver gives the shard to that node's replica, or to the one that has most if none is
// named. The error is ErrNotOwner if this replica does not own the shard.
func (g *Group) HandOver(ctx context.Context, node string) error {
	return g.handovers.toNode(ctx, node)
}

// GiveAway gives the shard, if this replica owns it, to any that takes it, for as long as
// there may be one.
func (g *Group) GiveAway(ctx context.Context) error {
	if !g.members.now().Peers {
		return nil
	}
	return g.handovers.away(ctx)
}
