package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// handler makes a class out of a function.
func handler(serve func(state actor.State, w http.ResponseWriter, r *http.Request)) actor.Class {
	return actor.Class{New: func(_ context.Context, state actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(state, w, r) }), nil
	}}
}

func fail(w http.ResponseWriter, err error) {
	http.Error(w, err.Error(), http.StatusInternalServerError)
}

// count is a handler that increments a stored counter.
func count(state actor.State, w http.ResponseWriter, r *http.Request) {
	n, _, err := actor.Get[int](r.Context(), state.Storage(), "n")
	if err != nil {
		fail(w, err)
		return
	}
	if r.URL.Path == "/increment" {
		n++
		if err := actor.Put(r.Context(), state.Storage(), "n", n); err != nil {
			fail(w, err)
			return
		}
	}
	fmt.Fprint(w, n)
}

func counter(tb testing.TB) (*hosttest.Node, record.Target) {
	tb.Helper()
	node := hosttest.New(tb, host.Config{Classes: map[string]actor.Class{"Counter": handler(count)}})
	return node, node.Target("Counter", "a")
}

// A handler can read a value and then write it without taking a lock.
func TestParallelIncrementsGiveEachNumberOnce(t *testing.T) {
	node, a := counter(t)
	const calls = 100
	var mu sync.Mutex
	got := make(map[int]int)
	var wg sync.WaitGroup
	for range calls {
		wg.Go(func() {
			n, err := strconv.Atoi(node.MustCall(a, "POST", "/increment", ""))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				t.Error(err)
			}
			got[n]++
		})
	}
	wg.Wait()
	for n := 1; n <= calls; n++ {
		if got[n] != 1 {
			t.Errorf("number %d was given %d times, want once", n, got[n])
		}
	}
	node.Restart()
	if n := node.MustCall(a, "GET", "/", ""); n != "100" {
		t.Errorf("after a restart the counter is %s, want 100", n)
	}
}

func TestRejectedBatchHasNoEffect(t *testing.T) {
	node, a := counter(t)
	node.MustCall(a, "POST", "/increment", "")
	for outcome, want := range map[hosttest.CommitOutcome]error{
		hosttest.Reject:         actor.ErrRejected,
		hosttest.UnknownDropped: actor.ErrOutcomeUnknown,
	} {
		node.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return outcome })
		if _, err := node.Call(a, "POST", "/increment", ""); !errors.Is(err, want) {
			t.Errorf("Call with outcome %d = %v, want %v", outcome, err, want)
		}
		node.Committer.SetOutcome(nil)
		node.Committer.NextOwnership()
		if n := node.MustCall(a, "GET", "/", ""); n != "1" {
			t.Errorf("after outcome %d the counter is %s, want 1", outcome, n)
		}
	}
}
