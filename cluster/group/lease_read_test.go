package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
)

var errStaleRead = errors.New("stale read")

// staleReadChecker writes batches sequentially and reads from every replica that confirms
// ownership.
type staleReadChecker struct {
	q *testShard
	h *batchlist.ProposalHistory

	mu    sync.Mutex // guards the following fields
	acked string     // the newest acknowledged batch
	reads int
	errs  []error
}

// write runs until stop is closed.
func (r *staleReadChecker) write(stop <-chan struct{}) {
	ticker := time.NewTicker(15 * time.Millisecond)
	defer ticker.Stop()
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		batch := fmt.Sprint("batch ", i)
		for at, n := range r.q.nodes {
			epoch, err := n.group.Load().Ownership()
			if err != nil {
				continue
			}
			name := fmt.Sprint(batch, " at ", at)
			result := make(chan error, 1)
			note := r.h.Record(epoch, name)
			n.group.Load().Propose(epoch, []byte(name), func(err error) { note(err); result <- err })
			// Wait in the background, because a partitioned former owner takes long to respond.
			go func() {
				if <-result == nil {
					r.mu.Lock()
					defer r.mu.Unlock()
					r.acked = name
				}
			}()
		}
	}
}

// read checks on all nodes that previously acknowledged writes are visible.
func (r *staleReadChecker) read() {
	for at, n := range r.q.nodes {
		r.mu.Lock()
		acked := r.acked
		r.mu.Unlock()
		epoch, err := n.group.Load().Ownership()
		if err != nil || acked == "" {
			continue
		}
		list, err := n.state.List(0)
		proof := n.group.Load().Confirm(epoch)
		r.mu.Lock()
		if proof == nil {
			r.reads++
			if err == nil && !slices.Contains(list, acked) {
				err = errStaleRead
			}
			if err != nil {
				r.errs = append(r.errs, fmt.Errorf("read at node %d has %d batches without %q: %w", at, len(list), acked, err))
			}
		}
		r.mu.Unlock()
	}
}

// watch checks for stale reads every few milliseconds for the duration d.
func (r *staleReadChecker) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(11 * time.Millisecond) {
		r.read()
	}
}

// readsUnderFaults looks for stale reads under partitions, delayed responses and slow state
// machines.
func readsUnderFaults(t *testing.T, f fault.Set) error {
	t.Helper()
	q := startShard(t, 3, 3, f)
	defer q.close()
	r := &staleReadChecker{q: q, h: batchlist.NewHistory(ErrRejected)}
	q.owner(-1)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() { defer close(stopped); r.write(stop) }()
	random := rand.New(rand.NewPCG(7, 7))
	for round := range 6 {
		at, _ := q.owner(-1)
		victim := q.nodes[at].id.Node
		q.net.SetDelay(func(_, to string) time.Duration {
			if to == victim {
				return 440 * time.Millisecond
			}
			return time.Millisecond
		})
		r.watch(1500 * time.Millisecond)
		for _, n := range q.nodes {
			if round%2 == 1 {
				n.state.SlowDown(100 * time.Millisecond)
			}
			q.net.Cut(victim, n.id.Node, true)
		}
		r.watch(1200*time.Millisecond + time.Duration(random.IntN(500))*time.Millisecond)
		for _, n := range q.nodes {
			n.state.SlowDown(0)
			q.net.Cut(victim, n.id.Node, false)
		}
		q.net.SetDelay(func(string, string) time.Duration { return time.Millisecond })
		r.watch(2 * time.Second)
	}
	close(stop)
	<-stopped
	time.Sleep(3 * time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reads < 500 {
		t.Errorf("%d reads were proven, so little was tested", r.reads)
	}
	list := q.settled()
	return errors.Join(append(r.errs, checkUnordered(r.h, list))...)
}

// checkUnordered checks a history but ignores proposal order, which is undefined across nodes.
func checkUnordered(h *batchlist.ProposalHistory, list []string) error {
	var errs []error
	for batch, result := range h.Copy().Results {
		has := slices.Contains(list, batch)
		if result == nil && !has {
			errs = append(errs, fmt.Errorf("%q was acknowledged and is missing", batch))
		}
		if errors.Is(result, ErrRejected) && has {
			errs = append(errs, fmt.Errorf("%q was rejected but applied", batch))
		}
	}
	return errors.Join(errs...)
}

func TestLeaseReadsAreNeverStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := readsUnderFaults(t, fault.Set{}); err != nil {
			t.Error(err)
		}
	})
}

func TestLeaseReadsDetectInjectedBugs(t *testing.T) {
	needsFaults(t)
	if testing.Short() {
		t.Skip("takes long")
	}
	for name, f := range map[string]fault.Set{
		"a lease from the receipt of the result":   fault.Of(fault.LeaseFromResponse),
		"an ownership before its entry is applied": fault.Of(fault.OwnBeforeOpen),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if err := readsUnderFaults(t, f); err == nil {
					t.Error("no read was stale")
				}
			})
		})
	}
}
