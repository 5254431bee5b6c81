package callorder

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// orderTimeout limits how long a call waits for its predecessors. It is then rejected, and the
	// caller retries with an updated Base.
	turnWait = 250 * time.Millisecond
	// maxStubs limits the stubs that a Sequencer tracks. An evicted stub restarts from the Base of
	// its next call. Base is never too high, so eviction can delay calls but not reorder them.
	maxTurns = 1 << 16
)

var (
	errTurn   = fmt.Errorf("%w: timed out waiting for an earlier call on the same stub", actor.ErrNotOwner)
	errPassed = fmt.Errorf("%w: a later call on the same stub was already admitted", actor.ErrRejected)
)

// Sequencer admits each stub's calls in order within an ownership epoch. It also assigns IDs to the
// stubs created on its node.
type Sequencer struct {
	start uint64        // the node's start number; immutable
	stubs atomic.Uint64 // last stub ID assigned

	mu     sync.Mutex // guards the following fields
	byStub map[stubKey]*stubTurns
	used   stubTurns // sentinel of the circular LRU list; lru.after is the oldest entry
}

type stubKey struct{ start, stub uint64 }

// stubState tracks the incoming calls of one stub. It is guarded by Sequencer.mu.
type stubTurns struct {
	key       stubKey
	ownership uint64
	next      uint64 // sequence number to admit next
	taken     bool   // a Permit is outstanding
	change    news

	before, after *stubTurns // LRU list
}

// New returns a Sequencer for the node with the given start number.
func New(start uint64) *Sequencer {
	t := &Sequencer{start: start, byStub: make(map[stubKey]*stubTurns)}
	t.used.before, t.used.after = &t.used, &t.used
	return t
}

// NewSequence returns the Sequence for a new stub.
func (t *Sequencer) NewSequence() *Sequence {
	return &Sequence{start: t.start, stub: t.stubs.Add(1)}
}

// Permit is the exclusive right to enqueue a stub's next call.
type Permit struct {
	sequencer *Sequencer
	of        *stubTurns
	ownership uint64
	number    uint64
}

// Acquire waits until all earlier calls have been admitted. After actor.ErrNotOwner the call may be
// retried.
func (t *Sequencer) Acquire(ctx context.Context, p Position, ownership uint64) (*Permit, error) {
	var patience *time.Timer
	for {
		of, wait, err := t.tryTake(p, ownership)
		if err != nil {
			return nil, err
		}
		if wait == nil {
			return &Permit{sequencer: t, of: of, ownership: ownership, number: p.Number}, nil
		}
		if patience == nil {
			patience = time.NewTimer(turnWait)
			defer patience.Stop()
		}
		select {
		case <-wait:
		case <-patience.C:
			return nil, errTurn
		case <-ctx.Done():
			return nil, actor.ErrCallerLeft
		}
	}
}

func (t *Sequencer) tryTake(p Position, ownership uint64) (of *stubTurns, wait <-chan struct{}, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	of = t.stubLocked(stubKey{p.Start, p.Stub})
	if ownership < of.ownership {
		return nil, nil, actor.ErrNotOwner
	}
	if ownership > of.ownership {
		of.ownership = ownership
		of.next = 0
		of.taken = false
	}
	if p.Base > of.next {
		of.next = p.Base
		of.change.broadcast()
	}
	switch {
	case p.Number < of.next:
		return nil, nil, errPassed
	case p.Number > of.next || of.taken:
		return nil, of.change.waitLocked(), nil
	}
	of.taken = true
	return of, nil, nil
}

func (t *Sequencer) stubLocked(key stubKey) *stubTurns {
	of := t.byStub[key]
	switch {
	case of != nil:
		of.unlink()
	case len(t.byStub) >= maxTurns:
		oldest := t.used.after
		oldest.unlink()
		delete(t.byStub, oldest.key)
		fallthrough
	default:
		of = &stubTurns{key: key}
		t.byStub[key] = of
	}
	of.before, of.after = t.used.before, &t.used
	of.before.after, t.used.before = of, of
	return of
}

func (of *stubTurns) unlink() { of.before.after, of.after.before = of.after, of.before }

// Release gives up the permit. If admitted is false, the call keeps its position for a retry.
// Release on a nil Permit does nothing.
func (tn *Permit) Release(admitted bool) {
	if tn == nil {
		return
	}
	tn.sequencer.mu.Lock()
	defer tn.sequencer.mu.Unlock()
	if tn.of.ownership != tn.ownership {
		return
	}
	tn.of.taken = false
	if admitted {
		tn.of.next = max(tn.of.next, tn.number+1)
	}
	tn.of.change.broadcast()
}

// signal is a condition variable that can be used in a select. The zero value is ready to use.
type news struct {
	c chan struct{}
}

// waitLocked returns a channel that the next broadcast closes.
func (n *news) waitLocked() <-chan struct{} {
	if n.c == nil {
		n.c = make(chan struct{})
	}
	return n.c
}

func (n *news) broadcast() {
	if n.c != nil {
		close(n.c)
		n.c = nil
	}
}
