package group

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/internal/field"
)

// watchPeriod is how long an entry may be in flight before the leader loop waits for its
// ApplyFuture. The wait detects entries that Raft rejected although this replica is still the
// leader.
const watchPeriod = time.Second

// proposer appends entries to the Raft log. It is *raftlib.Raft, except in tests that drop entries.
type proposer interface {
	Apply(entry []byte, timeout time.Duration) raft.ApplyFuture
	Wait(future raft.Future) error
}

// proposalPipeline holds a shard's pending proposals and their ownership epoch. Proposals are
// applied in arrival order. Once a proposal fails, no later proposal of the same epoch is applied.
// Each proposal is resolved exactly once, by calling its done callback with the outcome.
type proposalPipeline struct {
	// Set once, before the first ownership epoch starts.
	raft       proposer
	budget     *InflightBudget
	space      DiskSpace
	rounds     *RoundScheduler
	alone      func() bool // reports whether this replica is the only voter
	onResolved func(batches, batchBytes int, latency time.Duration, err error)
	broken     chan struct{} // capacity 1; signaled when an entry fails or the replica stops
	watch      *time.Timer   // armed while entries are in flight

	mu       sync.Mutex // guards the following fields
	own      ownershipState
	queue    proposalQueue
	watching bool // the watch timer is running
	deferred bool // waiting for the next round
}

func newProposalPipeline(budget *InflightBudget, space DiskSpace, rounds *RoundScheduler, alone func() bool,
	onResolved func(int, int, time.Duration, error),
) *proposalPipeline {
	p := &proposalPipeline{
		budget: budget, space: space, rounds: rounds, alone: alone, onResolved: onResolved,
		broken: make(chan struct{}, 1), watch: time.NewTimer(time.Hour),
	}
	p.watch.Stop()
	return p
}

// open commits an Open entry in term and starts the new ownership epoch. All entries of earlier
// leaders precede it in the log, so the state is up to date when the epoch starts.
func (p *proposalPipeline) open(term uint64) (epoch uint64, ok bool) {
	future := p.raft.Apply(appendOpen(nil, term), 0)
	if p.raft.Wait(future) != nil || future.Response() != any(resultApplied) {
		return 0, false
	}
	p.begin(future.Index(), term)
	return future.Index(), true
}

func (p *proposalPipeline) begin(epoch, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own = ownershipState{epoch: epoch, term: term, nextSeq: 1}
}

// ownership returns the current epoch. A full disk does not end an epoch, so reads continue.
func (p *proposalPipeline) ownership() (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.current()
}

// termOf returns the term of the given epoch, or ErrNotOwner if that epoch is not current.
func (p *proposalPipeline) termOf(epoch uint64) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.term, p.own.accept(epoch)
}

// enqueue accepts a proposal for the given epoch. If it returns nil, next.done will be called.
func (p *proposalPipeline) enqueue(epoch uint64, next proposal) error {
	if len(next.batch) > MaxBatchBytes {
		return ErrTooLarge
	}
	if !next.isProof && !p.space.Admit(len(next.batch)) {
		return ErrStorageFull
	}
	if !p.budget.reserve(len(next.batch)) {
		return ErrOverloaded
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.own.accept(epoch)
	if err == nil && p.queue.bytes()+len(next.batch) > maxShardBytes {
		err = ErrOverloaded
	}
	if err != nil {
		p.budget.release(len(next.batch))
		return err
	}
	p.queue.push(next)
	p.submitLocked()
	return nil
}

// submitLocked passes waiting proposals to Raft, or leaves them for the next round. A full entry
// gains nothing by waiting, and an epoch that is ending must not wait.
func (p *proposalPipeline) submitLocked() {
	for p.queue.ready(p.alone()) {
		if !p.queue.full() && !p.own.closing && (p.deferred || !p.rounds.join(p)) {
			p.deferred = true
			return
		}
		p.submitEntryLocked()
	}
}

// submitInRound implements roundMember.
func (p *proposalPipeline) submitInRound() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deferred = false
	if !p.own.lost && p.queue.ready(p.alone()) {
		p.submitEntryLocked()
		p.submitLocked()
	}
}

// submitEntryLocked passes one entry to Raft. raft.Apply does not block, since its channel holds
// far more than maxInflight entries.
func (p *proposalPipeline) submitEntryLocked() {
	gathered, bytes := p.queue.gather()
	data := make([]byte, 0, entryOverhead+len(gathered)*batchOverhead+bytes)
	batches := countBatches(gathered)
	data = appendBatchesHeader(data, p.own.term, p.own.epoch, p.own.nextSeq, batches)
	for _, next := range gathered {
		if !next.isProof {
			data = field.AppendBytes(data, next.batch)
		}
	}
	f := &inflightEntry{
		seq: p.own.nextSeq, proposals: gathered, batches: batches, bytes: bytes, start: time.Now(),
		round: p.rounds.add(len(gathered)),
	}
	f.future = p.raft.Apply(data, 0)
	p.own.nextSeq++
	p.queue.addInflight(f)
	if !p.watching {
		p.watching = true
		p.watch.Reset(watchPeriod)
	}
}

// applied reports the state machine's result for an entry to the entry's proposers. It runs on
// Raft's apply goroutine and ignores entries of other epochs.
func (p *proposalPipeline) applied(e entry, o applyResult) {
	p.mu.Lock()
	var f *inflightEntry
	if p.own.proposed(e) {
		f = p.queue.removeInflight(e.seq)
	}
	if o == resultApplied {
		if !p.own.lost {
			p.submitLocked()
		}
	} else if f != nil {
		p.own.lost = true
	}
	p.mu.Unlock()
	if f == nil {
		return
	}
	if o == resultApplied {
		p.resolve(f, nil)
		return
	}
	p.resolve(f, ErrRejected)
	p.signal()
}

// resolve completes the proposals of an entry that has been removed from the queue.
func (p *proposalPipeline) resolve(f *inflightEntry, err error) {
	p.budget.release(f.bytes)
	p.rounds.resolved(f.round, len(f.proposals))
	p.onResolved(f.batches, f.bytes, time.Since(f.start), err)
	for _, next := range f.proposals {
		next.done(err)
	}
}

// signal wakes the leader loop to recheck the ownership. It does not block.
func (p *proposalPipeline) signal() {
	select {
	case p.broken <- struct{}{}:
	default:
	}
}

// isLost reports whether an entry of the current epoch failed.
func (p *proposalPipeline) isLost() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.lost
}

// checkOldest waits for the oldest entry if it has been in flight for watchPeriod, and reports
// whether the ownership is still intact. The wait ends when the entry is applied, leadership is
// lost, or the replica is aborted.
func (p *proposalPipeline) checkOldest() bool {
	p.mu.Lock()
	var oldest *inflightEntry
	if len(p.queue.inflight) > 0 {
		oldest = p.queue.inflight[0]
		p.watch.Reset(watchPeriod)
	} else {
		p.watching = false
	}
	p.mu.Unlock()
	if oldest == nil || time.Since(oldest.start) < watchPeriod {
		return true
	}
	return p.raft.Wait(oldest.future) == nil
}

// end ends the current epoch and resolves all its proposals. It returns that epoch, or 0 if there
// was none. If drain is set, end first tries to commit the accepted proposals. The failure callback
// returns the error that stopped the replica, if any.
func (p *proposalPipeline) end(drain bool, failure func() error) (epoch uint64) {
	if drain {
		p.mu.Lock()
		p.own.closing = true
		if !p.own.lost {
			p.submitLocked()
		}
		p.mu.Unlock()
		p.drain(failure)
	}
	p.mu.Lock()
	p.own.lost = true
	inflight := append([]*inflightEntry{}, p.queue.inflight...)
	p.mu.Unlock()
	for _, f := range inflight {
		err := p.raft.Wait(f.future)
		if err == nil { // committed; if it is still in the queue, the state machine has stopped
			err = errStopped
			if cause := failure(); cause != nil {
				err = cause
			}
		}
		p.mu.Lock()
		mine := p.queue.removeInflight(f.seq) != nil
		p.mu.Unlock()
		if mine { // otherwise the state machine has resolved it
			p.resolve(f, classify(err))
		}
	}
	p.mu.Lock()
	waiting := p.queue.dropWaiting()
	epoch = p.own.epoch
	p.own.epoch = 0
	p.mu.Unlock()
	for _, next := range waiting {
		p.budget.release(len(next.batch))
		next.done(ErrNotOwner)
	}
	return epoch
}

// drain waits until all accepted proposals are applied or one fails. If an entry is still in the
// queue after its Raft future has completed, this replica will never apply it. In that case drain
// returns, and the caller resolves the entry.
func (p *proposalPipeline) drain(failure func() error) {
	var waited *inflightEntry
	for {
		p.mu.Lock()
		var newest *inflightEntry
		if n := len(p.queue.inflight); n > 0 && !p.own.lost {
			newest = p.queue.inflight[n-1]
		}
		p.mu.Unlock()
		if newest == nil || newest == waited || p.raft.Wait(newest.future) != nil || failure() != nil {
			return
		}
		waited = newest
	}
}

func (p *proposalPipeline) bytes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queue.bytes()
}

// classify maps a Raft error to ErrRejected or ErrUnknown. Only these three errors prove that the
// entry never reached a log.
func classify(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrRejected, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
}

// ownershipState decides whether this replica accepts proposals. It is guarded by
// proposalPipeline.mu.
type ownershipState struct {
	epoch   uint64 // index of the Open entry; 0 if not the owner
	term    uint64
	nextSeq uint64 // sequence number of the next entry
	lost    bool   // an entry failed or the epoch ended; submit nothing more
	closing bool   // reject new proposals, but submit the accepted ones
}

func (o *ownershipState) current() (uint64, error) {
	if o.epoch == 0 || o.lost || o.closing {
		return 0, ErrNotOwner
	}
	return o.epoch, nil
}

// accept returns ErrNotOwner unless the given epoch is accepting proposals.
func (o *ownershipState) accept(epoch uint64) error {
	if now, err := o.current(); err != nil || now != epoch {
		return ErrNotOwner
	}
	return nil
}

func (o *ownershipState) proposed(e entry) bool { return e.epoch == o.epoch && e.term == o.term }

const rejectEvery = 16

// rejectingProposer implements fault.RejectProposals: it rejects one in rejectEvery proposals. It
// also serves as the future of the rejected proposals.
type rejectingProposer struct {
	proposer

	count atomic.Int64
}

// Apply implements proposer.
func (p *rejectingProposer) Apply(entry []byte, timeout time.Duration) raft.ApplyFuture {
	if p.count.Add(1)%rejectEvery == 0 {
		return p
	}
	return p.proposer.Apply(entry, timeout)
}

// Error implements raft.ApplyFuture.
func (p *rejectingProposer) Error() error { return raft.ErrLeadershipTransferInProgress }

// Response is nil: the entry was not applied.
func (p *rejectingProposer) Response() any { return nil }

// Index is 0: the entry is in no log.
func (p *rejectingProposer) Index() uint64 { return 0 }
