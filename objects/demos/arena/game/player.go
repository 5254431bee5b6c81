package game

import (
	"context"
	"encoding/json"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
)

// Amounts of coins. Only a new player adds coins to the game.
const (
	StartingCoins = 100
	Stake         = 10 // per match; a player with fewer coins stakes them all
)

const (
	profile actor.ChannelRef[Profile]     = "profile"
	seat    actor.MethodRef[Place, None]  = "seat"
	settle  actor.MethodRef[Result, None] = "settle"
)

// Player is the object of one user. Its name is the subject of the user's token.
type Player struct {
	state  actor.State
	me     Profile
	saidAt time.Time
}

// Profile is what a player stores and sees.
type Profile struct {
	Name    string `json:"name"`
	Coins   int    `json:"coins"`
	Playing bool   `json:"playing"`        // from paying the stake until the result
	Place   Place  `json:"place,omitzero"` // once the player is seated
	Last    Result `json:"last,omitzero"`
}

func newPlayer(ctx context.Context, state actor.State) (*Player, error) {
	me, found, err := actor.Get[Profile](ctx, state.Storage(), "profile")
	if !found {
		me = Profile{Name: "Guest", Coins: StartingCoins}
	}
	return &Player{state: state, me: me}, err
}

// Connect subscribes a new socket to all that the player may see, and closes the previous one.
func (p *Player) Connect(ctx context.Context, socket actor.Socket) error {
	sockets, err := p.state.Sockets(ctx, "")
	for _, other := range sockets {
		if other != socket {
			err = errors.Join(err, other.Close(ctx, 4000, "You are playing in another window."))
		}
	}
	hall := p.state.Object("ArenaHall", "main")
	return errors.Join(err, p.save(ctx),
		profile.Subscribe(ctx, socket, nil, actor.SubscribeOptions{}),
		chat.Subscribe(ctx, socket, hall, actor.SubscribeOptions{WatchPresence: true}),
		leaders.Subscribe(ctx, socket, hall, actor.SubscribeOptions{}))
}

// save stores the profile and shows it to the player, together with the player's match, if any.
func (p *Player) save(ctx context.Context) error {
	sockets, err := p.state.Sockets(ctx, "")
	for _, socket := range sockets {
		if room := p.me.Place.Room; room != "" {
			err = errors.Join(err, world.Subscribe(ctx, socket, p.state.Object("ArenaRoom", room), actor.SubscribeOptions{}))
		} else {
			err = errors.Join(err, socket.Unsubscribe(ctx, world.Name()))
		}
	}
	return errors.Join(err,
		actor.Put(ctx, p.state.Storage(), "profile", p.me),
		profile.PublishState(ctx, p.state, p.me, actor.StateOptions{}))
}

// update runs change and saves the profile. After an error, such as that of a node at its memory limit, neither
// storage nor memory has changed, so a durable call can be retried.
func (p *Player) update(ctx context.Context, change func() error) (None, error) {
	before := p.me
	err := p.state.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
		return errors.Join(change(), p.save(ctx))
	})
	if err != nil {
		p.me = before
	}
	return None{}, err
}

// Profile returns the profile, which a socket also gets after each change.
func (p *Player) Profile(context.Context, None) (Profile, error) { return p.me, nil }

// Rename sets the name that other players see.
func (p *Player) Rename(ctx context.Context, name string) (None, error) {
	if n := utf8.RuneCountInString(name); n < 1 || n > 24 {
		return None{}, refuse("bad_name", "A name has 1 to 24 characters.")
	}
	return p.update(ctx, func() error {
		p.me.Name = name
		return nil
	})
}

// Play pays the stake and asks for a seat. The payment and the call commit together.
func (p *Player) Play(ctx context.Context, _ None) (None, error) {
	if p.me.Playing {
		return None{}, nil
	}
	ticket := Ticket{Player: p.state.Name(), Name: p.me.Name, Stake: min(Stake, p.me.Coins)}
	return p.update(ctx, func() error {
		p.me.Coins, p.me.Playing = p.me.Coins-ticket.Stake, true
		return reserve.Send(ctx, p.state.Object("ArenaLobby", "main"), ticket)
	})
}

// Seat takes the player to a match.
func (p *Player) Seat(ctx context.Context, place Place) (None, error) {
	return p.update(ctx, func() error {
		p.me.Place = place
		return nil
	})
}

// Settle pays the prize, whether or not the player is still connected.
func (p *Player) Settle(ctx context.Context, result Result) (None, error) {
	return p.update(ctx, func() error {
		p.me.Coins += result.Prize
		p.me.Playing, p.me.Place, p.me.Last = false, Place{}, result
		return nil
	})
}

// SocketMessage passes a direction such as {"x":1,"y":0} on to the player's room.
func (p *Player) SocketMessage(ctx context.Context, _ actor.Socket, message actor.Message) error {
	input := Input{Seat: p.me.Place.Seat}
	if p.me.Place.Room != "" && json.Unmarshal(message.Data, &input.Direction) == nil {
		// Clients repeat their direction, so a call may fail or run twice, and needs no commit.
		_, _ = steer.Call(actor.Repeatable(ctx), p.state.Object("ArenaRoom", p.me.Place.Room), input)
	}
	return nil
}

// Say posts a line in the chat of all players.
func (p *Player) Say(ctx context.Context, text string) (None, error) {
	if n := utf8.RuneCountInString(text); n < 1 || n > 200 || time.Since(p.saidAt) < time.Second {
		return None{}, refuse("bad_line", "You can say up to 200 characters, once per second.")
	}
	p.saidAt = time.Now()
	return None{}, post.Send(ctx, p.state.Object("ArenaHall", "main"), Line{Name: p.me.Name, Text: text})
}
