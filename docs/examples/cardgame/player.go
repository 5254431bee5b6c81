// Package cardgame is the example of docs/guides/channels.md.
package cardgame

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Classes returns the game's classes. Clients reach only their own Player.
func Classes() map[string]actor.Class {
	player := actor.ClassOf(newPlayer,
		actor.OnSocket((*Player).Connect),
		actor.Method("join", (*Player).Join),
		actor.Method("read", (*Player).Read),
		actor.Method(notify, (*Player).Notify).Internal())
	player.Channels = []actor.AnyChannel{table, hand}
	player.ResumeWindow = 2 * time.Minute // phones change networks
	return map[string]actor.Class{
		"Player": player,
		"Hall": actor.ClassOf(newHall,
			actor.Method(say, (*Hall).Say).Internal(),
			actor.Method("ban", (*Hall).Ban).Internal()),
		"Match": actor.ClassOf(newMatch, actor.Method(deal, (*Match).Deal).Internal()),
	}
}

// Player is the object of one user. Its name is the subject of the user's token.
type Player struct {
	state actor.State
	saved progress
}

type progress struct {
	Match string         `json:"match"`
	Read  actor.Position `json:"read"` // of the last notification that the user has read
}

func newPlayer(ctx context.Context, state actor.State) (*Player, error) {
	saved, _, err := actor.Get[progress](ctx, state.Storage(), "player")
	return &Player{state, saved}, err
}

// Authorize admits the user and other objects.
func (p *Player) Authorize(_ context.Context, access actor.Access) error {
	if !access.FromObject && access.Identity.Subject != p.state.Name() {
		return actor.ErrForbidden
	}
	return nil
}

// Connect subscribes the user's only socket to all that the user may see.
func (p *Player) Connect(ctx context.Context, socket actor.Socket) error {
	hall := p.state.Object("Hall", "main")
	return errors.Join(
		socket.Subscribe(ctx, hall, "chat", actor.SubscribeOptions{Presence: []byte(`"online"`), WatchPresence: true}),
		socket.Subscribe(ctx, nil, "inbox", actor.SubscribeOptions{After: p.saved.Read}), // nil is this object
		p.watchMatch(ctx, socket))
}

// SocketMessage passes a line of chat on to the hall.
func (p *Player) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	if len(message.Data) > 1000 {
		return socket.SendText(ctx, "That line is too long.")
	}
	return say.Send(ctx, p.state.Object("Hall", "main"), p.state.Name()+": "+string(message.Data))
}

// Join takes the user to a match.
func (p *Player) Join(ctx context.Context, match string) (none struct{}, err error) {
	if err := deal.Send(ctx, p.state.Object("Match", match), p.state.Name()); err != nil {
		return none, err
	}
	p.saved.Match = match
	sockets, err := p.state.Sockets(ctx, "")
	for _, socket := range sockets {
		err = errors.Join(err, socket.Unsubscribe(ctx, "table"), socket.Unsubscribe(ctx, "hand"), p.watchMatch(ctx, socket))
	}
	return none, errors.Join(err, actor.Put(ctx, p.state.Storage(), "player", p.saved))
}

func (p *Player) watchMatch(ctx context.Context, socket actor.Socket) error {
	if p.saved.Match == "" {
		return nil
	}
	match := p.state.Object("Match", p.saved.Match)
	return errors.Join(
		table.Subscribe(ctx, socket, match, actor.SubscribeOptions{}),
		hand.For(p.state.Name()).Subscribe(ctx, socket, match, actor.SubscribeOptions{As: "hand"}))
}

const notify actor.MethodRef[string, actor.Position] = "notify"

// Notify sends the user a notification, now or when the user next connects.
func (p *Player) Notify(ctx context.Context, notification string) (actor.Position, error) {
	return p.state.Channel("inbox").Publish(ctx, text(notification), actor.PublishOptions{History: 50})
}

// Read marks the notifications up to an offset as read.
func (p *Player) Read(ctx context.Context, offset uint64) (none struct{}, err error) {
	last, err := p.state.Channel("inbox").Position(ctx)
	if err != nil {
		return none, err
	}
	p.saved.Read = actor.Position{Epoch: last.Epoch, Offset: min(offset, last.Offset)}
	return none, actor.Put(ctx, p.state.Storage(), "player", p.saved)
}

func text(s string) actor.Message { return actor.Message{Kind: actor.Text, Data: []byte(s)} }
