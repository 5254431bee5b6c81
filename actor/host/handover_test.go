package host_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// leave drains the shard of the object "a" and returns the time taken.
func (b *testNode) leave(ctx context.Context) time.Duration {
	b.t.Helper()
	began := time.Now()
	b.Host.Shards().Leave(ctx, b.Host.Shard(b.thing.ID))
	return time.Since(began)
}

// Leave waits for requests and their responses, but not for other slow work.
func TestLeave(t *testing.T) {
	const (
		pollInterval = 25 * time.Millisecond
		leaveTimeout = 5 * time.Second
	)
	for _, tt := range []struct {
		name string
		path string
		ran  time.Duration // how long the request runs before Leave is called
		took time.Duration // how long Leave should take
	}{
		{"nothing is in flight", "/", 0, 0},
		{"a call that is outside", "/outside?for=300ms", 100 * time.Millisecond, 200 * time.Millisecond},
		{"a call that holds the gate", "/inside?for=300ms", 100 * time.Millisecond, 200 * time.Millisecond},
		{"a call that is young by then, and takes long", "/outside?for=3s", 100 * time.Millisecond, 2900 * time.Millisecond},
		{"a call that takes long, and holds the gate", "/inside?for=4s", 1100 * time.Millisecond, 2900 * time.Millisecond},
		{"a call that does not end", "/outside?for=1h", 1100 * time.Millisecond, leaveTimeout},
		{"a task that takes long", "/task?for=3s", 100 * time.Millisecond, 2900 * time.Millisecond},
		{"a task that does not end", "/task?for=1h", 1100 * time.Millisecond, leaveTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			over := newLatch()
			stay := func(r *http.Request) {
				d, _ := time.ParseDuration(r.URL.Query().Get("for"))
				if d == time.Hour {
					over.wait()
				} else {
					sleep(d)
				}
			}
			class := behavior{serve: routes{
				"/": func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
				"/outside": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
					return s.Outside(r.Context(), func(context.Context) error { stay(r); return nil })
				},
				"/inside": func(_ actor.State, _ http.ResponseWriter, r *http.Request) error { stay(r); return nil },
				"/task": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
					return s.WaitUntil(r.Context(), func(ctx context.Context) {
						_ = s.Outside(ctx, func(context.Context) error { stay(r); return nil })
					})
				},
			}.serve}.class()
			inBubble(t, class, func(b *testNode) {
				defer over.open()
				b.get("/")
				call := b.begin(tt.path, "")
				advance(tt.ran)
				ctx, cancel := context.WithTimeout(b.t.Context(), leaveTimeout)
				defer cancel()
				if took := b.leave(ctx); took < tt.took || took > tt.took+pollInterval {
					t.Errorf("Leave took %v, want %v", took, tt.took)
				}
				synctest.Wait()
				want(t, "the call has ended", call.Done(), tt.path != "/outside?for=1h")
			})
		})
	}
}

// Client requests wait during a handover, and are rejected if the shard moves.
func TestRequestsWaitForHandover(t *testing.T) {
	inBubble(t, handler(func(actor.State, http.ResponseWriter, *http.Request) {}), func(b *testNode) {
		shard := b.Host.Shard(b.thing.ID)
		for _, tt := range []struct {
			end  string
			do   func()
			want error
		}{
			{"the shard stays", func() { b.Host.Shards().Stay(shard) }, nil},
			{"it has a new ownership here", func() { b.Committer.NextOwnership(); b.Host.Shards().SetOwnership(shard, 2) }, nil},
			{"the shard moves", func() { b.Committer.FailOwnership(actor.ErrNotOwner); b.Host.Shards().SetOwnership(shard, 0) }, actor.ErrNotOwner},
		} {
			b.leave(b.t.Context())
			ctx, leave := context.WithCancel(b.t.Context())
			left := b.StartRequest(b.thing, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
			waits := b.begin("/", "")
			want(t, "a call has ended before "+tt.end, waits.Done(), false)
			leave()
			b.wantErr(left, "a call whose client leaves", actor.ErrCallerLeft)
			tt.do()
			b.wantErr(waits, "a call after "+tt.end, tt.want)
		}
		b.Committer.FailOwnership(nil)
		b.leave(b.t.Context())
		waits := b.begin("/", "")
		b.Stop()
		b.wantErr(waits, "a call when the node stops", actor.ErrClosing)
	})
}

// sibling returns another object. If same is set, it is in the shard of "a"; otherwise it is in
// another shard.
func (b *testNode) sibling(same bool) record.Target {
	b.t.Helper()
	for i := range 1000 {
		target := b.Target("Thing", fmt.Sprint("sibling", i))
		if (b.Host.Shard(target.ID) == b.Host.Shard(b.thing.ID)) == same {
			return target
		}
	}
	b.t.Fatal("all objects are of one shard, or none are")
	return record.Target{}
}

// Leave also waits for queued requests and for calls within the shard. Calls from other shards wait
// at the barrier. A client whose body arrives late is rejected.
func TestLeaveWaitsForDependentCalls(t *testing.T) {
	const run = 200 * time.Millisecond
	var callee string
	class := behavior{serve: routes{
		"/run": func(actor.State, http.ResponseWriter, *http.Request) error { sleep(run); return nil },
		"/ask": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			sleep(run / 2)
			_, err := stub(t, s, callee).Do(r.Context(), request("GET", "/run", nil))
			return err
		},
	}.serve}.class()
	for _, tt := range []struct {
		name  string
		begin func(b *testNode) []*hosttest.Call
		took  time.Duration
		stays bool // the last call waits until Stay
	}{
		{"a queued call", func(b *testNode) []*hosttest.Call {
			return []*hosttest.Call{b.begin("/run", ""), b.begin("/run", "")}
		}, 2 * run, false},
		{"a call within the shard", func(b *testNode) []*hosttest.Call {
			callee = b.sibling(true).Name
			return []*hosttest.Call{b.begin("/ask", "")}
		}, run/2 + run, false},
		{"a call of an object of another shard", func(b *testNode) []*hosttest.Call {
			callee = b.sibling(true).Name
			return []*hosttest.Call{b.begin("/run", ""), b.StartCall(b.sibling(false), http.MethodPost, "/ask", "")}
		}, run, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inBubbleOf(t, class, host.Config{Network: new(hosttest.Network)}, func(b *testNode) {
				calls := tt.begin(b)
				body, late := io.Pipe()
				r := httptest.NewRequestWithContext(b.t.Context(), http.MethodPost, "/run", body)
				r.ContentLength = 1
				slow := b.StartRequest(b.sibling(true), r)
				synctest.Wait()
				if took := b.leave(b.t.Context()); took < tt.took || took > tt.took+5*time.Millisecond {
					t.Errorf("Leave took %v, want %v", took, tt.took)
				}
				_, _ = late.Write([]byte("x"))
				late.Close()
				synctest.Wait()
				if tt.stays {
					sleep(run)
					want(t, "the call from another shard has ended", calls[len(calls)-1].Done(), false)
					b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
					sleep(2 * run)
				}
				for i, call := range calls {
					b.wantBody(call, fmt.Sprint("call ", i), "")
				}
				b.wantErr(slow, "a call whose body comes late", actor.ErrNotOwner)
			})
		})
	}
}

func TestShardServesWhileLeaveWaits(t *testing.T) {
	class := behavior{serve: routes{
		"/":     func(actor.State, http.ResponseWriter, *http.Request) error { return nil },
		"/long": func(actor.State, http.ResponseWriter, *http.Request) error { sleep(5 * time.Second); return nil },
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		long := b.begin("/long", "")
		ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Second)
		defer cancel()
		left := make(chan time.Duration, 1)
		go func() { left <- b.leave(ctx) }()
		var waited, longest time.Duration
		for len(left) == 0 {
			began := time.Now()
			call := b.StartCall(b.sibling(true), http.MethodGet, "/", "")
			for !call.Done() && len(left) == 0 {
				sleep(time.Millisecond)
			}
			took := time.Since(began)
			waited, longest = waited+took, max(longest, took)
			sleep(10 * time.Millisecond)
		}
		b.wantBody(long, "the long call", "")
		if took := <-left; took < 4*time.Second || longest > 600*time.Millisecond || waited > time.Second {
			t.Errorf("Leave took %v; calls to another object waited up to %v, %v in all; want until the long call was over, and half a second once",
				took, longest, waited)
		}
	})
}

// Leave waits for responses that are held for a commit or an ownership proof.
func TestLeaveWaitsForOutputs(t *testing.T) {
	for name, hold := range map[string]func(c *hosttest.Committer) (release func()){
		"a write": func(c *hosttest.Committer) func() { c.Hold(); return c.Release },
		"a proof": func(c *hosttest.Committer) func() { c.HoldProofs(); return c.ReleaseProofs },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, behavior{serve: routes{"/put": put, "/value": value}.serve}.class(), func(b *testNode) {
				b.begin("/put?key=k", "1")
				release := hold(b.Committer)
				wrote, read := b.begin("/put?key=k", "2"), b.begin("/value?key=k", "")
				left := make(chan time.Duration, 1)
				go func() { left <- b.leave(b.t.Context()) }()
				advance(100 * time.Millisecond)
				want(t, "calls over before the release", read.Done(), false)
				release()
				if took := <-left; took < 100*time.Millisecond || took > 102*time.Millisecond {
					t.Errorf("Leave took %v, want until the responses were sent", took)
				}
				synctest.Wait()
				want(t, "calls over when Leave is", wrote.Done() && read.Done(), true)
			})
		})
	}
}

func TestLeaveEndsWithItsContext(t *testing.T) {
	over := newLatch()
	inBubble(t, slow(over), func(b *testNode) {
		defer over.open()
		b.begin("/slow", "")
		ctx, cancel := context.WithTimeout(b.t.Context(), 50*time.Millisecond)
		defer cancel()
		want(t, "Leave took", b.leave(ctx), 50*time.Millisecond)
	})
}

func TestHandoverHoldsBackWorkerCalls(t *testing.T) {
	inBubble(t, behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		add(r.Context(), s, "started")
		s.Yield(r.Context(), func() { sleep(300 * time.Millisecond) })
	}}.class(), func(b *testNode) {
		b.begin("/", "")
		advance(time.Millisecond)
		go b.leave(b.t.Context())
		advance(time.Millisecond)
		sequence := b.Host.NewSequence()
		ctx := callorder.WithPosition(b.t.Context(), func() callorder.Position { return sequence.Position(1, 0) })
		b.StartRequest(b.thing, httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil))
		advance(time.Second)
		want(b.t, "started during the handover", b.stored("started"), "1")
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		advance(time.Second)
		want(b.t, "started after it was canceled", b.stored("started"), "2")
	})
}

// Each call is a new chain, so the first attempt succeeds.
func TestLeaveWithOverlappingObjectCalls(t *testing.T) {
	inBubble(t, behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		s.Yield(r.Context(), func() { sleep(150 * time.Millisecond) })
	}}.class(), func(b *testNode) {
		took := make(chan time.Duration, 1)
		var calls []*hosttest.Call
		for i := range uint64(60) {
			position := callorder.Position{Start: 99, Stub: i + 1, Number: 1, Base: 1, Chain: time.Now().UnixNano()}
			ctx := callorder.WithPosition(b.t.Context(), func() callorder.Position { return position })
			calls = append(calls, b.StartRequest(b.thing, httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)))
			if advance(50 * time.Millisecond); i == 0 {
				go func() { took <- b.leave(b.t.Context()) }()
			}
		}
		if d := <-took; d > 150*time.Millisecond {
			t.Errorf("Leave took %v, want at most 150ms", d)
		}
		b.Host.Shards().Stay(b.Host.Shard(b.thing.ID))
		advance(time.Second)
		for _, call := range calls {
			b.wantErr(call, "a call", nil)
		}
	})
}
