package game

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	chat    actor.ChannelRef[Line]        = "chat"
	leaders actor.ChannelRef[[]Record]    = "leaders"
	post    actor.MethodRef[Line, None]   = "post"
	rank    actor.MethodRef[Record, None] = "rank"
)

// Line is a message in the chat.
type Line struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Record is the score of a match's winner.
type Record struct {
	Name  string `json:"name"`
	Score int    `json:"score"`
}

// Hall holds no sockets: it sends each update once to each node, however many players are online.
type Hall struct{ state actor.State }

func newHall(_ context.Context, state actor.State) (*Hall, error) { return &Hall{state}, nil }

// Post publishes a line, and keeps the last 100.
func (h *Hall) Post(ctx context.Context, line Line) (None, error) {
	_, err := chat.Publish(ctx, h.state, line, actor.PublishOptions{History: 100})
	return None{}, err
}

// Rank keeps the ten best records.
func (h *Hall) Rank(ctx context.Context, record Record) (None, error) {
	top, _, err := actor.Get[[]Record](ctx, h.state.Storage(), "top")
	if err != nil || len(top) == 10 && record.Score <= top[9].Score {
		return None{}, err
	}
	top = append(top[:min(len(top), 9)], record)
	slices.SortStableFunc(top, func(a, b Record) int { return b.Score - a.Score })
	return None{}, h.state.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		return errors.Join(actor.Put(ctx, tx, "top", top), leaders.PublishState(ctx, h.state, top, actor.StateOptions{}))
	})
}
