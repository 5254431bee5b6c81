package forward

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// A request to a hung owner fails with an unknown outcome once another node takes over.
func TestFailoverCancelsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(h.owners)
		var runs atomic.Int64
		awake := make(chan struct{})
		defer close(awake)
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			runs.Add(1)
			<-awake
			return actor.ErrCallerLeft
		}
		frozen := 10 * time.Second
		// The request is not canceled until there is a new owner.
		time.AfterFunc(frozen-5*time.Second, func() { h.owners.set(link.ShardOwner{}, false) })
		time.AfterFunc(frozen, func() { h.owners.set(link.ShardOwner{Node: "c"}, true) })
		began := time.Now()
		_, err := h.call(httptest.NewRequest("POST", "/", nil))
		took := time.Since(began)
		synctest.Wait()
		if !errors.Is(err, actor.ErrOutcomeUnknown) || runs.Load() != 1 || took < frozen+ownerCheckInterval ||
			took > frozen+2*ownerCheckInterval {
			t.Errorf("call = %v after %v and %d runs, want ErrOutcomeUnknown %v to %v after the new owner, at %v, and 1 run",
				err, took, runs.Load(), ownerCheckInterval, 2*ownerCheckInterval, frozen)
		}
	})
}

// A request survives a brief change of the resolved owner.
func TestRequestSurvivesFlappingResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(h.owners)
		h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			time.Sleep(ownerCheckInterval / 2)
			for range 4 { // the owner alternates between checks
				h.owners.set(link.ShardOwner{Node: "c"}, true)
				time.Sleep(ownerCheckInterval)
				h.owners.set(link.ShardOwner{Node: "b"}, true)
				time.Sleep(ownerCheckInterval)
			}
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
		if resp, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil || resp.StatusCode != http.StatusNoContent {
			t.Errorf("call = %v, %v, want 204", resp.StatusCode, err)
		}
	})
}

// Older ownership information must not cancel a request that has found a newer owner.
func TestRequestSurvivesStaleResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(h.owners)
		h.owners.holders = []string{"b"}
		h.owners.set(link.ShardOwner{Node: "c"}, true)
		h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			time.Sleep(time.Minute)
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
		if resp, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil || resp.StatusCode != http.StatusNoContent {
			t.Errorf("call = %v, %v, want 204", resp.StatusCode, err)
		}
	})
}

// A response that has begun is completed even if the ownership ends.
func TestResponseSurvivesHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(h.owners)
		const pieces = 10
		h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			for range pieces {
				io.WriteString(w, "piece")
				http.NewResponseController(w).Flush()
				h.owners.set(link.ShardOwner{Node: "c"}, true)
				time.Sleep(ownerCheckInterval)
			}
			return nil
		}
		resp, err := h.call(httptest.NewRequest("GET", "/", nil))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(resp.Body); err != nil || len(got) != pieces*len("piece") {
			t.Errorf("the response has %d bytes, %v, want %d", len(got), err, pieces*len("piece"))
		}
	})
}

func TestFrozenOwnerAbortsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.handle(func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "half")
			w.(http.Flusher).Flush()
			time.Sleep(time.Millisecond)
			h.freeze()
			<-r.Context().Done()
		})
		h.router.useHints(h.owners)
		replaced := time.Second
		time.AfterFunc(replaced, func() { h.owners.set(link.ShardOwner{Node: "c"}, true) })
		began := time.Now()
		_, err := h.call(httptest.NewRequest("GET", "/", nil))
		if took := time.Since(began); !errors.Is(err, http.ErrAbortHandler) || took < replaced || took > replaced+2*ownerCheckInterval {
			t.Errorf("the response ended after %v with %v, want it cut off at most %v after %v", took, err, 2*ownerCheckInterval, replaced)
		}
	})
}

// A request whose owner is deposed while its small body arrives was not sent, so it is retried.
func TestFailoverWhileBodyArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(h.owners)
		h.handle(func(http.ResponseWriter, *http.Request) { t.Error("the former owner got the request") })
		h.here.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			_, err := io.Copy(w, r.Body)
			return err
		}
		body, feed := io.Pipe()
		time.AfterFunc(time.Second, func() { h.owners.set(link.ShardOwner{Node: "a", Local: true}, true) })
		time.AfterFunc(2*time.Second, func() { io.WriteString(feed, "body"); feed.Close() })
		r := httptest.NewRequest("POST", "/", body)
		r.ContentLength = 4
		resp, err := h.call(r)
		if got, _ := io.ReadAll(resp.Body); err != nil || string(got) != "body" {
			t.Errorf("call = %q, %v, want the body back", got, err)
		}
	})
}
