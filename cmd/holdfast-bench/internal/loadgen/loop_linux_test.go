package loadgen

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const length = 200 * time.Millisecond

func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// runUntil repeats a phase until its result is large enough to check. A busy machine may not run the
// generator at all during one short phase.
func runUntil(t *testing.T, l Load, phase Phase, enough func(Result) bool) (total Result) {
	t.Helper()
	for range 100 {
		results, err := l.Run(t.Context(), phase)
		if err != nil {
			t.Fatal(err)
		}
		if total.add(results[0]); enough(total) {
			return total
		}
	}
	t.Fatalf("after 100 runs: %d succeeded, %d rejected, %d failed, %d unsent, %d routed",
		len(total.Latencies), total.Rejected, total.Failed, total.Unsent, total.Routed)
	return total
}

func TestCountsEveryOutcome(t *testing.T) {
	var succeeded, rejected, failed atomic.Int64
	address := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/large":
			succeeded.Add(1)
			w.Write([]byte(strings.Repeat("x", 20_000)))
		case "/close":
			succeeded.Add(1)
			w.Header().Set("Connection", "close")
		case "/reject":
			rejected.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/unknown":
			failed.Add(1)
			w.WriteHeader(http.StatusGatewayTimeout)
		default:
			failed.Add(1)
			panic(http.ErrAbortHandler)
		}
	})
	l := Load{Addresses: []string{address}, Paths: []string{"/large", "/close", "/reject", "/unknown", "/abort"}, Timeout: time.Minute}
	got := runUntil(t, l, Phase{Length: length, Clients: 3}, func(r Result) bool { return r.Sent() >= 20 })
	if len(got.Latencies) != int(succeeded.Load()) || got.Rejected != int(rejected.Load()) || got.Failed != int(failed.Load()) {
		t.Errorf("%d succeeded, %d rejected, %d failed, want %d, %d, %d",
			len(got.Latencies), got.Rejected, got.Failed, succeeded.Load(), rejected.Load(), failed.Load())
	}
}

// A server that does not respond occupies all connections. The generator reports the rest of the
// intended requests as unsent.
func TestOpenLoopReportsUnsentRequests(t *testing.T) {
	address := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	l := Load{Addresses: []string{address}, Paths: []string{"/"}, Connections: 4, Timeout: 2 * length}
	results, err := l.Run(t.Context(), Phase{Length: length, Rate: 1000})
	if err != nil {
		t.Fatal(err)
	}
	if got := results[0]; got.Failed > 4 || got.Failed+got.Unsent != 200 {
		t.Errorf("%d failed and %d unsent, want at most 4 failed, and 200 in total", got.Failed, got.Unsent)
	}
}

// Each response takes at least 10 ms, and each connection has a request due every millisecond. The
// fifth request on a connection is therefore at least 46 ms late, although the server took only 10.
func TestOpenLoopMeasuresFromDueTime(t *testing.T) {
	address := serve(t, func(http.ResponseWriter, *http.Request) { <-time.After(10 * time.Millisecond) })
	l := Load{Addresses: []string{address}, Paths: []string{"/"}, Connections: loops}
	runUntil(t, l, Phase{Length: length, Rate: loops * 1000}, func(r Result) bool {
		late := 0
		for _, latency := range r.Latencies {
			if latency >= 46*time.Millisecond {
				late++
			}
		}
		return late >= 10 && 2*late > len(r.Latencies)
	})
}

func TestDirectFollowsOwnerHeader(t *testing.T) {
	var atOwner, atOther atomic.Int64
	owner := serve(t, func(http.ResponseWriter, *http.Request) { atOwner.Add(1) })
	other := serve(t, func(w http.ResponseWriter, r *http.Request) {
		atOther.Add(1)
		if r.Header.Get(directHeader) == "1" {
			w.Header().Set(ownerHeader, "http://"+owner)
		}
	})
	l := Load{Addresses: []string{other, owner}, Paths: []string{"/"}, Direct: true, Timeout: time.Minute}
	got := runUntil(t, l, Phase{Length: length, Clients: 1}, func(r Result) bool { return r.Routed > 0 })
	if got.Routed != int(atOwner.Load()) || got.Sent()-got.Routed != int(atOther.Load()) {
		t.Errorf("%d of %d requests routed, but the owner got %d and the other server %d", got.Routed, got.Sent(), atOwner.Load(), atOther.Load())
	}
}

func TestRunStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	address := serve(t, func(http.ResponseWriter, *http.Request) { cancel() })
	_, err := Load{Addresses: []string{address}, Paths: []string{"/"}}.Run(ctx, Phase{Length: time.Hour, Clients: 1})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Run = %v, want %v", err, context.Canceled)
	}
}
