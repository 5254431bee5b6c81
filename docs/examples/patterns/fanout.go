package patterns

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

const stands = 16

// Stage speaks to more people than one object may have sockets: they watch its stands,
// "final.0" to "final.15" of the stage "final".
type Stage struct {
	state  actor.State
	stands []actor.Stub
}

// NewStage makes the stubs once: calls of one stub arrive in the order in which they were made.
func NewStage(_ context.Context, state actor.State) (*Stage, error) {
	s := &Stage{state: state}
	all, err := state.Namespace("Stand")
	if err != nil {
		return nil, err
	}
	for i := range stands {
		stand, err := all.Named(fmt.Sprintf("%s.%d", state.Name(), i))
		if err != nil {
			return nil, err
		}
		s.stands = append(s.stands, stand)
	}
	return s, nil
}

// Say tells all stands at the same time. The answer does not wait for them.
func (s *Stage) Say(ctx context.Context, text string) (string, error) {
	for _, stand := range s.stands {
		err := s.state.WaitUntil(ctx, func(ctx context.Context) {
			if _, err := actor.Invoke[string](ctx, stand, "say", text); err != nil {
				s.state.Log().Warn("a stand has not heard it", "error", err)
			}
		})
		if err != nil {
			return "", err
		}
	}
	return text, nil
}

// Stand has up to 32,768 sockets.
type Stand struct{ state actor.State }

// NewStand needs nothing in memory.
func NewStand(_ context.Context, state actor.State) (*Stand, error) { return &Stand{state}, nil }

// Say is for the stage.
func (s *Stand) Say(ctx context.Context, text string) (string, error) {
	return text, s.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)}, actor.BroadcastOptions{})
}

// ServeHTTP takes those who watch.
func (s *Stand) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := s.state.AcceptSocket(w, r, actor.SocketOptions{}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}
