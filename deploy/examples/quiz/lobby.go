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
	roomSize = 3                // players in a full room
	maxWait  = 10 * time.Second // wait before starting with fewer players
)

//go:embed index.html
var page []byte

// Lobby groups waiting players into rooms. It sends each player a room URL and closes the
// WebSocket. Holdfast stores the list of sockets, so the lobby needs no other state.
//
//	GET /             the game's web page
//	GET /?player=ada  a WebSocket that receives a URL such as /ids/Room/…?player=ada&…
type Lobby struct{ state actor.State }

// NewLobby activates a lobby.
func NewLobby(_ context.Context, state actor.State) (*Lobby, error) {
	return &Lobby{state}, nil
}

// ServeHTTP implements http.Handler.
func (l *Lobby) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") == "" {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Write(page)
		return
	}
	if err := l.join(w, r); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (l *Lobby) join(w http.ResponseWriter, r *http.Request) error {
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
		return l.state.Storage().SetAlarm(ctx, time.Now().Add(maxWait))
	}
	return nil
}

// Alarm implements actor.AlarmHandler. After maxWait, it starts a room with whoever is waiting.
func (l *Lobby) Alarm(ctx context.Context, _ actor.AlarmInfo) error { return l.makeRoom(ctx) }

// makeRoom sends all waiting players to a new room. The room is created when the first player connects.
func (l *Lobby) makeRoom(ctx context.Context) error {
	// Write first: messages sent after a write in the same event survive a failover.
	if err := l.state.Storage().DeleteAlarm(ctx); err != nil {
		return err
	}
	waiting, err := l.state.Sockets(ctx, "")
	if err != nil {
		return err
	}
	room := "/ids/Room/" + l.state.NewObject("Room").ID().String()
	for _, socket := range waiting {
		// The key has two uses. As the seat token, it identifies the player to the room. As the
		// session key, it resumes the socket after a reconnect.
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
