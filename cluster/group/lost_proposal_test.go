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
		{raft.ErrNotLeader, ErrRejected},
		{raft.ErrLeadershipTransferInProgress, ErrRejected},
		{raft.ErrEnqueueTimeout, ErrRejected},
		{raft.ErrLeadershipLost, ErrUnknown},
		{raft.ErrRaftShutdown, ErrUnknown},
		{raft.ErrAbortedByRestore, ErrUnknown},
		{errStopped, ErrUnknown},
		{errors.New("disk on fire"), ErrUnknown},
	} {
		got := classify(tt.err)
		if !errors.Is(got, tt.want) || errors.Is(got, ErrRejected) == errors.Is(got, ErrUnknown) {
			t.Errorf("classify(%v) = %v, want only %v", tt.err, got, tt.want)
		}
		if !errors.Is(got, tt.err) {
			t.Errorf("classify(%v) = %v, which hides the cause", tt.err, got)
		}
	}
}

// lossyProposer drops selected entries and accepts later ones in the same term.
type lossyProposer struct {
	proposer

	err error

	mu    sync.Mutex // guards the following fields
	count int
	lose  func(count int, e entry) bool
}

func (l *lossyProposer) Apply(data []byte, timeout time.Duration) raft.ApplyFuture {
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

// dropEntries makes the listed batch entries fail with err. Entries are numbered from 1 in the
// order in which they are proposed.
func dropEntries(err error, lost ...int) func(proposer) proposer {
	return func(p proposer) proposer {
		return &lossyProposer{proposer: p, err: err, lose: func(count int, e entry) bool {
			return e.kind == entryBatches && slices.Contains(lost, count)
		}}
	}
}

// startAlone starts a single-voter shard and applies wrap to its proposer.
func startAlone(t *testing.T, wrap func(proposer) proposer) *testShard {
	t.Helper()
	q := newTestShard(t, 1, fault.Set{})
	q.wrap = wrap
	q.run(0, q.configuration(1))
	return q
}

// write proposes a batch in the given epoch and waits for the outcome.
func (n *testNode) write(epoch uint64, batch string) error {
	result := make(chan error, 1)
	n.group.Load().Propose(epoch, []byte(batch), func(err error) { result <- err })
	return <-result
}

// lostRun pipelines batches through a lossyProposer and checks the history against the state.
func lostRun(t *testing.T, err error) (*batchlist.ProposalHistory, error) {
	t.Helper()
	q := startAlone(t, dropEntries(err, 3, 4, 9, 15))
	defer q.close()
	n := q.nodes[0]
	h := batchlist.NewHistory(ErrRejected)
	slots := make(chan struct{}, 6)
	for i := 0; i < 100; {
		slots <- struct{}{}
		epoch, err := n.group.Load().Ownership()
		if err != nil {
			<-slots
			time.Sleep(time.Millisecond) // wait for the next epoch
			continue
		}
		batch := fmt.Sprint(i)
		note := h.Record(epoch, batch)
		n.group.Load().Propose(epoch, []byte(batch), func(err error) { note(err); <-slots })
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

// After a lost proposal, no later one of the same epoch is applied. A new epoch starts, and every
// reported outcome is correct.
func TestLostProposal(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want error
	}{
		{raft.ErrLeadershipTransferInProgress, ErrRejected},
		{raft.ErrNotLeader, ErrRejected},
		{raft.ErrLeadershipLost, ErrUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, err := lostRun(t, tt.err)
			if err != nil {
				t.Error(err)
			}
			lost := 0
			for _, result := range h.Results {
				if errors.Is(result, tt.want) && errors.Is(result, tt.err) {
					lost++
				}
				if result != nil && !errors.Is(result, ErrRejected) && !errors.Is(result, ErrUnknown) {
					t.Errorf("result %v is neither rejected nor unknown", result)
				}
			}
			if lost == 0 {
				t.Errorf("no result is a %v because of %v", tt.want, tt.err)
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

// A lost proposal is resolved within twice watchPeriod, even if no later entry reveals the gap.
func TestLastProposalLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startAlone(t, dropEntries(raft.ErrLeadershipTransferInProgress, 1))
		defer q.close()
		n := q.nodes[0]
		_, before := q.owner(-1)
		start := time.Now()
		if err := n.write(before, "lost"); !errors.Is(err, ErrRejected) {
			t.Errorf("write = %v, want ErrRejected", err)
		}
		if took := time.Since(start); took > 2*watchPeriod {
			t.Errorf("the result took %v, want at most %v", took, 2*watchPeriod)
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

func TestOpenEntryIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		opens := 0
		q := startAlone(t, func(p proposer) proposer {
			return &lossyProposer{proposer: p, err: raft.ErrLeadershipTransferInProgress, lose: func(_ int, e entry) bool {
				mu.Lock()
				defer mu.Unlock()
				opens++
				return e.kind == entryOpen && opens < 20
			}}
		})
		defer q.close()
		_, epoch := q.owner(-1)
		if err := q.nodes[0].write(epoch, "x"); err != nil {
			t.Errorf("write = %v", err)
		}
	})
}

// A replica stops at an entry with a newer format version.
func TestUnknownEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startAlone(t, nil)
		defer q.close()
		n := q.nodes[0]
		_, epoch := q.owner(-1)
		if err := n.write(epoch, "before"); err != nil {
			t.Fatal(err)
		}
		g := n.group.Load()
		future := g.raft.Apply([]byte{entryVersion + 1, byte(entryBatches)}, 0)
		if err := future.Error(); err != nil || future.Response() != any(resultStopped) {
			t.Errorf("entry of a later version: %v, %v, want resultStopped", future.Response(), err)
		}
		if err := n.write(epoch, "after"); !errors.Is(err, ErrNotOwner) && !errors.Is(err, ErrUnknown) {
			t.Errorf("write behind it = %v, want ErrNotOwner or ErrUnknown", err)
		}
		if err := g.raft.Snapshot().Error(); err == nil {
			t.Error("a stopped replica took a snapshot, which would truncate its log")
		}

		// After a restart the entry is still in the log. The replica must stop again rather than
		// skip it.
		q.stop(0)
		q.run(0, q.configuration(1))
		again := n.group.Load()
		<-again.handovers.ended
		if err := again.health.failed(); !errors.Is(err, codec.ErrUnknownVersion) {
			t.Errorf("the next start stopped with %v, want ErrUnknownVersion", err)
		}
	})
}
