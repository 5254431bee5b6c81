package forward

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
)

type eventLog struct {
	mu    sync.Mutex
	words []string
}

func (d *eventLog) add(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.words = append(d.words, fmt.Sprintf(format, args...))
}

// want checks the events recorded since the last call.
func (d *eventLog) want(t *testing.T, what string, words ...string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.words, words) {
		t.Errorf("%s: events %q, want %q", what, d.words, words)
	}
	d.words = nil
}

func (d *eventLog) forwardEvents() MetricHooks {
	return MetricHooks{
		Forwarded:   func(end AttemptOutcome, took time.Duration) { d.add("%s %v", end, took) },
		Retried:     func() { d.add("again") },
		OwnerWaited: func(took time.Duration) { d.add("waited %v", took) },
	}
}

// Each attempt reports its own outcome.
func TestForwardEvents(t *testing.T) {
	const running = 3 * time.Second
	run := func(err error) func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
		return func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			time.Sleep(running)
			return err
		}
	}
	for name, tc := range map[string]struct {
		there func(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
		want  []string
	}{
		"responded": {run(nil), []string{"responded 3s"}},
		"failed":    {run(actor.ErrOverloaded), []string{"failed 3s"}},
		"unknown":   {run(actor.ErrOutcomeUnknown), []string{"unknown 3s"}},
		"cut": {func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			io.WriteString(w, "some")
			w.(http.Flusher).Flush() //nolint:forcetypeassert // the assertion is the test
			panic(http.ErrAbortHandler)
		}, []string{"aborted 0s"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, d := newHop(t), &eventLog{}
				h.router.Events = d.forwardEvents()
				h.there.dispatch = tc.there
				func() {
					defer func() { _ = recover() }() // as net/http does
					h.call(httptest.NewRequest("GET", "/", http.NoBody))
				}()
				d.want(t, name, tc.want...)
			})
		})
	}
}

// The reported wait excludes the time spent running the request.
func TestOwnerWaitEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, d := newHop(t), &eventLog{}
		h.router.Events = d.forwardEvents()
		h.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			time.Sleep(time.Hour)
			return nil
		}
		h.owners.set(link.ShardOwner{}, false)
		go func() {
			time.Sleep(900 * time.Millisecond)
			h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
		}()
		if _, err := h.call(httptest.NewRequest("GET", "/", http.NoBody)); err != nil {
			t.Fatal(err)
		}
		d.want(t, "no owner for a while", "waited 900ms")

		h.owners.set(link.ShardOwner{}, false)
		if _, err := h.call(httptest.NewRequest("GET", "/", http.NoBody)); !errors.Is(err, actor.ErrNotOwner) {
			t.Fatal(err)
		}
		d.want(t, "no owner at all", "waited 5s")

		h.owners.set(link.ShardOwner{Node: "b"}, true)
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
			return actor.ErrNotOwner
		}
		if _, err := h.call(httptest.NewRequest("GET", "/", http.NoBody)); err != nil {
			t.Fatal(err)
		}
		d.want(t, "another owner", "rejected 0s", "again", "waited 0s")
	})
}
