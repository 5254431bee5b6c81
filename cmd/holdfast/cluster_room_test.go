package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// roomObject is a chat class that numbers, stores and broadcasts each message.
//
//	GET /     a socket, with ?as=NAME; receives "at N", then all messages after N
//	  WORD    broadcasts "N NAME WORD"
//	GET /log  {"messages":["NAME WORD", …],"left":{NAME: times}}
type roomObject struct {
	state   *actor.State
	storage *actor.Storage
	last    int64
}

// roomLog is a room's stored history.
type roomLog struct {
	Messages []string
	Left     map[string]int // close events by client name
}

func newRoom(ctx context.Context, state *actor.State) (http.Handler, error) {
	r := &roomObject{state: state, storage: state.Storage()}
	var err error
	r.last, _, err = actor.Get[int64](ctx, r.storage, "last")
	return r, err
}

// ServeHTTP implements http.Handler.
func (r *roomObject) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if q.URL.Path == "/log" {
		log, err := r.log(q.Context())
		if err = errors.Join(err, json.NewEncoder(w).Encode(log)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		return
	}
	socket, err := r.state.AcceptSocket(w, q, actor.SocketOptions{Tags: []string{q.URL.Query().Get("as")}})
	if err == nil {
		err = socket.SendText(q.Context(), fmt.Sprint("at ", r.last))
	}
	switch {
	case errors.Is(err, actor.ErrSocketClosed): // the gateway lost its link to this node
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// SocketMessage implements actor.SocketMessenger.
func (r *roomObject) SocketMessage(ctx context.Context, socket *actor.Socket, message actor.Message) error {
	r.last++
	line := socket.Tags()[0] + " " + string(message.Data)
	return errors.Join(
		actor.Put(ctx, r.storage, "last", r.last), actor.Put(ctx, r.storage, fmt.Sprintf("said/%09d", r.last), line),
		r.state.Broadcast(ctx, actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, "%d %s", r.last, line)}, actor.BroadcastOptions{}))
}

// SocketClose implements actor.SocketCloser.
func (r *roomObject) SocketClose(ctx context.Context, socket *actor.Socket, _ actor.CloseInfo) error {
	key := "left/" + socket.Tags()[0]
	times, _, err := actor.Get[int](ctx, r.storage, key)
	return errors.Join(err, actor.Put(ctx, r.storage, key, times+1))
}

func (r *roomObject) log(ctx context.Context) (roomLog, error) {
	log := roomLog{Left: make(map[string]int)}
	said, err := actor.List[string](ctx, r.storage, actor.ListOptions{Prefix: "said/"})
	for _, e := range said {
		log.Messages = append(log.Messages, e.Value)
	}
	left, err2 := actor.List[int](ctx, r.storage, actor.ListOptions{Prefix: "left/"})
	for _, e := range left {
		log.Left[strings.TrimPrefix(e.Key, "left/")] = e.Value
	}
	return log, errors.Join(err, err2)
}

// check compares a connection's transcript with the log.
func (l roomLog) check(s *chatConn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	wrong := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("%v: "+format, append([]any{s}, args...)...))
	}
	lived := s.generations.isCurrent(s.gateway, s.generation)
	if s.ended != nil && !s.excused && !s.left {
		wrong("the socket was closed: %w", s.ended)
	}
	var mine []string
	for _, line := range l.Messages {
		if word, ok := strings.CutPrefix(line, s.name+" "); ok {
			mine = append(mine, word)
		}
	}
	switch {
	case len(mine) > len(s.sent) || !slices.Equal(mine, s.sent[:len(mine)]):
		wrong("sent %q, and the room has %q: want each once, in order", s.sent, mine)
	case lived && len(mine) < len(s.sent):
		wrong("sent %d messages, and the room has %d", len(s.sent), len(mine))
	}
	if times := l.Left[s.name]; times > 1 || s.left && lived && times == 0 {
		wrong("the room received %d close events; client closed: %v", times, s.left)
	}
	if s.at < 0 {
		return errors.Join(errs...)
	}
	if s.at > int64(len(l.Messages)) {
		wrong("joined at %d, and the room has %d", s.at, len(l.Messages))
		return errors.Join(errs...)
	}
	follows := l.Messages[s.at:]
	for i, frame := range s.received {
		if i >= len(follows) || frame != fmt.Sprintf("%d %s", s.at+int64(i)+1, follows[i]) {
			wrong("joined at %d and received %q as number %d", s.at, frame, s.at+int64(i)+1)
			return errors.Join(errs...)
		}
	}
	if s.ended == nil && len(s.received) < len(follows) {
		wrong("joined at %d and received %d of the %d that followed", s.at, len(s.received), len(follows))
	}
	return errors.Join(errs...)
}
