package host_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// TestDrain has the cases of "Draining" in DESIGN.md. A reload and a handover behave alike.
func TestDrain(t *testing.T) {
	const ms = time.Millisecond
	type request struct {
		at   time.Duration // relative to the beginning of the drain
		path string
	}
	var overlapping []request
	for at := -510 * ms; at < time.Second; at += 50 * ms {
		overlapping = append(overlapping, request{at, "/yield?200ms"})
	}
	for name, tt := range map[string]struct {
		requests []request
		stops    time.Duration
		waits    time.Duration // of a request that arrives at 10 ms
	}{
		"overlapping requests":           {overlapping, 190 * ms, 180 * ms},
		"a call cycle":                   {[]request{{-10 * ms, "/call?other/call?a/input"}}, 190 * ms, 180 * ms},
		"a slow handler":                 {[]request{{-time.Second, "/yield?3s"}}, 2 * time.Second, 0},
		"a handler that turns out slow":  {[]request{{-10 * ms, "/yield?800ms"}}, time.Second, 490 * ms},
		"a ticker and two timers":        {[]request{{-10 * ms, "/timer?300ms"}, {-10 * ms, "/timer?3s"}}, 290 * ms, 280 * ms},
		"a handler that awaits one tick": {[]request{{-1 * ms, "/tick"}}, 45 * ms, 35 * ms},
	} {
		for _, operation := range []string{"reload", "handover"} {
			t.Run(name+", "+operation, func(t *testing.T) {
				inBubbleOf(t, gameOptions{}.class(), host.Config{Network: new(hosttest.Network)}, func(b *testNode) {
					const lead = 1005 * ms
					b.NewGateway().Dial(b.thing, "/socket")
					var clients sync.WaitGroup
					for _, r := range tt.requests {
						clients.Go(func() { sleep(lead + r.at); b.get(r.path) })
					}
					clients.Go(func() {
						sleep(lead + 10*ms)
						began := time.Now()
						b.get("/inputs")
						want(t, "the wait of a new request", time.Since(began), tt.waits)
					})
					sleep(lead)
					began := time.Now()
					if operation == "reload" {
						wantErr(t, "Reload", b.Host.Reload(b.t.Context(), "Thing", func(id actor.ID) bool { return id == b.thing.ID }), nil)
					} else {
						b.leave(b.t.Context())
						b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
					}
					want(t, "the time of the stop", time.Since(began), tt.stops)
					clients.Wait()
					want(t, "warnings", strings.Count(b.Log.String(), "did not finish"), 0)
				})
			})
		}
	}
}

// Overlapping slow handlers and a stream leave no moment to stop. The last attempt interrupts only the stream.
func TestLastAttemptOfAHandover(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		b.StartCall(b.thing, "GET", "/yield?30s", "")
		sleep(10 * time.Second)
		var clients sync.WaitGroup
		for at := time.Duration(0); at < 5*time.Second; at += 400 * time.Millisecond {
			clients.Go(func() { sleep(at); b.get("/yield?1500ms") })
		}
		ctx, cancel := context.WithTimeout(b.t.Context(), 9*time.Second) // 2 s of it are for BeforeDeactivate
		defer cancel()
		began := time.Now()
		b.leave(ctx)
		want(t, "the time of the stop", time.Since(began), 6300*time.Millisecond)
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		clients.Wait()
		sleep(20 * time.Second)
	})
}

// The handlers of two draining objects call each other's object. Even a last attempt interrupts none.
func TestDrainsDoNotWaitForEachOther(t *testing.T) {
	for _, offset := range []time.Duration{0, 30 * time.Millisecond, 120 * time.Millisecond} {
		inBubble(t, gameOptions{}.class(), func(b *testNode) {
			expired, cancel := context.WithCancel(b.t.Context())
			cancel()
			var running sync.WaitGroup
			for i, pair := range [][2]string{{"x", "y"}, {"y", "x"}} {
				object := b.Target("Thing", pair[0])
				for n := range 40 {
					running.Go(func() {
						sleep(time.Duration(n) * 25 * time.Millisecond)
						b.MustCall(object, "GET", "/call?"+pair[1]+"/yield?50ms", "")
					})
				}
				running.Go(func() {
					sleep(410*time.Millisecond + time.Duration(i)*offset)
					began := time.Now()
					wantErr(t, "Reload", b.Host.Reload(expired, "Thing", func(id actor.ID) bool { return id == object.ID }), nil)
					if took := time.Since(began); took > 400*time.Millisecond {
						t.Errorf("offset %v: the reload of %s took %v", offset, pair[0], took)
					}
				})
			}
			running.Wait()
		})
	}
}

// The calls of a stub stay in order, whichever of them belong to open chains, and whether the attempt
// succeeds or not.
func TestDrainKeepsCallsInOrder(t *testing.T) {
	for _, busy := range []time.Duration{100 * time.Millisecond, time.Second} {
		var d traceLog
		class := behavior{serve: func(_ actor.State, _ http.ResponseWriter, r *http.Request) {
			if d.add("%s", r.URL.Path); r.URL.Path == "/busy" {
				sleep(busy)
			}
		}}.class()
		inBubble(t, class, func(b *testNode) {
			b.begin("/busy", "")
			old := time.Now().UnixNano()
			go b.reload()
			advance(time.Millisecond)
			for i, chain := range []int64{old, time.Now().UnixNano(), old} {
				position := callorder.Position{Start: 99, Stub: 1, Number: uint64(i + 1), Base: 1, Chain: chain}
				ctx := callorder.WithPosition(b.t.Context(), func() callorder.Position { return position })
				b.StartRequest(b.thing, httptest.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprint("/", i+1), nil))
				advance(time.Millisecond)
			}
			advance(3 * time.Second)
			d.want(t, "/busy /1 /2 /3")
		})
	}
}

// A handover that is cancelled while it waits must not hold back the shard's objects later.
func TestReleasedDrainHasNoEffect(t *testing.T) {
	inBubble(t, gameOptions{}.class(), func(b *testNode) {
		b.begin("/yield?2s", "")
		advance(time.Second)
		go b.leave(b.t.Context())
		advance(time.Millisecond)
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		advance(5 * time.Second)
		b.wantBody(b.begin("/inputs", ""), "a later request", "1")
		want(t, "saved by BeforeDeactivate", b.stored("game"), "-")
	})
}
