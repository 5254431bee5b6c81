package forward

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// Requests that race with the owner's shutdown either finish there or run on the next owner.
func TestShutdownLeavesNoUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.latency.Store(int64(5 * time.Millisecond))
		var runs atomic.Int64
		h.handle(func(http.ResponseWriter, *http.Request) {
			time.Sleep(20 * time.Millisecond)
			runs.Add(1)
		})
		h.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			runs.Add(1)
			return nil
		}
		const requests = 200
		var wg sync.WaitGroup
		for i := range requests {
			if i == requests/2 {
				wg.Go(func() {
					began := time.Now()
					if err := h.server.Shutdown(t.Context()); err != nil || time.Since(began) >= closeWait {
						t.Errorf("Shutdown = %v after %v, want the gateway to close its link sooner", err, time.Since(began))
					}
					h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
				})
			}
			wg.Go(func() {
				if err := h.post(); err != nil {
					t.Errorf("request %d = %v", i, err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		if wg.Wait(); runs.Load() != requests {
			t.Errorf("%d runs, want %d", runs.Load(), requests)
		}
	})
}

func TestShutdownTimeoutAbortsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.handle(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			if err := h.post(); !errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Errorf("call = %v, want ErrOutcomeUnknown", err)
			}
		})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := h.server.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown = %v, want DeadlineExceeded", err)
		}
	})
}

func TestIdleLinkIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		// The call ends between two idle checks, because the next check retires the link.
		h.handle(func(http.ResponseWriter, *http.Request) { time.Sleep(5*idleTime + idleTime/2) })
		if err := h.post(); err != nil {
			t.Fatalf("slow call = %v, want a response", err)
		}
		if got := h.router.OwnerURL(actor.ID{}); got != "http://b:8080" {
			t.Errorf("OwnerURL = %q, want that of b", got)
		}
		time.Sleep(2*idleTime + time.Second)
		h.server.mu.Lock()
		defer h.server.mu.Unlock()
		if len(h.server.links) != 0 || h.router.OwnerURL(actor.ID{}) != "" {
			t.Errorf("%d links are open after %v without a request", len(h.server.links), 2*idleTime)
		}
	})
}

// An overloaded owner sheds clients' requests, but not the calls of requests that it has admitted.
func TestOwnerShedsClientRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		controller := admission.New(admission.Config{
			MinLimit:        1,
			SchedulingDelay: func() time.Duration { return time.Second },
			ProcessorTime:   func() time.Duration { return 0 },
		})
		defer controller.Close()
		h.server.cfg.Admission = controller.Forwarded
		h.handle(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) })
		call := callorder.WithPosition(t.Context(), func() callorder.Position { return callorder.Position{Number: 1, Base: 1} })
		var shed atomic.Int64
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if errors.Is(h.post(), actor.ErrOverloaded) {
					shed.Add(1)
				}
			})
			wg.Go(func() {
				if _, err := h.call(httptest.NewRequestWithContext(call, "POST", "/", nil)); err != nil {
					t.Errorf("call of an object = %v", err)
				}
			})
		}
		if wg.Wait(); shed.Load() != 16 {
			t.Errorf("%d of 20 requests were shed, want all but the 4 of the initial limit", shed.Load())
		}
	})
}

// No sequence of messages from a peer can crash or block either end of a link.
func FuzzLinkMessages(f *testing.F) {
	request := wire.AppendRequest(nil, &wire.Request{Class: "C", Method: "POST", Path: "/", ContentLength: -1})
	response := wire.AppendFirstSegment(wire.AppendResponse(nil, http.StatusOK, http.Header{"X": {"y"}}), wire.Segment{Data: []byte("a")})
	last := wire.AppendSegment(nil, wire.Segment{State: wire.BodyComplete, Trailer: http.Header{"T": {"t"}}})
	f.Add(request, last, request)
	f.Add(request, wire.AppendWindow(nil, 5), []byte{wire.KindCancel})
	f.Add(response, last, wire.AppendError(nil, wire.Error{}))
	f.Add(last, []byte{wire.KindGoAway}, []byte{wire.KindPing, 9})
	f.Fuzz(func(t *testing.T, first, second, third []byte) {
		synctest.Test(t, func(t *testing.T) {
			h := newHop(t)
			h.handle(func(_ http.ResponseWriter, r *http.Request) {
				select {
				case <-r.Context().Done():
				case <-time.After(time.Second):
				}
			})
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() { _ = h.post() })
			synctest.Wait()
			mine, theirs := net.Pipe()
			h.server.Accept(theirs)
			gateway := wire.NewMultiplexedConn(mine, 0, heartbeat, membudget.New(membudget.DefaultLimit), nil)
			wg.Go(gateway.SendLoop)
			wg.Go(func() { gateway.ReceiveLoop(func(wire.StreamID, []byte) error { return nil }) })
			defer gateway.Abort(errLinkRetired)
			object, _ := h.here.ids.Named("x")
			id, outbound := wire.StreamID{Gateway: 1, Object: object}, h.router.Client.links["b"]
			for _, message := range [][]byte{first, second, third} {
				if len(message) > 0 {
					gateway.Send(id, bytes.Clone(message))
					if err := outbound.handle(id, bytes.Clone(message)); err != nil {
						outbound.conn.Abort(err)
					}
					synctest.Wait()
				}
			}
			time.Sleep(2 * time.Second)
			h.cut()
		})
	})
}
