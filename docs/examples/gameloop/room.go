// Package gameloop is the example of docs/guides/game-loop.md. `make bench BENCH=rooms` measures it.
package gameloop

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	interval  = 50 * time.Millisecond // 20 Hz
	saveEvery = time.Second
	fieldSize = 1000
)

// Class returns the class of a room.
func Class() actor.Class { return actor.ClassOf(newRoom) }

// World is the state of a room. It is broadcast on every tick.
type World struct {
	Tick    int                `json:"tick"`
	Players map[string]*Player `json:"players"`
}

// Player is a position, and the input that moves it.
type Player struct {
	Input

	X int `json:"x"`
	Y int `json:"y"`
}

// Input is a message from a player. Seq tells the client which of its inputs a tick reflects.
type Input struct {
	DX  int `json:"dx"`
	DY  int `json:"dy"`
	Seq int `json:"seq"`
}

func (w *World) step() {
	w.Tick++
	for _, p := range w.Players {
		p.X, p.Y = (p.X+p.DX+fieldSize)%fieldSize, (p.Y+p.DY+fieldSize)%fieldSize
	}
}

type room struct {
	state   actor.State
	world   World
	ticker  actor.Timer // nil while the room is empty
	savedAt time.Time
}

func newRoom(ctx context.Context, state actor.State) (*room, error) {
	world, found, err := actor.Get[World](ctx, state.Storage(), "world")
	if err != nil {
		return nil, err
	}
	if !found {
		world.Players = make(map[string]*Player)
	}
	r := &room{state: state, world: world, savedAt: time.Now()}
	return r, r.updateTicker(ctx)
}

// updateTicker keeps the ticker running for as long as the room has sockets.
func (r *room) updateTicker(ctx context.Context) error {
	sockets, err := r.state.Sockets(ctx, "")
	switch {
	case err != nil:
	case len(sockets) > 0 && r.ticker == nil:
		r.ticker, err = r.state.Every(ctx, interval, r.tick)
	case len(sockets) == 0 && r.ticker != nil:
		r.ticker.Stop()
		r.ticker = nil
	}
	return err
}

func (r *room) tick(ctx context.Context, tick actor.Tick) error {
	for range 1 + tick.Skipped {
		r.world.step()
	}
	data, err := json.Marshal(&r.world)
	if err != nil {
		return err
	}
	err = r.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: data}, actor.BroadcastOptions{})
	if err != nil || tick.Time.Sub(r.savedAt) < saveEvery {
		return err
	}
	return r.save(ctx) // after the broadcast, which would otherwise wait for the commit
}

// BeforeDeactivate saves the room before it moves, reloads or is evicted.
func (r *room) BeforeDeactivate(ctx context.Context, _ actor.DeactivationReason) error {
	return r.save(ctx)
}

func (r *room) save(ctx context.Context) error {
	r.savedAt = time.Now()
	return actor.Put(ctx, r.state.Storage(), "world", &r.world)
}

// ServeHTTP accepts the socket of the player named in the query.
func (r *room) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	ctx, name := request.Context(), request.URL.Query().Get("player")
	if _, err := r.state.AcceptSocket(w, request, actor.SocketOptions{Tags: []string{name}}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if r.world.Players[name] == nil {
		r.world.Players[name] = new(Player)
	}
	if err := r.membersChanged(ctx); err != nil {
		r.state.Abort(ctx, actor.AbortOptions{Reason: err})
	}
}

// SocketMessage only records the input. The next tick applies it.
func (r *room) SocketMessage(_ context.Context, socket actor.Socket, message actor.Message) error {
	var in Input
	if err := json.Unmarshal(message.Data, &in); err != nil {
		return err
	}
	in.DX, in.DY = max(-1, min(in.DX, 1)), max(-1, min(in.DY, 1))
	r.world.Players[socket.Tags()[0]].Input = in
	return nil
}

// SocketClose removes a player whose last socket has closed.
func (r *room) SocketClose(ctx context.Context, socket actor.Socket, _ actor.CloseInfo) error {
	name := socket.Tags()[0]
	others, err := r.state.Sockets(ctx, name)
	if err != nil {
		return err
	}
	if len(others) == 0 {
		delete(r.world.Players, name)
	}
	return r.membersChanged(ctx)
}

// membersChanged saves the players in the same batch as the sockets, so that they always match.
func (r *room) membersChanged(ctx context.Context) error {
	if err := r.save(ctx); err != nil {
		return err
	}
	return r.updateTicker(ctx)
}
