package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestEventsAreReported(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{"/put": put, "/socket": accept, "/panic": func(actor.State, http.ResponseWriter, *http.Request) error {
		panic("on purpose")
	}}.serve}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Events: events.Hooks{
		Activated: func(class string) { d.add("activated:%s", class) },
		Evicted:   func(_ string, hibernated bool) { d.add("evicted:%t", hibernated) },
		Ended: func(_ string, cause error) {
			d.add("ended:%t", errors.As(cause, new(*actor.FaultError)))
		},
		EventDone: func(kind events.Kind, _, _ time.Duration) { d.add("%s", kind) },
		BatchDone: func(bytes int, _ time.Duration, err error) { d.add("batch:%t:%v", bytes > 0, err) },
		Frames:    func(kind record.FrameKind) { d.add("frame:%d", kind) },
		Rejected:  func(err error) { d.add("rejected:%v", err) },
	}}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.Committer.Hold() // the event ends before its batch is committed
		b.begin("/put?key=k", "v")
		b.Committer.Release()
		d.want(t, "activated:Thing start request batch:true:<nil>")
		b.Committer.Hold()
		b.NewGateway().StartDial(b.thing, "/socket", nil)
		synctest.Wait()
		b.Committer.Release()
		d.want(t, "request batch:true:<nil> frame:1")
		advance(2 * time.Minute)
		d.want(t, "evicted:true")
		b.begin("/panic", "")
		d.want(t, "activated:Thing start ended:true request")
		b.Committer.FailOwnership(actor.ErrNotOwner)
		b.begin("/put?key=k", "v")
		d.want(t, "rejected:"+actor.ErrNotOwner.Error())
	})
}

// Every alarm outcome is reported. Runtime failures are reported separately from handler failures.
func TestAlarmOutcomesAreReported(t *testing.T) {
	for name, tc := range map[string]struct {
		alarm func(ctx context.Context, s actor.State) error
		want  string
	}{
		"done": {func(context.Context, actor.State) error { return nil }, "done:false"},
		"an error": {
			func(context.Context, actor.State) error { return errors.New("no") },
			"failed:false" + strings.Repeat(" failed:true", 5) + " dropped:true",
		},
		"a panic": {
			func(context.Context, actor.State) error { panic("no") },
			"failed:false" + strings.Repeat(" failed:true", 5) + " dropped:true",
		},
		"an abort": {func(ctx context.Context, s actor.State) error {
			s.Abort(ctx, actor.AbortOptions{DropAlarm: true})
			return nil
		}, "dropped:false"},
		"too long": {func(ctx context.Context, s actor.State) error {
			return s.Outside(ctx, func(context.Context) error { sleep(16 * time.Minute); return nil })
		}, "failed:false" + strings.Repeat(" failed:true", 5) + " dropped:true"},
	} {
		var d traceLog
		class := behavior{
			serve: routes{"/set": setAlarm}.serve,
			alarm: func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error { return tc.alarm(ctx, s) },
		}.class()
		cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Events: events.Hooks{
			AlarmRun:      func(_ time.Duration, retry bool, end events.AlarmOutcome) { d.add("%s:%t", end, retry) },
			AlarmDeferred: func() { d.add("deferred") },
		}}
		inBubbleWith(t, cfg, func(b *testNode) {
			b.get("/set?in=1s")
			advance(24 * time.Hour)
			if got := d.take(); got != tc.want {
				t.Errorf("%s: reported %q, want %q", name, got, tc.want)
			}
		})
	}
}

func TestDeferredAlarmsAreReported(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{"/set": setAlarm}.serve}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Events: events.Hooks{
		AlarmRun: func(late time.Duration, _ bool, end events.AlarmOutcome) {
			d.add("%s after %v", end, late.Round(time.Second))
		},
		AlarmDeferred: func() { d.add("deferred") },
	}}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.get("/set?in=1s")
		b.Committer.FailOwnership(actor.ErrOverloaded)
		advance(3500 * time.Millisecond)
		want(t, "objects that rest", b.Host.Stats().AlarmsDeferred, 1)
		b.Committer.FailOwnership(nil)
		advance(time.Minute)
		d.want(t, "deferred deferred deferred done after 3s")
		want(t, "objects that rest in the end", b.Host.Stats().AlarmsDeferred, 0)
	})
}

func TestIdempotencyOutcomesAreReported(t *testing.T) {
	var d traceLog
	hold := newLatch()
	routes := keyedRoutes()
	routes["/hold"] = func(actor.State, http.ResponseWriter, *http.Request) error { hold.wait(); return nil }
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": behavior{serve: routes.serve}.class()}, Events: events.Hooks{
		Idempotency: func(verdict events.IdempotencyOutcome) { d.add("%s", verdict) },
	}}
	inBubbleWith(t, cfg, func(b *testNode) {
		b.beginKeyed("k", http.MethodPost, "/add", "")
		b.beginKeyed("k", http.MethodPost, "/add", "")
		b.beginKeyed("k", http.MethodPost, "/two", "")
		d.want(t, "run replayed key_reused")
		b.Committer.Hold() // the response has not committed yet
		b.beginKeyed("l", http.MethodPost, "/two", "")
		b.beginKeyed("l", http.MethodPost, "/two", "")
		b.Committer.Release()
		synctest.Wait()
		d.want(t, "run in_progress")
		b.get("/value?key=a") // has no key
		d.want(t, "")
	})
}

func TestBroadcastsAndOverrunsAreReported(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/socket": accept,
		"/shout": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			if err := s.Storage().Put(r.Context(), "k", []byte("v")); err != nil {
				return err
			}
			return s.Broadcast(
				r.Context(), actor.Message{Kind: actor.Binary, Data: make([]byte, actor.MaxFrameBytes-1<<10)},
				actor.BroadcastOptions{},
			)
		},
	}.serve}.class()
	cfg := host.Config{
		Classes: map[string]actor.Class{"Thing": class}, Network: &hosttest.Network{IsGone: func(uint64) bool { return false }},
		Budget: membudget.New(128 << 20), // the outbox holds 8 MiB
		Events: events.Hooks{
			Broadcast:     func(class string) { d.add("broadcast:%s", class) },
			OutboxOverrun: func(class string, sockets int) { d.add("overrun:%s:%d", class, sockets) },
		},
	}
	inBubbleWith(t, cfg, func(b *testNode) {
		g := b.NewGateway()
		first := g.Dial(b.thing, "/socket")
		g.Dial(b.thing, "/socket")
		b.Host.Sockets().RemoveGateway(first.ID().Gateway(), g) // it acknowledges nothing any more
		for range 3 {
			b.get("/shout")
		}
		got := d.take()
		if strings.Count(got, "broadcast:Thing") != 3 || strings.Count(got, "overrun:Thing:2") != 1 {
			t.Errorf("reported %q, want three broadcasts and one overrun of two sockets", got)
		}
	})
}

// An object counts as hibernated once it is evicted with an open socket. It stops counting when it
// is reactivated or moves to another node.
func TestHibernatedObjectsAreCounted(t *testing.T) {
	class := behavior{
		serve: routes{"/socket": accept, "/": func(actor.State, http.ResponseWriter, *http.Request) error { return nil }}.serve,
	}.class()
	inBubble(t, class, func(b *testNode) {
		wantCounts := func(when string, want events.Stats) {
			t.Helper()
			if got := b.Host.Stats(); got.Activations != want.Activations || got.Hibernated != want.Hibernated {
				t.Errorf("%s: %d in memory, %d hibernated, want %d and %d", when, got.Activations, got.Hibernated, want.Activations, want.Hibernated)
			}
		}
		g := b.NewGateway()
		socket := g.Dial(b.thing, "/socket")
		g.Dial(b.Target("Thing", "b"), "/socket")
		b.MustCall(b.Target("Thing", "c"), http.MethodGet, "/", "")
		wantCounts("at first", events.Stats{Activations: 3})
		advance(10 * time.Minute)
		wantCounts("after a while", events.Stats{Hibernated: 2})
		b.get("/")
		wantCounts("after a call", events.Stats{Activations: 1, Hibernated: 1})
		socket.Close(actor.CloseInfo{Code: 1000, Clean: true}, nil)
		advance(10 * time.Minute)
		wantCounts("after a close", events.Stats{Hibernated: 1})
		b.Committer.NextOwnership()
		for shard := range uint32(256) {
			b.Host.Shards().SetOwnership(shard, 0)
		}
		wantCounts("of a node that owns nothing", events.Stats{})
	})
}

func TestQuarantinedObjectsAreCounted(t *testing.T) {
	var struck atomic.Int64
	class := behavior{
		serve: routes{"/panic": func(actor.State, http.ResponseWriter, *http.Request) error { panic("on purpose") }}.serve,
	}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Events: events.Hooks{
		Strike: func(string, bool) { struck.Add(1) },
	}}
	inBubbleWith(t, cfg, func(b *testNode) {
		want(t, "quarantined objects at first", b.Host.Stats().Quarantined, 0)
		for range 10 {
			b.begin("/panic", "")
		}
		want(t, "strikes", fmt.Sprint(struck.Load()), "2")
		want(t, "quarantined objects", b.Host.Stats().Quarantined, 1)
		advance(time.Minute)
		want(t, "quarantined objects after a minute", b.Host.Stats().Quarantined, 0)
	})
}

func TestUseOfLimitsIsReported(t *testing.T) {
	var f func(ctx context.Context, s actor.State)
	var mu sync.Mutex
	reports := make(map[string]int)
	hooks := events.Hooks{NearLimit: func(limit events.Limit, exceeded bool) {
		mu.Lock()
		defer mu.Unlock()
		reports[fmt.Sprint(limit, " ", exceeded)]++
	}}
	inBubbleOf(t, scripted(&f), host.Config{Events: hooks}, func(b *testNode) {
		f = func(ctx context.Context, s actor.State) {
			for _, size := range []int{actor.MaxValueBytes / 2, actor.MaxValueBytes * 0.875, actor.MaxValueBytes, actor.MaxValueBytes + 1} {
				_ = s.Storage().Put(ctx, "history", make([]byte, size))
			}
			for range actor.MaxPending + 1 {
				if pending, err := host.StateOf(s).Pending(ctx); err == nil {
					defer pending.Resume(nil)
				}
			}
		}
		b.get("/")
		want(t, "the reports", fmt.Sprint(reports), "map[pending_operations false:2000 pending_operations true:1 value_bytes false:2 value_bytes true:1]")
		log := b.Log.String()
		if strings.Count(log, "close to a limit") != 2 || !strings.Contains(log, "object_name=a ") || !strings.Contains(log, "limit=value_bytes used=1835008") {
			t.Errorf("the log, want one entry per limit that names the object:\n%s", log)
		}
	})
}
