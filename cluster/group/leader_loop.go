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
type leaderLoop struct {
	shard         placement.ShardID
	raft          *raftlib.Raft
	health        *replicaHealth
	members       *membership
	proposals     *proposalPipeline
	handovers     *handoverManager
	events        *Events
	log           *slog.Logger
	ownBeforeOpen bool   // injected bug: fault.OwnBeforeOpen
	leading       bool   // the value last passed to Events.LeadershipChanged
	openedTerm    uint64 // the term of the last epoch
	split         bool   // the next epoch is the first after a split that this node has led

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (l *leaderLoop) start() {
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.running.Go(func() { l.run(ctx) })
}

// close ends the ownership and waits until every proposal is resolved.
func (l *leaderLoop) close() {
	l.cancel()
	l.running.Wait()
}

func (l *leaderLoop) run(ctx context.Context) {
	defer close(l.handovers.ended)
	for ctx.Err() == nil && l.health.failed() == nil {
		leader := l.raft.State() == raft.Leader
		l.reportLeadership(leader)
		if !leader {
			select {
			case <-l.raft.LeaderCh():
			case h := <-l.handovers.requests:
				h.result <- ErrNotOwner
			case <-l.proposals.broken: // the replica stopped
			case <-ctx.Done():
			}
			continue
		}
		term := l.raft.CurrentTerm()
		if !l.open(term) {
			l.pause(ctx)
			continue
		}
		h, cause := l.serve(ctx, term)
		l.end(ctx.Err() != nil || h != nil, cause)
		switch {
		case cause == EndSplit:
			l.split = l.handovers.commitSplit(ctx, h, term)
		case h != nil:
			l.handovers.transfer(h)
		}
	}
	l.end(true, EndClosed)
	l.resign()
	l.reportLeadership(false)
}

func (l *leaderLoop) reportLeadership(leader bool) {
	if l.leading != leader {
		l.leading = leader
		l.events.LeadershipChanged(l.shard, leader)
	}
}

func (l *leaderLoop) pause(ctx context.Context) {
	timer := time.NewTimer(openRetry)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-l.raft.LeaderCh():
	case <-ctx.Done():
	}
}

func (l *leaderLoop) open(term uint64) bool {
	if l.ownBeforeOpen {
		l.proposals.begin(l.raft.LastIndex()+1, term)
	}
	epoch, ok := l.proposals.open(term)
	if !ok {
		return false
	}
	l.log.Debug("ownership begins", "ownership", epoch, "term", term)
	l.events.OwnershipChanged(l.shard, epoch)
	l.events.OwnershipBegan(l.shard, l.startCause(term))
	l.openedTerm, l.split = term, false
	l.health.markReady()
	return true
}

func (l *leaderLoop) startCause(term uint64) OwnershipStartCause {
	switch transport := l.handovers.transport; {
	case l.split && term == max(l.openedTerm, 1):
		return StartSplit
	case term == l.openedTerm:
		return StartReopened
	case transport != nil && transport.TransferredIn(term):
		return StartHandedOver
	}
	return StartElected
}

// serve blocks until the current ownership epoch must end, and returns the cause. If the cause is a
// handover or a split, it also returns the handover request.
func (l *leaderLoop) serve(ctx context.Context, term uint64) (*handoverRequest, OwnershipEndCause) {
	for {
		select {
		case <-l.raft.LeaderCh():
			// Check the term too, because leadership may have been lost and regained meanwhile.
			if l.raft.State() != raft.Leader || l.raft.CurrentTerm() != term {
				return nil, EndLostLeadership
			}
		case <-l.proposals.broken:
			if l.health.failed() != nil {
				return nil, EndStopped
			}
			if l.proposals.isLost() {
				return nil, EndNotApplied
			}
		case <-l.proposals.watch.C:
			if !l.proposals.checkOldest() {
				return nil, EndNotApplied
			}
		case h := <-l.handovers.requests:
			if now, err := l.proposals.ownership(); err != nil || h.epoch != now {
				h.result <- ErrNotOwner
				continue
			}
			l.events.BeforeHandover(l.shard)
			if h.child != 0 {
				return h, EndSplit
			}
			return h, EndHandedOver
		case <-ctx.Done():
			return nil, EndClosed
		}
	}
}

// end ends the current epoch, if any, resolves its proposals, and then calls OwnershipChanged.
func (l *leaderLoop) end(drain bool, cause OwnershipEndCause) {
	epoch := l.proposals.end(drain, l.health.failed)
	if epoch == 0 {
		return
	}
	l.log.Debug("ownership ends", "ownership", epoch, "cause", cause.String())
	l.events.OwnershipEnded(l.shard, cause)
	l.events.OwnershipChanged(l.shard, 0)
}

// resign transfers leadership away from a stopped replica, which saves the followers from waiting
// for a heartbeat timeout.
func (l *leaderLoop) resign() {
	if l.health.failed() == nil || !l.members.current().Peers || l.raft.State() != raft.Leader {
		return
	}
	h := &handoverRequest{result: make(chan error, 1)}
	l.handovers.transfer(h)
	if err := <-h.result; err != nil {
		l.log.Warn("stopped replica failed to transfer leadership", "error", err)
	}
}
