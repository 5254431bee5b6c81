package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	resultLife = time.Hour        // for players who come back after the end
	retryAfter = 10 * time.Second // if the leaderboard cannot be reached
)

// Room is a quiz of a few players over WebSockets, with its alarm as the clock. They get a
// [View] whenever something has changed, and send answers as {"number":1,"choice":0}.
//
// It keeps nothing in memory: every event reads the game, changes it and stores it. So it
// does not matter at which node the next event runs.
type Room struct{ state actor.State }

// NewRoom brings a room to life.
func NewRoom(_ context.Context, state actor.State) (http.Handler, error) {
	return &Room{state}, nil
}

func (r *Room) load(ctx context.Context) (Game, error) {
	game, _, err := actor.Get[Game](ctx, r.state.Storage(), "game")
	return game, err
}

// publish stores a game, sets the clock, and shows everybody what has changed. They see it
// when it is durable, not before.
func (r *Room) publish(ctx context.Context, game Game) error {
	if err := actor.Put(ctx, r.state.Storage(), "game", game); err != nil {
		return err
	}
	if err := r.state.Storage().SetAlarm(ctx, game.Next); err != nil {
		return err
	}
	message, err := frame(game)
	if err != nil {
		return err
	}
	if err := r.state.Broadcast(ctx, message, actor.BroadcastOptions{}); err != nil || !game.Over {
		return err
	}
	sockets, err := r.state.Sockets(ctx, "")
	for _, socket := range sockets {
		err = errors.Join(err, socket.Close(ctx, 1000, "the quiz is over"))
	}
	return err
}

func frame(game Game) (actor.Message, error) {
	data, err := json.Marshal(game.view())
	return actor.Message{Kind: actor.Text, Data: data}, err
}

// ServeHTTP implements http.Handler: it opens the socket of a player. One who lost the connection
// gets the old socket again by the session key, without this. Who comes later than that keeps
// the points by the seat.
func (r *Room) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if err := r.enter(w, req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (r *Room) enter(w http.ResponseWriter, req *http.Request) error {
	ctx, query := req.Context(), req.URL.Query()
	game, err := r.load(ctx)
	if err != nil {
		return err
	}
	if len(game.Players) == 0 {
		game = newGame(questions())
	}
	seat, name := query.Get("seat"), query.Get("player")
	if game.player(seat) == nil {
		if err := checkName(name); err != nil {
			return err
		}
		if game.Over || len(game.Players) == roomSize {
			return errors.New("the room takes no more players")
		}
		game.Players = append(game.Players, Player{Name: name, Seat: seat})
	}
	if _, err := r.state.AcceptSocket(w, req, actor.SocketOptions{Tags: []string{seat}}); err != nil {
		return err
	}
	return r.publish(ctx, game)
}

// SocketMessage implements actor.SocketMessenger: an answer.
func (r *Room) SocketMessage(ctx context.Context, socket actor.Socket, in actor.Message) error {
	game, err := r.load(ctx)
	if err != nil {
		return err
	}
	var answer struct{ Number, Choice int }
	_ = json.Unmarshal(in.Data, &answer) // what is no answer counts as one to question 0, which is never open
	if game.answer(game.player(socket.Tags()[0]), answer.Number, answer.Choice) {
		return r.publish(ctx, game)
	}
	now, err := frame(game)
	if err != nil {
		return err
	}
	return socket.Send(ctx, now)
}

// Alarm implements actor.Alarmer: the time of a question is over, or that of the room.
func (r *Room) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	game, err := r.load(ctx)
	switch {
	case err != nil:
		return err
	case game.Over:
		return r.state.Storage().DeleteAll(ctx)
	case game.Number == len(game.Questions):
		return r.finish(ctx, game.Players)
	}
	game.ask()
	return r.publish(ctx, game)
}

// finish enters the points in the leaderboard of the day, and ends the quiz.
func (r *Room) finish(ctx context.Context, players []Player) error {
	// If a call fails the alarm rings again. Left alone, it would give up after six times.
	if err := r.state.Storage().SetAlarm(ctx, time.Now().Add(retryAfter)); err != nil {
		return err
	}
	boards, err := r.state.Namespace("Leaderboard")
	if err != nil {
		return err
	}
	board, err := boards.Named(time.Now().UTC().Format(time.DateOnly))
	if err != nil {
		return err
	}
	ranks := make(map[string]int)
	for _, p := range players {
		ranks[p.Seat], err = actor.Invoke[int](ctx, board, "record", Result{Player: p.Name, Points: p.Points, Room: r.state.ID().String()})
		if refused, ok := errors.AsType[*actor.Error](err); ok && refused.Code == tooLow {
			continue // an answer as good as a rank; any other error means that it has to be tried again
		}
		if err != nil {
			return err
		}
	}
	// Other events ran while the calls were under way, so the game may have changed.
	game, err := r.load(ctx)
	if err != nil {
		return err
	}
	for i := range game.Players {
		game.Players[i].Rank = ranks[game.Players[i].Seat]
	}
	game.Over, game.Next = true, time.Now().Add(resultLife)
	return r.publish(ctx, game)
}
