package forward

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// frozenHop returns a hop whose peer froze after serving a request.
func frozenHop(t *testing.T) *hop {
	t.Helper()
	h := newHop(t)
	h.router.useHints(h.owners)
	h.handle(func(http.ResponseWriter, *http.Request) {})
	if err := h.post(); err != nil {
		t.Fatal(err)
	}
	h.freeze()
	return h
}

func (h *hop) post() error {
	_, err := h.call(httptest.NewRequest("POST", "/", nil))
	return err
}

// Only the first requests reach a frozen owner and get an unknown outcome. Later ones wait for the
// new owner.
func TestRequestsAvoidFrozenOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := frozenHop(t)
		var ran, unknown atomic.Int64
		f.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			ran.Add(1)
			return nil
		}
		const failover, calls = time.Second, 100
		began := time.Now()
		time.AfterFunc(failover, func() { f.owners.set(link.ShardOwner{Node: "a", Local: true}, true) })
		var calling sync.WaitGroup
		for range calls {
			calling.Go(func() {
				err := f.post()
				switch {
				case errors.Is(err, actor.ErrOutcomeUnknown):
					unknown.Add(1)
				case err != nil:
					t.Errorf("call = %v, want it to run or to be unknown", err)
				}
				if took := time.Since(began); took < failover || took > failover+ownerCheckInterval {
					t.Errorf("a call ended %v after the node stopped, want %v to %v", took, failover, failover+ownerCheckInterval)
				}
			})
			time.Sleep(failover / calls)
		}
		calling.Wait()
		if most := int64(calls * probeWait / failover); unknown.Load() == 0 || unknown.Load() > most || ran.Load() != calls-unknown.Load() {
			t.Errorf("%d calls are unknown and %d ran at the new owner, want 1 to %d and the rest", unknown.Load(), ran.Load(), most)
		}
	})
}

// When the router tries the shard's replicas in turn, it sends no request to a frozen one.
func TestRetriesAvoidFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := frozenHop(t)
		f.owners.holders = []string{"b"}
		f.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
		ready := time.Now().Add(time.Second)
		f.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			if time.Now().Before(ready) {
				return actor.ErrNotOwner
			}
			return nil
		}
		err := f.post()
		if late := time.Since(ready); err != nil || late > 2*probeWait {
			t.Errorf("call = %v, %v after its owner was ready, want a response within %v", err, late, 2*probeWait)
		}
	})
}

func TestSlowNodeStillGetsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			if r.Method == http.MethodPost {
				time.Sleep(time.Minute)
			}
			return nil
		}
		var slow sync.WaitGroup
		slow.Go(func() {
			if _, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil {
				t.Errorf("slow call = %v, want a response", err)
			}
		})
		for range 10 {
			time.Sleep(10 * probeWait)
			began := time.Now()
			if _, err := h.call(httptest.NewRequest("GET", "/", nil)); err != nil || time.Since(began) > 0 {
				t.Errorf("call during a slow one = %v after %v, want a response at once", err, time.Since(began))
			}
		}
		slow.Wait()
	})
}

func TestThawedNodeGetsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := frozenHop(t)
		const frozen = 4 * time.Second
		var lost sync.WaitGroup
		lost.Go(func() {
			if err := f.post(); !errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Errorf("call to a node that is frozen = %v, want ErrOutcomeUnknown: it has not been probed yet", err)
			}
		})
		time.Sleep(2 * probeWait)
		time.AfterFunc(frozen, f.thaw)
		began := time.Now()
		err := f.post()
		if took := time.Since(began); err != nil || took < frozen || took > frozen+2*link.OwnerPause {
			t.Errorf("call = %v after %v, want a response when the node resumes, after %v", err, took, frozen)
		}
		f.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
		lost.Wait()
	})
}

// A peer whose round trip time exceeds probeWait is slow to answer every probe, but is not frozen.
func TestDistantNodeGetsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.latency.Store(int64(2 * ownerProbeWait))
		h.handle(func(http.ResponseWriter, *http.Request) {})
		for range 3 {
			if err := h.post(); err != nil {
				t.Errorf("call = %v, want a response", err)
			}
		}
	})
}
