// Command node serves the class that TestClientProtocol uses.
package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

// tally counts socket messages and calls in storage, and replies to each with its count.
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
	if _, err := t.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (t *tally) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	if string(m.Data) == "volatile" {
		return nil
	}
	n, err := t.increment(ctx, "messages")
	if err != nil {
		return err
	}
	reply := actor.Message{Kind: m.Kind, Data: fmt.Appendf(nil, "%d %s", n, m.Data)}
	if n%2 == 0 {
		return t.state.Broadcast(ctx, reply, actor.BroadcastOptions{})
	}
	return socket.Send(ctx, reply)
}

func main() {
	start := func(_ context.Context, state actor.State) (*tally, error) { return &tally{state}, nil }
	cmd.Main(cmd.Program{Classes: map[string]actor.Class{"Tally": actor.ClassOf(start, actor.Method("call", (*tally).Call))}})
}
