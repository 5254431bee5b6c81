package cardgame

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/holdfast-dev/holdfast/actor"
)

// Match is a table at which each player sees only their own cards.
type Match struct {
	state actor.State
	hands map[string][]int // by player
}

func newMatch(ctx context.Context, state actor.State) (*Match, error) {
	hands, found, err := actor.Get[map[string][]int](ctx, state.Storage(), "hands")
	if !found {
		hands = make(map[string][]int)
	}
	return &Match{state, hands}, err
}

const deal actor.MethodRef[string, struct{}] = "deal"

// Deal gives a player three cards.
func (m *Match) Deal(ctx context.Context, player string) (none struct{}, err error) {
	m.hands[player] = []int{rand.N(13), rand.N(13), rand.N(13)} //nolint:gosec // an example
	return none, errors.Join(
		actor.Put(ctx, m.state.Storage(), "hands", m.hands),
		m.publishViews(ctx),
		notify.Send(ctx, m.state.Object("Player", player), "You have joined "+m.state.Name()))
}

const (
	table actor.ChannelRef[map[string]int] = "table"
	hand  actor.ChannelRef[[]int]          = "hand"
)

// publishViews shows everybody how many cards the players hold, and each player their own.
func (m *Match) publishViews(ctx context.Context) (err error) {
	counts := make(map[string]int)
	for player, cards := range m.hands {
		counts[player] = len(cards)
		err = errors.Join(err, hand.For(player).PublishState(ctx, m.state, cards, actor.StateOptions{}))
	}
	return errors.Join(err, table.PublishState(ctx, m.state, counts, actor.StateOptions{}))
}
