package game

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	world  actor.ChannelRef[World]       = "world"
	join   actor.MethodRef[Ticket, None] = "join"
	steer  actor.MethodRef[Input, None]  = "steer"
	finish actor.MethodRef[None, None]   = "finish"
)

// Place is a seat in a room.
type Place struct {
	Room string `json:"room"`
	Seat int    `json:"seat"`
}

// Input is the direction in which a player wants to go.
type Input struct {
	Seat      int    `json:"seat"`
	Direction Vector `json:"direction"`
}

// Result is what a match means for one player.
type Result struct {
	Score  int    `json:"score"`
	Prize  int    `json:"prize"`
	Winner Record `json:"winner"`
}

// Room runs one match, and stores nothing afterwards.
type Room struct {
	state  actor.State
	match  match
	ticker actor.Timer // nil unless a match is running
}

type match struct {
	World   World     `json:"world"`
	Tickets []Ticket  `json:"tickets"` // by seat
	End     time.Time `json:"end"`
}

// newRoom also runs on the new owner after a failover or a move, and continues the match there.
func newRoom(ctx context.Context, state actor.State) (*Room, error) {
	m, found, err := actor.Get[match](ctx, state.Storage(), "match")
	r := &Room{state: state, match: m}
	if found {
		r.ticker, err = state.Every(ctx, time.Second/ticksPerSecond, r.tick)
	}
	return r, err
}

// Join seats a player in place of a bot. The first one starts the match.
func (r *Room) Join(ctx context.Context, ticket Ticket) (_ None, err error) {
	m := &r.match
	if r.ticker == nil {
		*m = match{World: newWorld(), End: time.Now().Add((warmUpSeconds + playSeconds) * time.Second)}
		r.ticker, err = r.state.Every(ctx, time.Second/ticksPerSecond, r.tick)
		// Unlike the ticker, an alarm is stored: the match is paid out even if nobody stays.
		err = errors.Join(err, finish.Schedule(ctx, r.state.Storage(), "finish", m.End, None{}))
	}
	place := Place{Room: r.state.Name(), Seat: len(m.Tickets)}
	m.Tickets = append(m.Tickets, ticket)
	m.World.Pot += ticket.Stake
	m.World.Pawns[place.Seat] = Pawn{Name: ticket.Name, Position: m.World.Pawns[place.Seat].Position}
	return None{}, errors.Join(err, seat.Send(ctx, r.state.Object("ArenaPlayer", ticket.Player), place), r.save(ctx))
}

// Watch shows the match to a spectator. To admit spectators, add a rule for this class to rules.json.
func (r *Room) Watch(ctx context.Context, socket actor.Socket) error {
	return world.Subscribe(ctx, socket, nil, actor.SubscribeOptions{})
}

// Steer records a player's input for the next tick.
func (r *Room) Steer(_ context.Context, input Input) (None, error) {
	r.match.World.Pawns[input.Seat].steer(input.Direction)
	return None{}, nil
}

// tick saves before it publishes. Holdfast holds the state until the write has committed, so a score
// that a player has seen is never lost. A crash rewinds positions by less than a second.
func (r *Room) tick(ctx context.Context, _ actor.Tick) error {
	w := &r.match.World
	if scored := w.step(time.Until(r.match.End)); scored || w.Tick%ticksPerSecond == 0 {
		if err := r.save(ctx); err != nil {
			return err
		}
	}
	return world.PublishState(ctx, r.state, *w, actor.StateOptions{Volatile: true})
}

// BeforeDeactivate saves the match before the room moves, so that an upgrade rewinds nothing.
func (r *Room) BeforeDeactivate(ctx context.Context, _ actor.DeactivationReason) error {
	if r.ticker == nil {
		return nil
	}
	return r.save(ctx)
}

func (r *Room) save(ctx context.Context) error {
	return actor.Put(ctx, r.state.Storage(), "match", r.match)
}

// Finish pays the pot to the best player. The payments commit together with the match's deletion.
func (r *Room) Finish(ctx context.Context, _ None) (None, error) {
	w, best := &r.match.World, r.match.World.winner()
	winner := Record{Name: w.Pawns[best].Name, Score: w.Pawns[best].Score}
	err := r.state.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		_, err := tx.Delete(ctx, "match")
		for i, ticket := range r.match.Tickets {
			result := Result{Score: w.Pawns[i].Score, Winner: winner}
			if i == best {
				result.Prize = w.Pot
			}
			err = errors.Join(err, settle.Send(ctx, r.state.Object("ArenaPlayer", ticket.Player), result))
		}
		return errors.Join(err, rank.Send(ctx, r.state.Object("ArenaHall", "main"), winner))
	})
	if err == nil { // otherwise the alarm is retried
		r.ticker.Stop()
		r.ticker = nil
	}
	return None{}, err
}
