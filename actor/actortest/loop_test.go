package actortest_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// clock broadcasts a prefix and a counter every second, and saves the counter before it moves.
type clock struct {
	state  actor.State
	prefix string
	ticks  int
}

func clockClass(prefix string) actor.Class {
	return actor.Class{New: func(ctx context.Context, state actor.State) (_ http.Handler, err error) {
		c := &clock{state: state, prefix: prefix}
		if c.ticks, _, err = actor.Get[int](ctx, state.Storage(), "ticks"); err != nil {
			return nil, err
		}
		_, err = state.Every(ctx, time.Second, c.tick)
		return c, err
	}}
}

func (c *clock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := c.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (c *clock) tick(ctx context.Context, _ actor.Tick) error {
	c.ticks++
	return c.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: fmt.Append(nil, c.prefix, c.ticks)}, actor.BroadcastOptions{})
}

func (c *clock) BeforeDeactivate(ctx context.Context, _ actor.DeactivationReason) error {
	return actor.Put(ctx, c.state.Storage(), "ticks", c.ticks)
}

func TestMoveReloadAndFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, clockClass("a"), nil)
		socket := o.Dial("/")
		for _, next := range []func(){o.Move, func() { o.Reload(clockClass("b")) }, o.Failover, func() {}} {
			time.Sleep(2500 * time.Millisecond)
			next()
		}
		if got, want := strings.Join(socket.Received(), " "), "a1 a2 a3 a4 b5 b6 b5 b6"; got != want {
			t.Errorf("Received() = %s, want %s", got, want)
		}
	})
}

// A move waits for background work, and keeps its writes although no output waits for them.
func TestMoveKeepsWritesOfBackgroundWork(t *testing.T) {
	class := actor.Class{New: func(ctx context.Context, state actor.State) (http.Handler, error) {
		_, err := state.AfterFunc(ctx, 100*time.Millisecond, func(ctx context.Context) error {
			return actor.Put(ctx, state.Storage(), "done", true)
		})
		return http.NotFoundHandler(), err
	}}
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, class, nil)
		if _, _, err := o.Call(http.MethodGet, "/", ""); err != nil {
			t.Fatal(err)
		}
		o.Move()
		if got := o.Stored()["done"]; got != "true" {
			t.Errorf("done = %q, want true", got)
		}
	})
}
