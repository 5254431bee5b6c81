// Command node serves the classes that the tests of the client protocol and of channels use.
package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/internal/feeds"
)

// tally counts socket messages and calls in storage, and replies to each with its count. It also has a room
// say every tenth message, on a channel to which it subscribes the socket.
type tally struct{ state actor.State }

func (t *tally) increment(ctx context.Context, key string) (int, error) {
	n, _, err := actor.Get[int](ctx, t.state.Storage(), key)
	if err != nil {
		return 0, err
	}
	return n + 1, actor.Put(ctx, t.state.Storage(), key, n+1)
}

func (t *tally) Call(ctx context.Context, _ struct{}) (int, error) { return t.increment(ctx, "calls") }

func (t *tally) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	socket, err := t.state.AcceptSocket(w, r, actor.SocketOptions{})
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if err := socket.Subscribe(r.Context(), t.room(), feeds.Channel, actor.SubscribeOptions{WatchPresence: true}); err != nil {
		panic(err)
	}
}

func (t *tally) room() actor.Stub { return t.state.Object(feeds.ClassName, t.state.Name()) }

func (t *tally) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	if string(m.Data) == "volatile" {
		return nil
	}
	n, err := t.increment(ctx, "messages")
	if err != nil {
		return err
	}
	if n%10 == 0 {
		if err := feeds.Say.Send(ctx, t.room(), string(m.Data)); err != nil {
			return err
		}
	}
	reply := actor.Message{Kind: m.Kind, Data: fmt.Appendf(nil, "%d %s", n, m.Data)}
	if n%2 == 0 {
		return t.state.Broadcast(ctx, reply, actor.BroadcastOptions{})
	}
	return socket.Send(ctx, reply)
}

func main() {
	start := func(_ context.Context, state actor.State) (*tally, error) { return &tally{state}, nil }
	feed := feeds.Class()
	feed.ResumeWindow = 5 * time.Minute // in TestLargeChannel, a small machine needs over 30 s for the reconnect storm
	cmd.Main(cmd.Program{Classes: map[string]actor.Class{
		"Tally": actor.ClassOf(start, actor.Method("call", (*tally).Call)), feeds.ClassName: feed,
	}})
}
