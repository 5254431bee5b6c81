package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// inspect describes the object "a" as "stored active".
func (b *testNode) inspect() (string, error) {
	view, err := b.Admin().Inspect(b.t.Context(), b.thing)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(view.Stored, view.Active), view.Close()
}

func (b *testNode) wantInspected(want string) {
	b.t.Helper()
	synctest.Wait()
	if got, err := b.inspect(); got != want || err != nil {
		b.t.Errorf("stored and active = %q, %v, want %q", got, err, want)
	}
}

func TestInspectRunsNoCode(t *testing.T) {
	var d traceLog
	inBubble(t, socketClass(&d, behavior{serve: routes{"/put": put}.serve}).class(), func(b *testNode) {
		b.wantInspected("false false")
		want(t, "stored keys", b.keys(), 0)
		d.want(t, "")
		b.get("/put?key=k")
		b.wantInspected("true true")
		for _, active := range []bool{true, false} {
			if was, err := b.Admin().Evict(b.t.Context(), b.thing.ID); was != active || err != nil {
				t.Errorf("Evict = %t, %v, want %t", was, err, active)
			}
			b.wantInspected("true false")
		}
		d.want(t, "start")
	})
}

// A node that has lost its shard without knowing it must not report what it has, or does not have.
func TestInspectionNeedsProofOfOwnership(t *testing.T) {
	inBubble(t, behavior{}.class(), func(b *testNode) {
		b.Committer.FailProofs(actor.ErrNotOwner)
		_, err := b.inspect()
		wantErr(t, "Inspect", err, actor.ErrNotOwner)
		wantErr(t, "DeleteObject", b.Host.DeleteObject(b.t.Context(), b.thing.ID), actor.ErrNotOwner)
	})
}

// tickingRoom has a timer, and a constructor that writes. It comes back if anything starts it.
func tickingRoom(d *traceLog) actor.Class {
	serve := keyedRoutes()
	serve["/socket"], serve["/set"] = accept, setAlarm
	serve["/page"] = func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		return incrementPage(r.Context(), s)
	}
	return socketClass(d, behavior{
		serve: serve.serve,
		start: func(ctx context.Context, s actor.State) error {
			d.add("start")
			_, err := s.Every(ctx, time.Second, func(context.Context, actor.Tick) error { return nil })
			return errors.Join(err, s.Storage().Put(ctx, "started", []byte("yes")))
		},
		alarm: func(context.Context, actor.State, actor.AlarmInfo) error { d.add("alarm"); return nil },
	}).class()
}

// startDelete deletes the object "a" in the background, and returns once its batch is proposed.
func (b *testNode) startDelete(ctx context.Context) <-chan error {
	b.Committer.Hold()
	done := make(chan error, 1)
	go func() { done <- b.Host.DeleteObject(ctx, b.thing.ID) }()
	advance(100 * time.Millisecond)
	return done
}

func TestDeleteObjectLeavesNothing(t *testing.T) {
	for _, abandoned := range []bool{false, true} {
		var d traceLog
		inBubble(t, tickingRoom(&d), func(b *testNode) {
			socket := b.NewGateway().Dial(b.thing, "/socket")
			b.get("/page")
			b.get("/set?in=5s")
			ctx, cancel := context.WithCancel(b.t.Context())
			defer cancel()
			done := b.startDelete(ctx)
			b.send(socket, "queued")
			advance(5 * time.Second) // the alarm becomes due
			var outcome error
			if abandoned {
				cancel()
				synctest.Wait()
				outcome = actor.ErrOutcomeUnknown
			}
			b.Committer.Release()
			wantErr(t, "DeleteObject", <-done, outcome)
			advance(time.Hour)
			info, _ := socket.Closed()
			want(t, "the close code", info.Code, 1000)
			d.want(t, "start")
			want(t, "stored keys", b.keys(), 0)
			b.wantInspected("false false")
			wantErr(t, "a second deletion", b.Host.DeleteObject(b.t.Context(), b.thing.ID), store.ErrNoObject)
		})
	}
}

func TestDeleteObjectKeepsRequestsFromRunningAgain(t *testing.T) {
	inBubble(t, tickingRoom(new(traceLog)), func(b *testNode) {
		b.wantResponse("k", "/add", "1", false)
		done := b.startDelete(b.t.Context())
		queued := b.begin("/add", "")
		b.Committer.Release()
		wantErr(t, "DeleteObject", <-done, nil)
		b.wantBody(queued, "a request behind the deletion", "1")
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/add", ""), "a retry", actor.ErrResponseNotStored)
		b.wantBody(b.begin("/add", ""), "the next request", "2")
	})
}

// A gateway drops a frame whose number it has seen, and may not have noticed the deletion yet.
func TestFrameNumbersIncreaseAcrossDeletion(t *testing.T) {
	inBubbleOf(t, tickingRoom(new(traceLog)), host.Config{Network: new(hosttest.Network)}, func(b *testNode) {
		g := b.NewRemoteGateway(100)
		b.Host.Sockets().AddGateway(100, attachingGateway{g})
		g.Dial(b.thing, "/socket")
		wantErr(t, "DeleteObject", b.Host.DeleteObject(b.t.Context(), b.thing.ID), nil)
		g.Dial(b.thing, "/socket")
		var numbers []uint64
		for _, f := range g.Frames() {
			if f.Kind == record.FrameOpen {
				numbers = append(numbers, f.Number)
			}
		}
		want(t, "the numbers of FrameOpen", fmt.Sprint(numbers), "[1 2]")
	})
}

func TestHotObjectsAmongMany(t *testing.T) {
	inBubble(t, behavior{}.class(), func(b *testNode) {
		for i := range 3000 { // more than there are counters
			b.MustCall(b.Target("Thing", fmt.Sprint(i)), http.MethodGet, "/", "")
			if i%10 == 0 {
				b.get("/")
			}
			if i%30 == 0 {
				b.MustCall(b.Target("Thing", "second"), http.MethodGet, "/", "")
			}
		}
		advance(15 * time.Second)
		hot := b.Host.HotObjects(2)
		if len(hot) != 2 || hot[0].Name != "a" || hot[1].Name != "second" || hot[0].Rate > 301.0/15 || hot[0].Rate < 280.0/15 {
			t.Errorf("HotObjects(2) = %+v, want a with almost 301 events in 15 s, and second", hot)
		}
		advance(5 * time.Second)
		want(t, "hot objects after 20 s", len(b.Host.HotObjects(2)), 0)
	})
}

func TestRecentErrorsOutliveActivations(t *testing.T) {
	class := behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		for i := range 20 {
			s.Log().With("a", 1).Warn("low on gold", "number", i)
			s.Log().Info("not an error")
		}
		panic(strings.Repeat("long ", 1000))
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantFault(b.begin("/", ""), "the request")
		all := b.Host.RecentErrors(b.thing.ID)
		if len(all) != 10 || !strings.Contains(all[0].Text, "panic in a handler") || len(all[0].Text) > 512 ||
			all[1].Event != "low on gold" || all[1].Text != "number=19" {
			t.Errorf("RecentErrors = %+v, want the panic and the last 9 warnings", all)
		}
		_ = b.Host.DeleteObject(b.t.Context(), b.thing.ID) // it has no data
		want(t, "errors after a deletion", len(b.Host.RecentErrors(b.thing.ID)), 0)
	})
}
