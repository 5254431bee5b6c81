package patterns

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

const relays = 16

// Topic broadcasts to more sockets than one object can hold. Subscribers of the topic "final"
// connect to one of the relays "final.0" to "final.15".
type Topic struct {
	state  actor.State
	relays []actor.Stub
}

// NewTopic creates the stubs once, because only calls of the same stub are ordered.
func NewTopic(_ context.Context, state actor.State) (*Topic, error) {
	s := &Topic{state: state}
	for i := range relays {
		relay := state.Object("Relay", fmt.Sprintf("%s.%d", state.Name(), i))
		s.relays = append(s.relays, relay)
	}
	return s, nil
}

// Publish calls all relays concurrently. The response does not wait for them.
func (s *Topic) Publish(ctx context.Context, text string) (string, error) {
	for _, relay := range s.relays {
		err := s.state.WaitUntil(ctx, func(ctx context.Context) {
			if _, err := actor.Invoke[string](ctx, relay, "publish", text); err != nil {
				s.state.Log().Warn("publish to relay failed", "error", err)
			}
		})
		if err != nil {
			return "", err
		}
	}
	return text, nil
}

// Relay holds the sockets of up to 32,768 subscribers.
type Relay struct{ state actor.State }

// NewRelay activates a relay.
func NewRelay(_ context.Context, state actor.State) (*Relay, error) { return &Relay{state}, nil }

// Publish sends text to the relay's subscribers.
func (s *Relay) Publish(ctx context.Context, text string) (string, error) {
	return text, s.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{})
}

// ServeHTTP accepts a subscriber's WebSocket.
func (s *Relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := s.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}
