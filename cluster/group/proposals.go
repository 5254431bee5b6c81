package group

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

// watchPeriod is how long an entry may be in flight before its future is waited for.
// Answers come from the state machine or with the loss of leadership; this finds what the
// library gave up without either.
const watchPeriod = time.Second

// proposer is what is asked of the library: to put an entry into the log. It is
// *raft.Raft but for the tests that lose entries on purpose.
type proposer interface {
	Apply(entry []byte, timeout time.Duration) raft.ApplyFuture
	Wait(future raft.Future) error
}

// proposals are the batches of a shard that have no answer yet, and the ownership under
// which they were taken. They take effect in the order in which they came; once one did
// not, no later one of the same ownership does. Each is answered exactly once.
type proposals struct {
	// Fixed before the first ownership.
	raft     proposer
	budget   *Budget
	room     Room
	alone    func() bool // reports whether this replica is the only voter
	answered func(batches, batchBytes int, latency time.Duration, err error)
	broken   chan struct{} // one slot: an entry of the present ownership was not applied, or the replica stopped
	watch    *time.Timer   // armed while entries are in flight

	mu       sync.Mutex // guards the following fields
	own      ownership
	queue    queue
	watching bool // watch is armed
}

func newProposals(budget *Budget, room Room, alone func() bool, answered func(int, int, time.Duration, error)) *proposals {
	p := &proposals{
		budget: budget, room: room, alone: alone, answered: answered,
		broken: make(chan struct{}, 1), watch: time.NewTimer(time.Hour),
	}
	p.watch.Stop()
	return p
}

// open commits an Open entry in that term, and begins the ownership that it opens. An entry
// of an earlier leader that is in the log is applied before it, so the state is complete
// when the ownership becomes known.
func (p *proposals) open(term uint64) (ownership uint64, ok bool) {
	future := p.raft.Apply(appendOpen(nil, term), 0)
	if p.raft.Wait(future) != nil || future.Response() != any(outcomeApplied) {
		return 0, false
	}
	p.begin(future.Index(), term)
	return future.Index(), true
}

func (p *proposals) begin(number, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own = ownership{number: number, term: term, next: 1}
}

// ownership returns the number under which proposals are taken now. A full disk
// does not end it: reads go on.
func (p *proposals) ownership() (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.current()
}

// termOf returns the term of the present ownership, if it is that one.
func (p *proposals) termOf(ownership uint64) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.term, p.own.accept(ownership)
}

// take takes a proposal for the next entry under that ownership. Without an error its done
// is called when the answer is known.
func (p *proposals) take(ownership uint64, next proposal) error {
	if len(next.batch) > MaxBatchBytes {
		return ErrTooLarge
	}
	if !next.isProof && !p.room.Admit(len(next.batch)) {
		return ErrStorageFull // reads go on
	}
	if !p.budget.take(len(next.batch)) {
		return ErrOverloaded
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.own.accept(ownership)
	if err == nil && p.queue.bytes()+len(next.batch) > maxShardBytes {
		err = ErrOverloaded
	}
	if err != nil {
		p.budget.give(len(next.batch))
		return err
	}
	p.queue.push(next)
	p.launchLocked()
	return nil
}

// launchLocked hands entries to the library as far as the queue is ready. It does
// so on the goroutine that has a batch or brings an answer: a goroutine of
// its own would cost each write two switches. raft.Apply does not
// block: its channel has room for maxAppendEntries, far more than maxFlights.
func (p *proposals) launchLocked() {
	for p.queue.ready(p.alone()) {
		gathered, bytes := p.queue.gather()
		data := make([]byte, 0, entryOverhead+len(gathered)*batchOverhead+bytes)
		batches := countBatches(gathered)
		data = appendBatchesHead(data, p.own.term, p.own.number, p.own.next, batches)
		for _, next := range gathered {
			if !next.isProof {
				data = codec.AppendBytes(data, next.batch)
			}
		}
		f := &flight{n: p.own.next, proposals: gathered, batches: batches, bytes: bytes, start: time.Now()}
		f.future = p.raft.Apply(data, 0)
		p.own.next++
		p.queue.launch(f)
		if !p.watching {
			p.watching = true
			p.watch.Reset(watchPeriod)
		}
	}
}

// applied brings the state machine's answer to an entry, on the library's
// goroutine that applies. Entries of others, or of an ownership that is over,
// wait for no answer here.
func (p *proposals) applied(e entry, o outcome) {
	p.mu.Lock()
	var f *flight
	if p.own.proposed(e) {
		f = p.queue.land(e.n)
	}
	if o == outcomeApplied {
		if !p.own.lost {
			p.launchLocked()
		}
	} else if f != nil {
		p.own.lost = true
	}
	p.mu.Unlock()
	if f == nil {
		return
	}
	if o == outcomeApplied {
		p.answer(f, nil)
		return
	}
	p.answer(f, ErrRefused)
	p.signal()
}

// answer answers all of a flight, which is out of the queue.
func (p *proposals) answer(f *flight, err error) {
	p.budget.give(f.bytes)
	p.answered(f.batches, f.bytes, time.Since(f.start), err)
	for _, next := range f.proposals {
		next.done(err)
	}
}

// signal makes whoever serves the ownership look whether it stands. It does not block.
func (p *proposals) signal() {
	select {
	case p.broken <- struct{}{}:
	default:
	}
}

// isLost reports whether an entry of the present ownership was not applied.
func (p *proposals) isLost() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.lost
}

// checkOldest waits for an entry that has been in flight for a whole period, and
// reports whether the ownership stands. The future of an entry comes to an end while
// the replica runs: with its answer, or with the loss of leadership.
func (p *proposals) checkOldest() bool {
	p.mu.Lock()
	var oldest *flight
	if len(p.queue.flights) > 0 {
		oldest = p.queue.flights[0]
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

// end ends the ownership and returns its number, or 0 if there was none: nothing more is
// proposed under it, and every proposal has its answer. With drain, what was taken is still
// proposed while that goes well. failure returns why the replica has stopped, or nil.
func (p *proposals) end(drain bool, failure func() error) (ownership uint64) {
	if drain {
		p.mu.Lock()
		p.own.closing = true
		p.mu.Unlock()
		p.drain(failure)
	}
	p.mu.Lock()
	p.own.lost = true
	flights := append([]*flight{}, p.queue.flights...)
	p.mu.Unlock()
	for _, f := range flights {
		err := p.raft.Wait(f.future)
		if err == nil { // the library calls it applied, and the state machine has not answered
			err = errStopped
			if cause := failure(); cause != nil {
				err = cause
			}
		}
		p.mu.Lock()
		mine := p.queue.land(f.n) != nil
		p.mu.Unlock()
		if mine { // else the state machine has answered it
			p.answer(f, classify(err))
		}
	}
	p.mu.Lock()
	waiting := p.queue.dropWaiting()
	ownership = p.own.number
	p.own.number = 0
	p.mu.Unlock()
	for _, next := range waiting {
		p.budget.give(len(next.batch))
		next.done(ErrNotOwner)
	}
	return ownership
}

// drain waits until everything that was taken has been proposed and applied, or
// something was not. An entry that is answered to the library and still in flight
// here will never land; end answers it.
func (p *proposals) drain(failure func() error) {
	var waited *flight
	for {
		p.mu.Lock()
		var newest *flight
		if n := len(p.queue.flights); n > 0 && !p.own.lost {
			newest = p.queue.flights[n-1]
		}
		p.mu.Unlock()
		if newest == nil || newest == waited || p.raft.Wait(newest.future) != nil || failure() != nil {
			return
		}
		waited = newest
	}
}

// bytes returns how many bytes of batches have no answer yet.
func (p *proposals) bytes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.queue.bytes()
}

// classify turns the library's error into an outcome. These three alone prove
// that the entry never entered a log; after any other it may be in one.
func classify(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrRefused, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
}
