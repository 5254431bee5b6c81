package actortest_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// timer is a class that counts its alarms.
type timer struct{ state actor.State }

func newTimer(_ context.Context, state actor.State) (*timer, error) { return &timer{state}, nil }

func (o *timer) schedule(ctx context.Context, seconds int) (int, error) {
	st := o.state.Storage()
	if err := st.SetAlarm(ctx, time.Now().Add(time.Duration(seconds)*time.Second)); err != nil {
		return 0, err
	}
	wound, _, err := actor.Get[int](ctx, st, "wound")
	return wound + 1, errors.Join(err, actor.Put(ctx, st, "wound", wound+1))
}

func (o *timer) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	return actor.Put(ctx, o.state.Storage(), "rang", true)
}

func TestObjectLifecycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, actor.ClassOf(newTimer, actor.Method("schedule", (*timer).schedule)), nil)
		schedule := func(want string, wantErr error) {
			t.Helper()
			if _, response, err := o.Call("POST", "/schedule", "60"); response != want || !errors.Is(err, wantErr) {
				t.Errorf("schedule = %q, %v; want %q, %v", response, err, want, wantErr)
			}
		}
		schedule("1\n", nil)
		o.LoseNextBatch()
		schedule("", actor.ErrOutcomeUnknown)
		schedule("2\n", nil)
		o.Evict()
		schedule("3\n", nil)
		o.Crash()
		schedule("4\n", nil)
		if at, ok := o.Alarm(); !ok || time.Until(at) > time.Minute {
			t.Errorf("Alarm() = %v, %t; want one within a minute", at, ok)
		}
		if stored := o.Stored(); stored["wound"] != "4" || stored["rang"] != "" {
			t.Errorf("stored before the alarm: %v", stored)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if stored := o.Stored(); stored["rang"] != "true" {
			t.Errorf("stored after the alarm: %v", stored)
		}
	})
}

// echo is a class that broadcasts every message.
type echo struct{ state actor.State }

func newEcho(_ context.Context, state actor.State) (http.Handler, error) { return &echo{state}, nil }

func (e *echo) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "websocket" {
		http.NotFound(w, r)
		return
	}
	if _, err := e.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (e *echo) SocketMessage(ctx context.Context, _ actor.Socket, message actor.Message) error {
	return e.state.Broadcast(ctx, message, actor.BroadcastOptions{})
}

func TestObjectWithSeveralSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, actor.Class{New: newEcho}, nil)
		for _, life := range []string{"first", "second"} {
			sockets := []*actortest.Socket{o.Dial("/"), o.Dial("/"), o.Dial("/")}
			for _, s := range sockets {
				if err := s.Send(life); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			for i, s := range sockets {
				if got, want := s.Received(), []string{life, life, life}; !slices.Equal(got, want) {
					t.Errorf("socket %d of the %s activation received %q, want %q", i, life, got, want)
				}
			}
			o.Evict()
		}
	})
}
