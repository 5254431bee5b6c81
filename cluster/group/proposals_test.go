package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// fakeProposer records entries without applying them. Their futures return err.
type fakeProposer struct {
	entries []entry
	err     error
}

func (l *fakeProposer) Wait(future raft.Future) error { return future.Error() }

func (l *fakeProposer) Apply(data []byte, _ time.Duration) raft.ApplyFuture {
	e, err := decodeEntry(data)
	if err != nil {
		panic(err)
	}
	l.entries = append(l.entries, e)
	return fakeFuture{err: l.err, index: uint64(len(l.entries))}
}

type fakeFuture struct {
	err   error
	index uint64
}

func (f fakeFuture) Error() error  { return f.err }
func (f fakeFuture) Response() any { return resultApplied }
func (f fakeFuture) Index() uint64 { return f.index }

// newTestPipeline returns a pipeline with an open epoch, and its fakeProposer.
func newTestPipeline(rounds *RoundScheduler, alone bool) (*proposalPipeline, *fakeProposer) {
	p := newProposalPipeline(NewInflightBudget(1<<30), unlimitedSpace{}, rounds, func() bool { return alone },
		func(int, int, time.Duration, error) {})
	log := &fakeProposer{}
	p.raft = log
	p.open(3)
	return p, log
}

func noFailure() error { return nil }

// Entries carry the epoch and are numbered from 1. A sole voter accumulates batches while an entry
// is in flight. Each batch is resolved once.
func TestProposalsInOrder(t *testing.T) {
	p, log := newTestPipeline(newTestRounds(t), true)
	epoch, err := p.ownership()
	if err != nil || epoch != 1 {
		t.Fatalf("ownership = %d, %v, want that of the Open entry", epoch, err)
	}
	var results []string
	for i := range 4 {
		done := func(err error) { results = append(results, fmt.Sprintf("%d %v", i, err)) }
		if err := p.enqueue(epoch, proposal{batch: []byte{byte(i)}, done: done}); err != nil {
			t.Fatal(err)
		}
	}
	if len(log.entries) != 2 || len(log.entries[1].batches) != 1 {
		t.Fatalf("entries before a result = %+v, want Open and one batch", log.entries)
	}
	p.applied(log.entries[1], resultApplied)
	if len(log.entries) != 3 || len(log.entries[2].batches) != 3 || log.entries[2].seq != 2 || log.entries[2].epoch != epoch {
		t.Fatalf("entries after a result = %+v, want all that waited in the second one", log.entries)
	}
	p.applied(log.entries[2], resultApplied)
	p.applied(log.entries[2], resultApplied) // a duplicate must be ignored
	if want := []string{"0 <nil>", "1 <nil>", "2 <nil>", "3 <nil>"}; !slices.Equal(results, want) {
		t.Errorf("results = %v, want %v", results, want)
	}
	if p.bytes() != 0 || p.budget.Used() != 0 {
		t.Errorf("%d bytes are held, %d of the node's, want none", p.bytes(), p.budget.Used())
	}
}

// After an entry is rejected, the pipeline accepts no more proposals in that epoch and wakes the
// leader loop.
func TestProposalsAfterALoss(t *testing.T) {
	p, log := newTestPipeline(newTestRounds(t), true)
	results := make(chan error, 2)
	done := func(err error) { results <- err }
	for range 2 {
		if err := p.enqueue(1, proposal{batch: []byte("x"), done: done}); err != nil {
			t.Fatal(err)
		}
	}
	p.applied(log.entries[1], resultRejected)
	if err := <-results; !errors.Is(err, ErrRejected) {
		t.Errorf("result of an entry that the fence rejected = %v, want ErrRejected", err)
	}
	select {
	case <-p.broken:
	default:
		t.Error("the leader loop was not signaled")
	}
	if err := p.enqueue(1, proposal{batch: []byte("y"), done: done}); !errors.Is(err, ErrNotOwner) || !p.isLost() {
		t.Errorf("take after a loss = %v, lost %v, want ErrNotOwner", err, p.isLost())
	}
	if epoch := p.end(false, noFailure); epoch != 1 {
		t.Errorf("end = %d, want 1", epoch)
	}
	if err := <-results; !errors.Is(err, ErrNotOwner) {
		t.Errorf("result of a queued proposal = %v, want ErrNotOwner", err)
	}
	if len(log.entries) != 2 || p.budget.Used() != 0 {
		t.Errorf("%d entries, %d bytes are held, want 2 and none", len(log.entries), p.budget.Used())
	}
}

// When an epoch ends, entries in flight fail with the error from Raft, or with the error that
// stopped the replica.
func TestProposalsResolvedAtEpochEnd(t *testing.T) {
	broken := errors.New("state is broken")
	for _, tt := range []struct {
		future, failure, want error
	}{
		{raft.ErrNotLeader, nil, ErrRejected},
		{raft.ErrLeadershipLost, nil, ErrUnknown},
		{nil, nil, errStopped},
		{nil, broken, broken},
	} {
		p, log := newTestPipeline(newTestRounds(t), false)
		log.err = tt.future
		results := make(chan error, 1)
		if err := p.enqueue(1, proposal{batch: []byte("x"), done: func(err error) { results <- err }}); err != nil {
			t.Fatal(err)
		}
		p.end(true, func() error { return tt.failure })
		if err := <-results; !errors.Is(err, tt.want) {
			t.Errorf("with future %v and failure %v the result = %v, want %v", tt.future, tt.failure, err, tt.want)
		}
		if epoch := p.end(true, noFailure); epoch != 0 {
			t.Errorf("end without an ownership = %d, want 0", epoch)
		}
	}
}

// Proposals are accepted only for the current epoch, and only until it fails or closes.
func TestOwnershipAccepts(t *testing.T) {
	for _, tt := range []struct {
		name   string
		own    ownershipState
		number uint64
		ok     bool
	}{
		{"the present one", ownershipState{epoch: 7}, 7, true},
		{"an earlier one", ownershipState{epoch: 7}, 6, false},
		{"none", ownershipState{}, 0, false},
		{"lost", ownershipState{epoch: 7, lost: true}, 7, false},
		{"closing", ownershipState{epoch: 7, closing: true}, 7, false},
	} {
		if err := tt.own.accept(tt.number); (err == nil) != tt.ok || err != nil && !errors.Is(err, ErrNotOwner) {
			t.Errorf("%s: accept(%d) = %v, want ok %v", tt.name, tt.number, err, tt.ok)
		}
	}
	own := ownershipState{epoch: 7, term: 3}
	if !own.proposed(entry{epoch: 7, term: 3}) || own.proposed(entry{epoch: 7, term: 2}) ||
		own.proposed(entry{epoch: 5, term: 3}) {
		t.Error("an entry must match both the epoch and the term")
	}
}
