package group

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/placement"
)

// openRetry is the delay before a leader retries a failed Open entry.
const openRetry = 20 * time.Millisecond

// leaderLoop is the goroutine that starts and ends ownership epochs as Raft leadership changes.
type keeper struct {
	shard     placement.ShardID
	raft      *raftlib.Raft
	health    *health
	members   *membership
	proposals *proposals
	handovers *handovers
	events    *Events
	log       *slog.Logger
	early     bool // injected bug: fault.OwnBeforeOpen
	leading   bool // as last reported to events

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (k *keeper) start() {
	ctx, cancel := context.WithCancel(context.Background())
	k.cancel = cancel
	k.running.Go(func() { k.run(ctx) })
}

// close ends the ownership and waits until every proposal is resolved.
func (k *keeper) close() {
	k.cancel()
	k.running.Wait()
}

// run returns when ctx is done or the replica stops.
func (k *keeper) run(ctx context.Context) {
	defer close(k.handovers.ended)
	for ctx.Err() == nil && k.health.failed() == nil {
		leader := k.raft.State() == raft.Leader
		k.report(leader)
		if !leader {
			select {
			case <-k.raft.LeaderCh():
			case h := <-k.handovers.requests:
				h.answer <- ErrNotOwner
			case <-k.proposals.broken: // the replica stopped
			case <-ctx.Done():
			}
			continue
		}
		term := k.raft.CurrentTerm()
		if !k.open(term) {
			k.pause(ctx)
			continue
		}
		h, cause := k.serve(ctx, term)
		k.end(ctx.Err() != nil || h != nil, cause)
		if h != nil {
			k.handovers.transfer(h)
		}
	}
	k.end(true, EndClosed)
	k.giveUp()
	k.report(false)
}

func (k *keeper) report(leader bool) {
	if k.leading != leader {
		k.leading = leader
		k.events.LeadershipChanged(k.shard, leader)
	}
}

func (k *keeper) pause(ctx context.Context) {
	timer := time.NewTimer(openRetry)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-k.raft.LeaderCh():
	case <-ctx.Done():
	}
}

// open starts an epoch in term and announces it.
func (k *keeper) open(term uint64) bool {
	if k.early {
		k.proposals.begin(k.raft.LastIndex()+1, term)
	}
	number, ok := k.proposals.open(term)
	if !ok {
		return false
	}
	k.log.Debug("ownership begins", "ownership", number, "term", term)
	k.events.OwnershipChanged(k.shard, number)
	k.health.settle()
	return true
}

// serve blocks until the epoch opened in term must end. It returns the cause and, for a handover,
// the request.
func (k *keeper) serve(ctx context.Context, term uint64) (*handover, OwnershipEnd) {
	for {
		select {
		case <-k.raft.LeaderCh():
			// Read the term last, to detect leadership that was lost and regained.
			if k.raft.State() != raft.Leader || k.raft.CurrentTerm() != term {
				return nil, EndLostLeadership
			}
		case <-k.proposals.broken:
			if k.health.failed() != nil {
				return nil, EndStopped
			}
			if k.proposals.isLost() {
				return nil, EndNotApplied
			}
		case <-k.proposals.watch.C:
			if !k.proposals.checkOldest() {
				return nil, EndNotApplied
			}
		case h := <-k.handovers.requests:
			if now, err := k.proposals.ownership(); err != nil || h.ownership != now {
				h.answer <- ErrNotOwner
				continue
			}
			k.events.HandingOver(k.shard)
			return h, EndHandedOver
		case <-ctx.Done():
			return nil, EndClosed
		}
	}
}

// end ends the current epoch, if any, and announces that after all its proposals are resolved.
func (k *keeper) end(drain bool, cause OwnershipEnd) {
	number := k.proposals.end(drain, k.health.failed)
	if number == 0 {
		return
	}
	k.log.Debug("ownership ends", "ownership", number, "cause", cause.String())
	k.events.OwnershipEnded(k.shard, cause)
	k.events.OwnershipChanged(k.shard, 0)
}

// resign transfers leadership away from a stopped replica, which saves the followers from waiting
// for a heartbeat timeout.
func (k *keeper) giveUp() {
	if k.health.failed() == nil || !k.members.now().Peers || k.raft.State() != raft.Leader {
		return
	}
	h := &handover{answer: make(chan error, 1)}
	k.handovers.transfer(h)
	if err := <-h.answer; err != nil {
		k.log.Warn("stopped replica failed to transfer leadership", "error", err)
	}
}
