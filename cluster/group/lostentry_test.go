package group

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
)

func TestClassify(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want error
	}{
		{raft.ErrNotLeader, ErrRefused},
		{raft.ErrLeadershipTransferInProgress, ErrRefused},
		{raft.ErrEnqueueTimeout, ErrRefused},
		{raft.ErrLeadershipLost, ErrUnknown},
		{raft.ErrRaftShutdown, ErrUnknown},
		{raft.ErrAbortedByRestore, ErrUnknown},
		{errStopped, ErrUnknown},
		{errors.New("disk on fire"), ErrUnknown},
	} {
		got := classify(tt.err)
		if !errors.Is(got, tt.want) || errors.Is(got, ErrRefused) == errors.Is(got, ErrUnknown) {
			t.Errorf("classify(%v) = %v, want only %v", tt.err, got, tt.want)
		}
		if !errors.Is(got, tt.err) {
			t.Errorf("classify(%v) = %v, which hides the cause", tt.err, got)
		}
	}
}

// lossy is a proposer that loses chosen entries, as a library does that refuses
// one proposal of a term and takes the next.
type lossy struct {
	proposer

	err error

	mu    sync.Mutex // guards the following fields
	count int
	lose  func(count int, e entry) bool
}

func (l *lossy) Apply(data []byte, timeout time.Duration) raft.ApplyFuture {
	e, err := decodeEntry(data)
	if err != nil {
		panic(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.kind == entryBatches {
		l.count++
	}
	if l.lose(l.count, e) {
		return lostFuture{l.err}
	}
	return l.proposer.Apply(data, timeout)
}

type lostFuture struct{ err error }

func (f lostFuture) Error() error  { return f.err }
func (f lostFuture) Response() any { return nil }
func (f lostFuture) Index() uint64 { return 0 }

// losing wraps a proposer so that the batches entries whose count is in
// lost get that error and are not proposed.
func losing(err error, lost ...int) func(proposer) proposer {
	return func(p proposer) proposer {
		return &lossy{proposer: p, err: err, lose: func(count int, e entry) bool {
			return e.kind == entryBatches && slices.Contains(lost, count)
		}}
	}
}

// startAlone starts a replica that forms its group alone, and proposes through wrap.
func startAlone(t *testing.T, wrap func(proposer) proposer) *quorum {
	t.Helper()
	q := prepareQuorum(t, 1, fault.Set{})
	q.wrap = wrap
	q.run(0, q.configuration(1))
	return q
}

// write proposes a batch under that ownership and waits for the answer.
func (n *quorumNode) write(ownership uint64, batch string) error {
	answer := make(chan error, 1)
	n.group.Load().Propose(ownership, []byte(batch), func(err error) { answer <- err })
	return <-answer
}

// lostRun has a client with several batches in flight propose to a replica that
// loses entries, and returns what its history says about the state.
func lostRun(t *testing.T, err error) (*batchlist.History, error) {
	t.Helper()
	q := startAlone(t, losing(err, 3, 4, 9, 15))
	defer q.close()
	n := q.nodes[0]
	h := batchlist.NewHistory(ErrRefused)
	slots := make(chan struct{}, 6)
	for i := 0; i < 100; {
		slots <- struct{}{}
		number, err := n.group.Load().Ownership()
		if err != nil {
			<-slots
			time.Sleep(time.Millisecond) // until the next ownership
			continue
		}
		batch := fmt.Sprint(i)
		note := h.Record(number, batch)
		n.group.Load().Propose(number, []byte(batch), func(err error) { note(err); <-slots })
		i++
	}
	for range cap(slots) {
		slots <- struct{}{}
	}
	state, listErr := n.state.List(0)
	if listErr != nil {
		t.Fatal(listErr)
	}
	return h, h.Check(state)
}

// TestLostProposal: after a proposal that was not applied nothing of the same
// ownership is, although the library goes on taking proposals of the same term;
// the shard gets a new owner, and every proposal has a true answer.
func TestLostProposal(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want error
	}{
		{raft.ErrLeadershipTransferInProgress, ErrRefused},
		{raft.ErrNotLeader, ErrRefused},
		{raft.ErrLeadershipLost, ErrUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, err := lostRun(t, tt.err)
			if err != nil {
				t.Error(err)
			}
			lost := 0
			for _, answer := range h.Results {
				if errors.Is(answer, tt.want) && errors.Is(answer, tt.err) {
					lost++
				}
				if answer != nil && !errors.Is(answer, ErrRefused) && !errors.Is(answer, ErrUnknown) {
					t.Errorf("answer %v is neither refused nor unknown", answer)
				}
			}
			if lost == 0 {
				t.Errorf("no answer is a %v because of %v", tt.want, tt.err)
			}
			owners := map[uint64]bool{}
			for _, p := range h.Proposed {
				owners[p.Ownership] = true
			}
			if len(owners) < 3 {
				t.Errorf("%d ownerships after several losses, want at least 3", len(owners))
			}
		})
	}
}

// TestLostAlone: a single lost proposal, with nothing after it that the fence
// could refuse, has its answer within about two watch periods.
func TestLostAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startAlone(t, losing(raft.ErrLeadershipTransferInProgress, 1))
		defer q.close()
		n := q.nodes[0]
		_, before := q.owner(-1)
		start := time.Now()
		if err := n.write(before, "lost"); !errors.Is(err, ErrRefused) {
			t.Errorf("write = %v, want ErrRefused", err)
		}
		if took := time.Since(start); took > 2*watchPeriod {
			t.Errorf("the answer took %v, want at most %v", took, 2*watchPeriod)
		}
		synctest.Wait()
		after, err := n.group.Load().Ownership()
		if err != nil || after <= before {
			t.Errorf("Ownership = %d, %v, want a later one than %d", after, err, before)
		}
		if err := n.write(before, "old"); !errors.Is(err, ErrNotOwner) {
			t.Errorf("write under the old ownership = %v, want ErrNotOwner", err)
		}
		if err := n.write(after, "new"); err != nil {
			t.Errorf("write under the new ownership = %v", err)
		}
		if got, err := n.state.List(0); err != nil || !slices.Equal(got, []string{"new"}) {
			t.Errorf("list = %q, %v, want only the new one", got, err)
		}
	})
}

// TestOpenIsTriedAgain: a leader whose Open entries are lost becomes owner in the end.
func TestOpenIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		opens := 0
		q := startAlone(t, func(p proposer) proposer {
			return &lossy{proposer: p, err: raft.ErrLeadershipTransferInProgress, lose: func(_ int, e entry) bool {
				mu.Lock()
				defer mu.Unlock()
				opens++
				return e.kind == entryOpen && opens < 20
			}}
		})
		defer q.close()
		_, number := q.owner(-1)
		if err := q.nodes[0].write(number, "x"); err != nil {
			t.Errorf("write = %v", err)
		}
	})
}

// TestUnknownEntry: a replica that meets an entry of a later version stops there.
func TestUnknownEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startAlone(t, nil)
		defer q.close()
		n := q.nodes[0]
		_, number := q.owner(-1)
		if err := n.write(number, "before"); err != nil {
			t.Fatal(err)
		}
		g := n.group.Load()
		future := g.raft.Apply([]byte{entryVersion + 1, byte(entryBatches)}, 0)
		if err := future.Error(); err != nil || future.Response() != any(outcomeStopped) {
			t.Errorf("entry of a later version: %v, %v, want outcomeStopped", future.Response(), err)
		}
		if err := n.write(number, "after"); !errors.Is(err, ErrNotOwner) && !errors.Is(err, ErrUnknown) {
			t.Errorf("write behind it = %v, want ErrNotOwner or ErrUnknown", err)
		}
		if err := g.raft.Snapshot().Error(); err == nil {
			t.Error("a stopped replica took a snapshot, behind which the log is cut")
		}

		// The entry is still there, so the replica stops again: no entry is skipped.
		q.stop(0)
		q.run(0, q.configuration(1))
		again := n.group.Load()
		<-again.handovers.ended
		if err := again.health.failed(); !errors.Is(err, codec.ErrUnknownVersion) {
			t.Errorf("the next start stopped with %v, want ErrUnknownVersion", err)
		}
	})
}
