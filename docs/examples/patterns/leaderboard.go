package patterns

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
)

// Board is a leaderboard. Each player has two keys: one to find the score, and one that
// sorts by it.
type Board struct{ storage actor.Storage }

// Score is what a player has reached.
type Score struct {
	Player string `json:"player"`
	Points uint32 `json:"points"`
}

// NewBoard needs nothing in memory.
func NewBoard(_ context.Context, state actor.State) (*Board, error) {
	return &Board{state.Storage()}, nil
}

func rank(s Score) string { return fmt.Sprintf("rank/%010d/%s", s.Points, s.Player) }

// Set replaces the score of a player. All three writes take effect together.
func (b *Board) Set(ctx context.Context, score Score) (Score, error) {
	old, _, err := actor.Get[Score](ctx, b.storage, "player/"+score.Player)
	if err != nil {
		return Score{}, err
	}
	_, err = b.storage.Delete(ctx, rank(old))
	return score, errors.Join(err,
		actor.Put(ctx, b.storage, rank(score), score),
		actor.Put(ctx, b.storage, "player/"+score.Player, score))
}

// Top returns the ten best.
func (b *Board) Top(ctx context.Context, _ struct{}) ([]Score, error) {
	entries, err := actor.List[Score](ctx, b.storage, actor.ListOptions{Prefix: "rank/", Reverse: true, Limit: 10})
	top := make([]Score, len(entries))
	for i, entry := range entries {
		top[i] = entry.Value
	}
	return top, err
}
