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

// handoverManager hands a shard over to another replica, one attempt at a time.
type handovers struct {
	shard    placement.ShardID
	me       raft.ServerID
	raft     *raftlib.Raft
	port     *raftnet.Port // nil if there can be no other replicas
	timeout  time.Duration // heartbeat timeout
	events   *Events
	owned    func() (uint64, error) // returns the current epoch
	turn     chan struct{}          // semaphore that serializes handovers
	requests chan *handover         // received by the leader loop
	ended    chan struct{}          // closed when the leader loop exits
}

// handoverRequest asks the leader loop to end an epoch and transfer leadership.
type handover struct {
	to        raft.ServerID // empty selects the most up-to-date voter
	ownership uint64        // the epoch to end
	answer    chan error    // capacity 1
}

func newHandovers(g *Group, port *raftnet.Port, timeout time.Duration) *handovers {
	return &handovers{
		shard: g.shard, me: g.me.ServerID(), raft: g.raft, port: port, timeout: timeout, events: g.events, owned: g.proposals.ownership,
		turn: make(chan struct{}, 1), requests: make(chan *handover), ended: make(chan struct{}),
	}
}

// toReplica hands the shard over to another voter. It drains requests, commits the accepted
// proposals, ends the epoch and the lease, and transfers leadership. If the transfer fails, this
// replica opens a new epoch, possibly without a lease; see Group.Prove. It returns ErrNotOwner if
// this replica does not own the shard.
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
	// Report the end on every path, or the requests held back by the drain would wait forever.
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

// prepare finds a successor and drains the shard. After a slow drain it checks the successor again.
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

// drainContext limits a drain to maxDrainTime, and reserves enough of ctx's deadline for the
// transfer.
func (h *handovers) leaveTime(ctx context.Context) (context.Context, context.CancelFunc) {
	end := time.Now().Add(leaveLimit)
	if whole, ok := ctx.Deadline(); ok {
		if whole = whole.Add(-(transferTimeouts + 1) * h.timeout); whole.Before(end) {
			end = whole
		}
	}
	return context.WithDeadline(ctx, end)
}

// maxDrainTime limits how long slow requests can delay a handover.
const leaveLimit = 10 * time.Second

// A successor check remains valid for the heartbeat timeout divided by recheckDivisor.
const freshReach = 5

// findSuccessor returns a voter that is ready to lead: the given one, or any if to is empty.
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

func (h *handovers) toNode(ctx context.Context, node string) error {
	if node == "" {
		return h.to(ctx, "")
	}
	for _, server := range h.raft.GetConfiguration().Configuration().Servers {
		if id, err := replica.Parse(server.ID); err == nil && id.Node == node && server.Suffrage == raft.Voter {
			return h.to(ctx, server.ID)
		}
	}
	return fmt.Errorf("cluster: hand over shard %d: node %q has no voting replica", h.shard, node)
}

// toAny retries the handover until a voter accepts, all decline, or this replica loses leadership.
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

// transfer runs the Raft leadership transfer, on the leader loop and between two epochs.
func (h *handovers) transfer(next *handover) {
	term := h.raft.CurrentTerm()
	if h.port != nil {
		if next.to != "" {
			if err := h.port.FetchTicket(next.to); err != nil {
				next.answer <- fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
				return
			}
		}
		// End the lease first: voters do not wait for a timeout in the election that follows.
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

var errTransferSilent = errors.New("cluster: leadership transfer timed out")

// await waits for a leadership transfer, for a limited time: the main loop may be blocked on the disk.
func (h *handovers) await(transfer raft.Future) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), transferTimeouts*h.timeout, errTransferSilent)
	defer cancel()
	return h.raft.WaitContext(ctx, transfer)
}

// transferTimeouts limits a leadership transfer, in heartbeat timeouts.
const transferTimeouts = 4

// outcome interprets the result of a transfer. The successor can win its election before its
// response arrives, so losing leadership counts as success regardless of err.
func (h *handovers) outcome(term uint64, err error) error {
	if err == nil || h.raft.State() != raft.Leader || h.raft.CurrentTerm() != term {
		return nil
	}
	return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
}

// HandOver hands the shard over to the given node, or to any up-to-date voter if node is empty. It
// returns ErrNotOwner if this replica does not own the shard.
func (g *Group) HandOver(ctx context.Context, node string) error {
	return g.handovers.toNode(ctx, node)
}

// HandOverToAny hands the shard over to any voter, retrying until one accepts, all decline, or ctx
// is done. It does nothing if this replica is not the leader or is the only voter.
func (g *Group) GiveAway(ctx context.Context) error {
	if !g.members.now().Peers {
		return nil
	}
	return g.handovers.away(ctx)
}
