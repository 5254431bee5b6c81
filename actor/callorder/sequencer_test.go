package callorder

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

func position(number, base uint64) Position {
	return Position{Start: 1, Stub: 1, Number: number, Base: base}
}

func mustAcquire(t *testing.T, sequencer *Sequencer, p Position, ownership uint64) *Permit {
	t.Helper()
	tn, err := sequencer.Acquire(t.Context(), p, ownership)
	if err != nil {
		t.Fatalf("Acquire(%+v) = %v", p, err)
	}
	return tn
}

func TestCallsAreAdmittedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sequencer := New(1)
		var got []uint64
		done := make(chan struct{})
		go func() {
			mustAcquire(t, sequencer, position(6, 5), 1).Release(true)
			got = append(got, 6)
			close(done)
		}()
		synctest.Wait()
		five := mustAcquire(t, sequencer, position(5, 5), 1) // Base 5 means that calls 1 to 4 are not expected
		synctest.Wait()
		got = append(got, 5)
		five.Release(true)
		<-done
		if len(got) != 2 || got[0] != 5 {
			t.Errorf("admitted %v, want 5 before 6", got)
		}
		if _, err := sequencer.Acquire(t.Context(), position(5, 5), 1); !errors.Is(err, errOvertaken) {
			t.Errorf("Acquire(5) after 6 = %v, want %v", err, errOvertaken)
		}
	})
}

func TestMissingPredecessorTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sequencer := New(1)
		began := time.Now()
		if _, err := sequencer.Acquire(t.Context(), position(2, 1), 1); !errors.Is(err, actor.ErrNotOwner) || time.Since(began) != orderTimeout {
			t.Errorf("Acquire(2) without 1 = %v after %v, want ErrNotOwner after %v", err, time.Since(began), orderTimeout)
		}
		mustAcquire(t, sequencer, position(2, 2), 1).Release(true) // the caller abandoned call 1
		if _, err := sequencer.Acquire(t.Context(), position(1, 1), 1); !errors.Is(err, actor.ErrRejected) {
			t.Errorf("Acquire(1) after 2 = %v, want ErrRejected", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := sequencer.Acquire(ctx, position(4, 3), 1); !errors.Is(err, actor.ErrCallerLeft) {
			t.Errorf("Acquire of a caller that left = %v, want ErrCallerLeft", err)
		}
	})
}

// A call must not overtake the permit holder, even if its Base is higher.
func TestPermitIsExclusive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sequencer := New(1)
		slow := mustAcquire(t, sequencer, position(1, 1), 1)
		if _, err := sequencer.Acquire(t.Context(), position(2, 2), 1); !errors.Is(err, errOrderTimeout) {
			t.Errorf("Acquire(2) while 1 is being admitted = %v, want %v", err, errOrderTimeout)
		}
		slow.Release(true)
		mustAcquire(t, sequencer, position(2, 2), 1).Release(true)
	})
}

func TestNewEpochResetsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sequencer := New(1)
		old := mustAcquire(t, sequencer, position(1, 1), 3)
		old.Release(false) // rejected, and will be retried
		mustAcquire(t, sequencer, position(1, 1), 3).Release(true)
		mustAcquire(t, sequencer, position(2, 1), 3)
		if _, err := sequencer.Acquire(t.Context(), position(2, 1), 4); !errors.Is(err, errOrderTimeout) {
			t.Errorf("Acquire(2) in a new epoch = %v, want %v because 1 may be retried", err, errOrderTimeout)
		}
		fresh := mustAcquire(t, sequencer, position(1, 1), 4)
		if _, err := sequencer.Acquire(t.Context(), position(3, 1), 3); !errors.Is(err, actor.ErrNotOwner) {
			t.Errorf("Acquire in an old epoch = %v, want ErrNotOwner", err)
		}
		old.Release(true) // no effect in an old epoch
		if _, err := sequencer.Acquire(t.Context(), position(2, 1), 4); !errors.Is(err, errOrderTimeout) {
			t.Errorf("Acquire(2) while 1 is being admitted = %v, want %v", err, errOrderTimeout)
		}
		fresh.Release(true)
		mustAcquire(t, sequencer, position(2, 1), 4).Release(true)
	})
}

func TestStubLimit(t *testing.T) {
	sequencer := New(1)
	for stub := range uint64(maxStubs + 10) {
		mustAcquire(t, sequencer, Position{Start: 1, Stub: stub, Number: 1, Base: 1}, 1).Release(true)
	}
	used := 0
	for stub := sequencer.lru.after; stub != &sequencer.lru; stub = stub.after {
		used++
	}
	if n := len(sequencer.byStub); n != maxStubs || used != n {
		t.Errorf("%d stubs in the map and %d in the LRU list, want %d", n, used, maxStubs)
	}
	// An evicted stub restarts from its Base.
	mustAcquire(t, sequencer, Position{Start: 1, Stub: 0, Number: 2, Base: 2}, 1).Release(true)
}

func TestAnsweredStubIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sequencer := New(1)
		open := func(s *Sequence) Position {
			number, _, err := s.Next(0)
			if err != nil {
				t.Fatal(err)
			}
			return s.Position(number, 0)
		}
		single := sequencer.NewExternalSequence()
		mustAcquire(t, sequencer, open(single), 1).Release(true)
		if single.Answered(1); len(sequencer.byStub) != 0 {
			t.Errorf("%d stubs are tracked after the only call was answered, want 0", len(sequencer.byStub))
		}
		mustAcquire(t, sequencer, open(single), 1).Release(true)

		// The second call's Base is 1, so it would time out if the stub were forgotten.
		pipelined := sequencer.NewExternalSequence()
		first, second := open(pipelined), open(pipelined)
		mustAcquire(t, sequencer, first, 1).Release(true)
		pipelined.Answered(first.Number)
		mustAcquire(t, sequencer, second, 1).Release(true)
	})
}
