package main

import (
	"context"
	"crypto/rand"
	_ "embed" // index.html
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	roomSize = 3                // players who make a room at once
	patience = 10 * time.Second // after which fewer do
)

//go:embed index.html
var page []byte

// Lobby matches players. A player is a WebSocket that waits: it gets the address of a room, and
// is closed. Sockets are stored with their object, so the lobby needs no other state.
//
//	GET /             the page of the game
//	GET /?player=ada  with a WebSocket: the address of a room, as /ids/Room/…?player=ada&…
type Lobby struct{ state actor.State }

// NewLobby brings a lobby to life.
func NewLobby(_ context.Context, state actor.State) (http.Handler, error) {
	return &Lobby{state}, nil
}

// ServeHTTP implements http.Handler.
func (l *Lobby) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") == "" {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Write(page)
		return
	}
	if err := l.enter(w, r); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (l *Lobby) enter(w http.ResponseWriter, r *http.Request) error {
	ctx, name := r.Context(), r.URL.Query().Get("player")
	if err := checkName(name); err != nil {
		return err
	}
	if _, err := l.state.AcceptSocket(w, r, actor.SocketOptions{Tags: []string{name}}); err != nil {
		return err
	}
	waiting, err := l.state.Sockets(ctx, "")
	switch {
	case err != nil:
		return err
	case len(waiting) == roomSize:
		return l.makeRoom(ctx)
	case len(waiting) == 1:
		return l.state.Storage().SetAlarm(ctx, time.Now().Add(patience))
	}
	return nil
}

// Alarm implements actor.Alarmer: those who wait have waited long enough.
func (l *Lobby) Alarm(ctx context.Context, _ actor.AlarmInfo) error { return l.makeRoom(ctx) }

// makeRoom sends all who wait to a new room. The room comes to life with the first of them.
func (l *Lobby) makeRoom(ctx context.Context) error {
	// What is sent after a write of the same event arrives even if the node dies now.
	if err := l.state.Storage().DeleteAlarm(ctx); err != nil {
		return err
	}
	rooms, err := l.state.Namespace("Room")
	if err != nil {
		return err
	}
	waiting, err := l.state.Sockets(ctx, "")
	if err != nil {
		return err
	}
	room := "/ids/Room/" + rooms.Unique().ID().String()
	for _, socket := range waiting {
		// One secret for two things: by the seat the room knows the player, by the session
		// key Holdfast gives a player who has lost the connection the same socket again.
		key := rand.Text()
		query := url.Values{"player": socket.Tags(), "seat": {key}, actor.SessionParameter: {key}}
		if err := socket.SendText(ctx, room+"?"+query.Encode()); err != nil {
			return err
		}
		if err := socket.Close(ctx, 1000, "your room is ready"); err != nil {
			return err
		}
	}
	return nil
}
