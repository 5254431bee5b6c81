// Package chatroom is the example of docs/guides/cloudflare.md.
package chatroom

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Room is a chat room.
type Room struct {
	state actor.State
	count int
}

// NewRoom is the constructor.
func NewRoom(ctx context.Context, state actor.State) (*Room, error) {
	count, _, err := actor.Get[int](ctx, state.Storage(), "count")
	return &Room{state, count}, err
}

// ServeHTTP corresponds to fetch.
func (r *Room) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if _, err := r.state.AcceptSocket(w, request, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

// SocketMessage corresponds to webSocketMessage.
func (r *Room) SocketMessage(ctx context.Context, _ actor.Socket, message actor.Message) error {
	if err := actor.Put(ctx, r.state.Storage(), "count", r.count+1); err != nil {
		return err
	}
	r.count++
	text := fmt.Sprintf("%d: %s", r.count, message.Data)
	return r.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{})
}

// Count corresponds to an RPC method.
func (r *Room) Count(context.Context, struct{}) (int, error) { return r.count, nil }

// Class returns the Room class.
func Class() actor.Class { return actor.ClassOf(NewRoom, actor.Method("count", (*Room).Count)) }
