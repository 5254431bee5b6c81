package transport

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Excess requests are rejected immediately, and all admitted requests complete.
func TestFloodOfRequests(t *testing.T) {
	const limit, flood = 8, 200
	var inFlight, most, ran atomic.Int32
	release := make(chan struct{})
	x := newTestServer(t, &fakeDispatcher{call: func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		ran.Add(1)
		select {
		case <-release:
		case <-r.Context().Done():
			return actor.ErrCallerLeft
		}
		_, err := io.WriteString(w, "done")
		return err
	}}, loopback, ServerConfig{Requests: limit}, gateway.Config{}, MetricHooks{
		Requests: func(change int) {
			n := inFlight.Add(int32(change))
			for m := most.Load(); n > m && !most.CompareAndSwap(m, n); m = most.Load() {
			}
		},
	})
	var rejected sync.WaitGroup
	rejected.Add(flood - limit)
	var clients sync.WaitGroup
	var responded atomic.Int32
	for range flood {
		clients.Go(func() {
			resp, err := x.client.Get("http://node/objects/ChatRoom/x")
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			switch {
			case err != nil:
				t.Error(err)
			case resp.StatusCode == http.StatusOK && string(body) == "done":
				responded.Add(1)
			case resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get("Retry-After") != "" &&
				strings.Contains(string(body), "overloaded"):
				rejected.Done()
			default:
				t.Errorf("response = %d %v %q, want 200 or 503 with Retry-After", resp.StatusCode, resp.Header, body)
			}
		})
	}
	rejected.Wait() // before any admitted request has finished
	if n := ran.Load(); n != limit {
		t.Errorf("%d requests run, want %d", n, limit)
	}
	close(release)
	clients.Wait()
	if a, m, u := responded.Load(), most.Load(), inFlight.Load(); a != limit || m != limit || u != 0 {
		t.Errorf("served %d, at most %d in flight, %d at the end, want %d, %d and none", a, m, u, limit, limit)
	}
}

// Excess connections get a 503 or are closed, and existing ones keep working.
func TestFloodOfConnections(t *testing.T) {
	const limit, flood = 4, 150
	var rejected atomic.Int32
	x := newTestServer(t, &fakeDispatcher{call: echoCall}, loopback, ServerConfig{Connections: limit}, gateway.Config{}, MetricHooks{
		ConnRejected: func() { rejected.Add(1) },
	})
	const request = "GET /objects/ChatRoom/x HTTP/1.1\r\nHost: node\r\n\r\n"
	ask := func(r *bufio.Reader) int {
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			return 0 // the server closed the connection
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		return resp.StatusCode
	}
	type open struct {
		w io.Writer
		r *bufio.Reader
	}
	var taken []open
	for range limit {
		c, r := x.raw(t, request)
		if status := ask(r); status != http.StatusOK {
			t.Fatalf("response = %d, want 200", status)
		}
		taken = append(taken, open{c, r})
	}
	events := 0
	for range flood {
		c, err := x.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(c, request) // the server may have closed the connection already
		switch status := ask(bufio.NewReader(c)); status {
		case http.StatusServiceUnavailable:
			events++
		case 0:
		default:
			t.Errorf("response beyond the limit = %d, want 503", status)
		}
		c.Close()
	}
	if n := rejected.Load(); n != flood || events == 0 {
		t.Errorf("%d connections were rejected and %d got an error response, want %d and some", n, events, flood)
	}
	for _, c := range taken {
		if _, err := io.WriteString(c.w, request); err != nil {
			t.Error(err)
		} else if status := ask(c.r); status != http.StatusOK {
			t.Errorf("response on a connection that was there before = %d, want 200", status)
		}
	}
}

// A shed request reaches no object, and its client can retry on the same connection.
func TestShedRequestKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		controller := admission.New(admission.Config{
			MinLimit:        1,
			SchedulingDelay: func() time.Duration { return time.Second },
			ProcessorTime:   func() time.Duration { return 0 },
		})
		defer controller.Close()
		var ran, connections atomic.Int32
		x := newTestServer(t, &fakeDispatcher{call: func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			ran.Add(1)
			_, err := io.Copy(io.Discard, r.Body)
			return err
		}}, memory, ServerConfig{Admission: controller.Clients}, gateway.Config{}, MetricHooks{ConnOpened: func() { connections.Add(1) }})
		slot, _ := controller.Clients.Acquire(t.Context(), netip.Addr{})
		time.Sleep(100 * time.Millisecond)                       // the limit falls to one slot
		go controller.Clients.Acquire(t.Context(), netip.Addr{}) // a queue is shed only if it is longer than the limit

		resp, body := x.do(t, "POST", "/objects/Counter/x", strings.NewReader(strings.Repeat("b", 10_000)))
		var got problem.Response
		if err := json.Unmarshal([]byte(body), &got); err != nil {
			t.Fatal(err)
		}
		want := problem.Of(admission.ErrShed)
		if resp.StatusCode != want.Status || resp.Header.Get("Retry-After") != "1" || got.Error.Code != want.Code ||
			got.Error.Message != want.Message || ran.Load() != 0 {
			t.Errorf("response = %d %v %s after %d runs, want %+v with Retry-After", resp.StatusCode, resp.Header, body, ran.Load(), want)
		}
		slot.Release()
		if resp, _ := x.do(t, "POST", "/objects/Counter/x", nil); resp.StatusCode != http.StatusOK || connections.Load() != 1 {
			t.Errorf("retry = %d on connection %d, want 200 on the first", resp.StatusCode, connections.Load())
		}
	})
}
