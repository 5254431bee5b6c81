package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// paperLog is a library that takes entries and does nothing with them. Their futures end
// with err.
type paperLog struct {
	entries []entry
	err     error
}

func (l *paperLog) Wait(future raft.Future) error { return future.Error() }

func (l *paperLog) Apply(data []byte, _ time.Duration) raft.ApplyFuture {
	e, err := decodeEntry(data)
	if err != nil {
		panic(err)
	}
	l.entries = append(l.entries, e)
	return paperFuture{err: l.err, index: uint64(len(l.entries))}
}

type paperFuture struct {
	err   error
	index uint64
}

func (f paperFuture) Error() error  { return f.err }
func (f paperFuture) Response() any { return outcomeApplied }
func (f paperFuture) Index() uint64 { return f.index }

// newPaperProposals returns proposals of an ownership, and what was proposed.
func newPaperProposals(alone bool) (*proposals, *paperLog) {
	p := newProposals(NewBudget(1<<30), roomy{}, func() bool { return alone }, func(int, int, time.Duration, error) {})
	log := &paperLog{}
	p.raft = log
	p.open(3)
	return p, log
}

func whole() error { return nil }

// TestProposalsInOrder: entries carry the ownership and count from 1, a replica that is
// alone gathers while one is in flight, and each batch is answered once.
func TestProposalsInOrder(t *testing.T) {
	p, log := newPaperProposals(true)
	number, err := p.ownership()
	if err != nil || number != 1 {
		t.Fatalf("ownership = %d, %v, want that of the Open entry", number, err)
	}
	var answers []string
	for i := range 4 {
		done := func(err error) { answers = append(answers, fmt.Sprintf("%d %v", i, err)) }
		if err := p.take(number, proposal{batch: []byte{byte(i)}, done: done}); err != nil {
			t.Fatal(err)
		}
	}
	if len(log.entries) != 2 || len(log.entries[1].batches) != 1 {
		t.Fatalf("entries before an answer = %+v, want Open and one batch", log.entries)
	}
	p.applied(log.entries[1], outcomeApplied)
	if len(log.entries) != 3 || len(log.entries[2].batches) != 3 || log.entries[2].n != 2 || log.entries[2].ownership != number {
		t.Fatalf("entries after an answer = %+v, want all that waited in the second one", log.entries)
	}
	p.applied(log.entries[2], outcomeApplied)
	p.applied(log.entries[2], outcomeApplied) // as nobody does
	if want := []string{"0 <nil>", "1 <nil>", "2 <nil>", "3 <nil>"}; !slices.Equal(answers, want) {
		t.Errorf("answers = %v, want %v", answers, want)
	}
	if p.bytes() != 0 || p.budget.Used() != 0 {
		t.Errorf("%d bytes are held, %d of the node's, want none", p.bytes(), p.budget.Used())
	}
}

// TestProposalsAfterALoss: behind an entry that was refused nothing is taken under the same
// ownership, and whoever serves it is told.
func TestProposalsAfterALoss(t *testing.T) {
	p, log := newPaperProposals(true)
	answers := make(chan error, 2)
	done := func(err error) { answers <- err }
	for range 2 {
		if err := p.take(1, proposal{batch: []byte("x"), done: done}); err != nil {
			t.Fatal(err)
		}
	}
	p.applied(log.entries[1], outcomeRefused)
	if err := <-answers; !errors.Is(err, ErrRefused) {
		t.Errorf("answer to an entry that the fence refused = %v, want ErrRefused", err)
	}
	select {
	case <-p.broken:
	default:
		t.Error("nobody is told that the ownership is lost")
	}
	if err := p.take(1, proposal{batch: []byte("y"), done: done}); !errors.Is(err, ErrNotOwner) || !p.isLost() {
		t.Errorf("take after a loss = %v, lost %v, want ErrNotOwner", err, p.isLost())
	}
	if ownership := p.end(false, whole); ownership != 1 {
		t.Errorf("end = %d, want 1", ownership)
	}
	if err := <-answers; !errors.Is(err, ErrNotOwner) {
		t.Errorf("answer to what waited = %v, want ErrNotOwner", err)
	}
	if len(log.entries) != 2 || p.budget.Used() != 0 {
		t.Errorf("%d entries, %d bytes are held, want 2 and none", len(log.entries), p.budget.Used())
	}
}

// TestProposalsAtTheEnd: what is in flight gets the outcome that the library's future has,
// and a replica that stopped says why.
func TestProposalsAtTheEnd(t *testing.T) {
	broken := errors.New("state is broken")
	for _, tt := range []struct {
		future, failure, want error
	}{
		{raft.ErrNotLeader, nil, ErrRefused},
		{raft.ErrLeadershipLost, nil, ErrUnknown},
		{nil, nil, errStopped},
		{nil, broken, broken},
	} {
		p, log := newPaperProposals(false)
		log.err = tt.future
		answers := make(chan error, 1)
		if err := p.take(1, proposal{batch: []byte("x"), done: func(err error) { answers <- err }}); err != nil {
			t.Fatal(err)
		}
		p.end(true, func() error { return tt.failure })
		if err := <-answers; !errors.Is(err, tt.want) {
			t.Errorf("with future %v and failure %v the answer = %v, want %v", tt.future, tt.failure, err, tt.want)
		}
		if ownership := p.end(true, whole); ownership != 0 {
			t.Errorf("end without an ownership = %d, want 0", ownership)
		}
	}
}
