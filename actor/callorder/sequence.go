package callorder

import (
	"context"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
)

// Position identifies a call within the sequence of its stub.
type Position struct {
	Start  uint64 // start number of the caller's node
	Stub   uint64 // stub ID, unique among the stubs with the same Start
	Number uint64 // sequence number, starting at 1
	// Base is the lowest sequence number that the caller may still send. It tells a new owner which
	// call to expect first. All earlier calls were admitted or abandoned.
	Base uint64
	// Chain is when the call chain began, in Unix nanoseconds, or 0 if no object has caused the call. An owner
	// that is draining admits the calls of earlier chains; see "Draining" in actor/host/DESIGN.md.
	Chain int64
}

// StubID identifies a stub within the cluster. The zero value means none.
type StubID struct{ Start, Stub uint64 }

// StubID returns the ID of the stub that has made the call.
func (p Position) StubID() StubID { return StubID{p.Start, p.Stub} }

type chainKey struct{}

// WithChain returns a context for code that is not an object, but makes calls on behalf of one.
func WithChain(ctx context.Context, chain int64) context.Context {
	return context.WithValue(ctx, chainKey{}, chain)
}

// ChainOf returns the chain that WithChain has put into ctx, or 0.
func ChainOf(ctx context.Context) int64 {
	chain, _ := ctx.Value(chainKey{}).(int64)
	return chain
}

// externalStub is the bit of a stub ID that marks a caller that is not an object.
const externalStub = 1 << 63

// External reports whether the call belongs to a sequence from [Sequencer.NewExternalSequence].
func (p Position) External() bool { return p.Stub&externalStub != 0 }

type positionKey struct{}

// WithPosition attaches a call's position to a context for record.Router.Dispatch. The function is
// evaluated on every attempt, because Base may advance between attempts.
func WithPosition(ctx context.Context, position func() Position) context.Context {
	return context.WithValue(ctx, positionKey{}, position)
}

// PositionOf returns the position attached to ctx, if any.
func PositionOf(ctx context.Context) (Position, bool) {
	position, ok := ctx.Value(positionKey{}).(func() Position)
	if !ok {
		return Position{}, false
	}
	return position(), true
}

// maxOpenCalls limits how many calls of one stub may await a response at the same time.
const maxOpenCalls = 1024

// Sequence numbers the calls of one stub. A call is open until its response starts, or until it
// fails or is canceled. An open call may be resent.
type Sequence struct {
	// Immutable.
	local *Sequencer // of the caller's node
	stub  uint64

	mu     sync.Mutex // guards the following fields
	last   uint64
	open   []uint64 // numbers of the open calls, ascending
	direct uint64   // ownership epoch in which all open calls were enqueued locally; 0 if any call used the router
}

// Next opens a call and returns its sequence number. The argument is this node's ownership epoch
// for the callee, or 0 if this node is not the owner. If direct is true, the call can be enqueued
// locally without overtaking an earlier one.
func (s *Sequence) Next(ownership uint64) (number uint64, direct bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open) >= maxOpenCalls {
		return 0, false, actor.ErrOverloaded
	}
	direct = ownership != 0 && (len(s.open) == 0 || s.direct == ownership)
	s.direct = 0
	if direct {
		s.direct = ownership
	}
	s.last++
	s.open = append(s.open, s.last)
	return s.last, direct, nil
}

// MarkRouted records that a direct call had to go through the router instead.
func (s *Sequence) MarkRouted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.direct = 0
}

// Settle records that a call will not be resent.
func (s *Sequence) Settle(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settleLocked(number)
}

// Answered is like Settle, for a call whose response has begun. Most stubs make only one call. Such
// a stub is removed from this node's Sequencer, whose table therefore stays small. That cannot
// reorder calls: the answered call will never arrive again, and any later call has a Base above it.
func (s *Sequence) Answered(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settleLocked(number)
	if s.last == 1 {
		s.local.forget(s.StubID())
	}
}

func (s *Sequence) settleLocked(number uint64) {
	if i, ok := slices.BinarySearch(s.open, number); ok {
		s.open = slices.Delete(s.open, i, i+1)
	}
}

// StubID returns the ID of the sequence's stub.
func (s *Sequence) StubID() StubID { return StubID{s.local.start, s.stub} }

// Position returns the current position of the call with the given sequence number and chain.
func (s *Sequence) Position(number uint64, chain int64) Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := Position{Start: s.local.start, Stub: s.stub, Number: number, Base: number, Chain: chain}
	if len(s.open) > 0 {
		p.Base = min(p.Base, s.open[0])
	}
	return p
}
