package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const resultTTL = time.Hour // how long a finished game is kept

// Room runs one quiz over WebSockets, timed by its alarm. Players receive a [View] after every
// change and send answers such as {"number":1,"choice":0}.
//
// A room keeps no state in memory. Every event loads and stores the game, so the next event can run
// on any node.
type Room struct{ state actor.State }

// NewRoom activates a room.
func NewRoom(_ context.Context, state actor.State) (*Room, error) {
	return &Room{state}, nil
}

func (r *Room) load(ctx context.Context) (Game, error) {
	game, _, err := actor.Get[Game](ctx, r.state.Storage(), "game")
	return game, err
}

// publish stores the game, sets the alarm and broadcasts the new view. Holdfast holds the broadcast
// until the writes have committed.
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

// ServeHTTP accepts a player's WebSocket. It does not run when a session resumes. A player whose
// session has expired is recognized by the seat token and keeps their points.
func (r *Room) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if err := r.join(w, req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (r *Room) join(w http.ResponseWriter, req *http.Request) error {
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
			return errors.New("the room is full or the quiz is over")
		}
		game.Players = append(game.Players, Player{Name: name, Seat: seat})
	}
	if _, err := r.state.AcceptSocket(w, req, actor.SocketOptions{Tags: []string{seat}}); err != nil {
		return err
	}
	return r.publish(ctx, game)
}

// SocketMessage implements actor.SocketMessageHandler. It handles a player's answer.
func (r *Room) SocketMessage(ctx context.Context, socket actor.Socket, in actor.Message) error {
	game, err := r.load(ctx)
	if err != nil {
		return err
	}
	var answer struct{ Number, Choice int }
	_ = json.Unmarshal(in.Data, &answer) // malformed JSON selects question 0, which is never open
	if game.answer(game.player(socket.Tags()[0]), answer.Number, answer.Choice) {
		return r.publish(ctx, game)
	}
	now, err := frame(game)
	if err != nil {
		return err
	}
	return socket.Send(ctx, now)
}

// Alarm implements actor.AlarmHandler. It advances to the next question or deletes a finished game.
func (r *Room) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	game, err := r.load(ctx)
	switch {
	case err != nil:
		return err
	case game.Over:
		return r.state.Storage().DeleteAll(ctx)
	case game.Recorded:
		return nil
	case game.Number == len(game.Questions):
		return r.record(ctx, game)
	}
	game.ask()
	return r.publish(ctx, game)
}

// record sends the scores to today's leaderboard, which answers by calling Finish. Both calls are durable.
func (r *Room) record(ctx context.Context, game Game) error {
	scores := Scores{Room: r.state.ID().String()}
	for _, p := range byPoints(game.Players) {
		scores.Results = append(scores.Results, Result{Player: p.Name, Points: p.Points})
	}
	if err := recordScores.Send(ctx, r.state.Object("Leaderboard", time.Now().UTC().Format(time.DateOnly)), scores); err != nil {
		return err
	}
	game.Recorded = true
	return actor.Put(ctx, r.state.Storage(), "game", game)
}

const finishQuiz actor.MethodRef[[]Result, struct{}] = "finish"

// Finish ends the quiz, with the players' ranks among the top results.
func (r *Room) Finish(ctx context.Context, top []Result) (none struct{}, err error) {
	game, err := r.load(ctx)
	if err != nil {
		return none, err
	}
	for i, p := range game.Players {
		game.Players[i].Rank = 1 + slices.Index(top, Result{Player: p.Name, Points: p.Points})
	}
	game.Over, game.Next = true, time.Now().Add(resultTTL)
	return none, r.publish(ctx, game)
}
