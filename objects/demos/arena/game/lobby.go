package game

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const reserve actor.MethodRef[Ticket, None] = "reserve"

// Ticket is a player's request for a seat. It carries the stake.
type Ticket struct {
	Player string `json:"player"` // the name of the player's object
	Name   string `json:"name"`
	Stake  int    `json:"stake"`
}

// Lobby fills one room at a time. It handles one call per player and match. To match by region or
// skill, or to spread the load, give each group of players a lobby with its own name.
type Lobby struct{ state actor.State }

type openRoom struct {
	Name  string    `json:"name"`
	Free  int       `json:"free"`
	Until time.Time `json:"until"`
}

func newLobby(_ context.Context, state actor.State) (*Lobby, error) { return &Lobby{state}, nil }

// Reserve gives the ticket a seat. The lobby handles one event at a time, so no room is overbooked.
func (l *Lobby) Reserve(ctx context.Context, ticket Ticket) (None, error) {
	room, _, err := actor.Get[openRoom](ctx, l.state.Storage(), "open")
	if err != nil {
		return None{}, err
	}
	if room.Free == 0 || time.Now().After(room.Until) {
		room = openRoom{Name: rand.Text(), Free: seats, Until: time.Now().Add(warmUpSeconds * time.Second)}
	}
	if err := join.Send(ctx, l.state.Object("ArenaRoom", room.Name), ticket); err != nil {
		return None{}, err
	}
	room.Free--
	return None{}, actor.Put(ctx, l.state.Storage(), "open", room)
}
