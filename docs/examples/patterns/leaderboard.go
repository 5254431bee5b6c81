package patterns

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
)

// Leaderboard ranks players. Each player has two keys: one for lookup, and one that sorts by score.
type Leaderboard struct{ storage actor.Storage }

// Score is a player's total.
type Score struct {
	Player string `json:"player"`
	Points uint32 `json:"points"`
}

// NewLeaderboard activates a leaderboard.
func NewLeaderboard(_ context.Context, state actor.State) (*Leaderboard, error) {
	return &Leaderboard{state.Storage()}, nil
}

func rank(s Score) string { return fmt.Sprintf("rank/%010d/%s", s.Points, s.Player) }

// Set replaces a player's score. The three writes commit atomically.
func (b *Leaderboard) Set(ctx context.Context, score Score) (Score, error) {
	old, _, err := actor.Get[Score](ctx, b.storage, "player/"+score.Player)
	if err != nil {
		return Score{}, err
	}
	_, err = b.storage.Delete(ctx, rank(old))
	return score, errors.Join(err,
		actor.Put(ctx, b.storage, rank(score), score),
		actor.Put(ctx, b.storage, "player/"+score.Player, score))
}

// Top returns the ten highest scores.
func (b *Leaderboard) Top(ctx context.Context, _ struct{}) ([]Score, error) {
	entries, err := actor.List[Score](ctx, b.storage, actor.ListOptions{Prefix: "rank/", Reverse: true, Limit: 10})
	top := make([]Score, len(entries))
	for i, entry := range entries {
		top[i] = entry.Value
	}
	return top, err
}
