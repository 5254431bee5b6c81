package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// handoverManager hands a shard over to another replica or splits it, one attempt at a time.
type handoverManager struct {
	shard     placement.ShardID
	me        raft.ServerID
	raft      *raftlib.Raft
	transport *raftnet.Transport // nil if there can be no other replicas
	timeout   time.Duration      // heartbeat timeout
	followers *leaseAndFollowerView
	events    *Events
	owned     func() (uint64, error) // returns the current epoch
	busy      chan struct{}          // semaphore that serializes handovers
	requests  chan *handoverRequest  // received by the leader loop
	ended     chan struct{}          // closed when the leader loop exits
}

// handoverRequest asks the leader loop to end an epoch, and to transfer leadership or split the shard.
type handoverRequest struct {
	to     raft.ServerID     // empty selects the most up-to-date voter
	child  placement.ShardID // the shard to split off, or 0 for a transfer
	epoch  uint64            // the epoch to end
	result chan error        // capacity 1
}

func newHandoverManager(g *Group, transport *raftnet.Transport, timeout time.Duration) *handoverManager {
	return &handoverManager{
		shard: g.shard, me: g.me.ServerID(), raft: g.raft, transport: transport, timeout: timeout, events: g.events, owned: g.proposals.ownership,
		followers: g.lead, busy: make(chan struct{}, 1), requests: make(chan *handoverRequest), ended: make(chan struct{}),
	}
}

// toReplica hands the shard over to another voter. It drains requests, commits the accepted
// proposals, ends the epoch and the lease, and transfers leadership. If the transfer fails, this
// replica opens a new epoch, possibly without a lease; see Group.Prove. It returns ErrNotOwner if
// this replica does not own the shard.
func (h *handoverManager) toReplica(ctx context.Context, to raft.ServerID) error {
	if to == h.me {
		_, err := h.owned()
		return err
	}
	return h.endEpoch(ctx, func(request *handoverRequest) (err error) {
		request.to, err = h.prepare(ctx, to)
		return err
	})
}

// endEpoch lets prepare drain the shard and complete a request, and passes that to the leader loop.
func (h *handoverManager) endEpoch(ctx context.Context, prepare func(*handoverRequest) error) error {
	select {
	case h.busy <- struct{}{}:
		defer func() { <-h.busy }()
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	epoch, err := h.owned()
	if err != nil {
		return err
	}
	// Always call HandoverDone. Otherwise the requests that DrainShard held back would wait
	// forever.
	defer h.events.HandoverDone(h.shard)
	request := &handoverRequest{epoch: epoch, result: make(chan error, 1)}
	if err := prepare(request); err != nil {
		return err
	}
	select {
	case h.requests <- request:
	case <-h.ended:
		return ErrNotOwner
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	select {
	case err := <-request.result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
}

// prepare finds a successor and drains the shard. If draining took long, the successor may have
// failed in the meantime, so prepare checks it again.
func (h *handoverManager) prepare(ctx context.Context, to raft.ServerID) (raft.ServerID, error) {
	to, err := h.findSuccessor(ctx, to)
	if err != nil {
		return "", err
	}
	began := time.Now()
	if err := h.drain(ctx); err != nil {
		return "", err
	}
	if time.Since(began) > h.timeout/recheckDivisor {
		return h.findSuccessor(ctx, to)
	}
	return to, nil
}

func (h *handoverManager) drain(ctx context.Context) error {
	drainCtx, cancel := h.drainContext(ctx)
	defer cancel()
	if h.events.DrainShard(drainCtx, h.shard); ctx.Err() != nil {
		return fmt.Errorf("cluster: hand over shard %d: %w", h.shard, context.Cause(ctx))
	}
	return nil
}

// drainContext returns a context that ends after maxDrainTime. If ctx has a deadline, the returned
// context ends early enough to leave time for the leadership transfer, but not before half of the time
// has passed: a transfer seldom needs its timeout, which can be longer than the whole handover.
func (h *handoverManager) drainContext(ctx context.Context) (context.Context, context.CancelFunc) {
	end := time.Now().Add(maxDrainTime)
	if whole, ok := ctx.Deadline(); ok {
		if whole = whole.Add(-min((transferTimeouts+1)*h.timeout, time.Until(whole)/2)); whole.Before(end) {
			end = whole
		}
	}
	return context.WithDeadline(ctx, end)
}

// maxDrainTime limits how long slow requests can delay a handover.
const maxDrainTime = 10 * time.Second

// A successor is checked again if draining took longer than heartbeat timeout / recheckDivisor.
const recheckDivisor = 5

// findSuccessor returns a voter that is ready to lead. If an ID is given, only that voter is tried.
func (h *handoverManager) findSuccessor(ctx context.Context, to raft.ServerID) (raft.ServerID, error) {
	if h.transport == nil {
		return to, nil
	}
	next, err := h.transport.FindSuccessor(ctx, to, h.raft.LastIndex())
	if err != nil {
		return "", fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
	}
	return next.ID, nil
}

func (h *handoverManager) toNode(ctx context.Context, node string) error {
	if node == "" {
		return h.toReplica(ctx, "")
	}
	for _, server := range h.raft.GetConfiguration().Configuration().Servers {
		if id, err := replica.Parse(server.ID); err == nil && id.Node == node && server.Suffrage == raft.Voter {
			return h.toReplica(ctx, server.ID)
		}
	}
	return fmt.Errorf("cluster: hand over shard %d: node %q has no voting replica", h.shard, node)
}

// toAny retries the handover until a voter accepts, all decline, or this replica loses leadership.
func (h *handoverManager) toAny(ctx context.Context) error {
	for {
		err := h.toReplica(ctx, "")
		if err == nil || errors.Is(err, raftnet.ErrNoSuccessor) || ctx.Err() != nil {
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

// transfer runs the Raft leadership transfer. The leader loop calls it after ending the epoch.
func (h *handoverManager) transfer(next *handoverRequest) {
	term := h.raft.CurrentTerm()
	if h.transport != nil {
		if next.to != "" {
			if err := h.transport.FetchTicket(next.to); err != nil {
				next.result <- fmt.Errorf("cluster: hand over shard %d: %w", h.shard, err)
				return
			}
		}
		// End the lease first, because voters will elect the successor before the lease expires.
		h.transport.EndLease(term)
	}
	var err error
	if next.to == "" {
		err = h.await(h.raft.LeadershipTransfer())
	} else if to, parseErr := replica.Parse(next.to); parseErr != nil {
		err = parseErr
	} else {
		err = h.await(h.raft.LeadershipTransferToServer(next.to, to.Address()))
	}
	next.result <- h.outcome(term, err)
}

var errTransferTimeout = errors.New("cluster: leadership transfer timed out")

// await waits for a leadership transfer. The wait has a timeout, because Raft's main loop may be
// blocked on the disk.
func (h *handoverManager) await(transfer raft.Future) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), transferTimeouts*h.timeout, errTransferTimeout)
	defer cancel()
	return h.raft.WaitContext(ctx, transfer)
}

// transferTimeouts is the number of heartbeat timeouts that a leadership transfer may take.
const transferTimeouts = 4

// outcome interprets the result of a transfer. The successor can win its election before this node
// receives its response. So if this replica has lost leadership, outcome ignores the error.
func (h *handoverManager) outcome(term uint64, err error) error {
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
func (g *Group) HandOverToAny(ctx context.Context) error {
	if !g.members.current().Peers {
		return nil
	}
	return g.handovers.toAny(ctx)
}
