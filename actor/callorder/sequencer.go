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
	// orderTimeout limits how long a call waits for its predecessors. After that time the call is
	// rejected, and the caller retries with an updated Base.
	orderTimeout = 250 * time.Millisecond
	// maxStubs limits the stubs that a Sequencer tracks. After evicting a stub, the Sequencer
	// learns which call to expect from the Base of the next one to arrive. Base never skips a call
	// that may still be sent, so eviction can delay calls but not reorder them.
	maxStubs = 1 << 16
)

var (
	errOrderTimeout = fmt.Errorf("%w: timed out waiting for an earlier call on the same stub", actor.ErrNotOwner)
	errOvertaken    = fmt.Errorf("%w: a later call on the same stub was already admitted", actor.ErrRejected)
)

// Sequencer admits each stub's calls in order within an ownership epoch. It also assigns IDs to the
// stubs created on its node.
type Sequencer struct {
	start uint64        // the node's start number; immutable
	stubs atomic.Uint64 // last stub ID assigned

	mu     sync.Mutex // guards the following fields; acquired after Sequence.mu
	byStub map[StubID]*stubState
	lru    stubState // sentinel of the circular LRU list; lru.after is the oldest entry
}

// stubState tracks the incoming calls of one stub. It is guarded by Sequencer.mu.
type stubState struct {
	key       StubID
	ownership uint64
	next      uint64 // sequence number to admit next
	acquired  bool   // a Permit is outstanding
	change    signal

	before, after *stubState // LRU list
}

// New returns a Sequencer for the node with the given start number.
func New(start uint64) *Sequencer {
	s := &Sequencer{start: start, byStub: make(map[StubID]*stubState)}
	s.lru.before, s.lru.after = &s.lru, &s.lru
	return s
}

// NewSequence returns the Sequence for a new stub.
func (s *Sequencer) NewSequence() *Sequence {
	return &Sequence{local: s, stub: s.stubs.Add(1)}
}

// NewExternalSequence is NewSequence for a caller that is not an object, such as a Worker.
func (s *Sequencer) NewExternalSequence() *Sequence {
	return &Sequence{local: s, stub: s.stubs.Add(1) | externalStub}
}

// Permit is the exclusive right to enqueue a stub's next call.
type Permit struct {
	sequencer *Sequencer
	stub      *stubState
	ownership uint64
	number    uint64
}

// Acquire waits until all earlier calls of the same stub have been admitted. If it returns
// actor.ErrNotOwner, the call may be retried.
func (s *Sequencer) Acquire(ctx context.Context, p Position, ownership uint64) (*Permit, error) {
	var timeout *time.Timer
	for {
		stub, wait, err := s.tryAcquire(p, ownership)
		if err != nil {
			return nil, err
		}
		if wait == nil {
			return &Permit{sequencer: s, stub: stub, ownership: ownership, number: p.Number}, nil
		}
		if timeout == nil {
			timeout = time.NewTimer(orderTimeout)
			defer timeout.Stop()
		}
		select {
		case <-wait:
		case <-timeout.C:
			return nil, errOrderTimeout
		case <-ctx.Done():
			return nil, actor.ErrCallerLeft
		}
	}
}

func (s *Sequencer) tryAcquire(p Position, ownership uint64) (stub *stubState, wait <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stub = s.stubLocked(p.StubID())
	if ownership < stub.ownership {
		return nil, nil, actor.ErrNotOwner
	}
	if ownership > stub.ownership {
		stub.ownership = ownership
		stub.next = 0
		stub.acquired = false
	}
	if p.Base > stub.next {
		stub.next = p.Base
		stub.change.broadcast()
	}
	switch {
	case p.Number < stub.next:
		return nil, nil, errOvertaken
	case p.Number > stub.next || stub.acquired:
		return nil, stub.change.waitLocked(), nil
	}
	stub.acquired = true
	return stub, nil, nil
}

func (s *Sequencer) stubLocked(key StubID) *stubState {
	stub := s.byStub[key]
	switch {
	case stub != nil:
		stub.unlink()
	case len(s.byStub) >= maxStubs:
		oldest := s.lru.after
		oldest.unlink()
		delete(s.byStub, oldest.key)
		fallthrough
	default:
		stub = &stubState{key: key}
		s.byStub[key] = stub
	}
	stub.before, stub.after = s.lru.before, &s.lru
	stub.before.after, s.lru.before = stub, stub
	return stub
}

func (s *Sequencer) forget(key StubID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stub := s.byStub[key]; stub != nil {
		stub.unlink()
		delete(s.byStub, key)
	}
}

func (stub *stubState) unlink() { stub.before.after, stub.after.before = stub.after, stub.before }

// Release gives up the permit. If admitted is false, the call keeps its position for a retry.
// Release on a nil Permit does nothing.
func (p *Permit) Release(admitted bool) {
	if p == nil {
		return
	}
	p.sequencer.mu.Lock()
	defer p.sequencer.mu.Unlock()
	if p.stub.ownership != p.ownership {
		return
	}
	p.stub.acquired = false
	if admitted {
		p.stub.next = max(p.stub.next, p.number+1)
	}
	p.stub.change.broadcast()
}

// signal is a condition variable that can be used in a select. The zero value is ready to use.
type signal struct {
	c chan struct{}
}

// waitLocked returns a channel that the next broadcast closes.
func (s *signal) waitLocked() <-chan struct{} {
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) broadcast() {
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}
