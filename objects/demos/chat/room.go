package chat

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"time"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	history         = 100     // messages
	maxMessageBytes = 8 << 10 // the page allows 1,000 characters, of up to 6 bytes in JSON
	closeInvalid    = 4000    // a close code
)

var userName = regexp.MustCompile(`^\P{Cc}{1,24}$`)

// Class returns the class of a room. A user opens a WebSocket to /?name=ada, and sends {"text":"hi"},
// or {} while typing. The room publishes both on the channel "chat", with "name" and "time" added.
func Class() actor.Class {
	class := actor.ClassOf(func(_ context.Context, state actor.State) (*room, error) { return &room{state}, nil })
	class.Channels = []actor.AnyChannel{posts}
	return class
}

type room struct{ state actor.State }

const posts actor.ChannelRef[post] = "chat"

type post struct {
	Name string `json:"name"`
	Text string `json:"text,omitempty"`
	Time int64  `json:"time"` // Unix time in milliseconds
}

// ServeHTTP accepts a user's WebSocket, with the user's name as its tag.
func (r *room) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	name := req.URL.Query().Get("name")
	listed := actor.SubscribeOptions{Member: name, Presence: []byte("{}"), WatchPresence: true}
	if !utf8.ValidString(name) || !userName.MatchString(name) {
		http.Error(w, "The user (?name=) needs a name of up to 24 printable characters.", http.StatusBadRequest)
	} else if socket, err := r.state.AcceptSocket(w, req, actor.SocketOptions{Tags: []string{name}}); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	} else if err := posts.Subscribe(req.Context(), socket, nil, listed); err != nil {
		panic(err) // discards the handler's writes; the client connects again
	}
}

// SocketMessage implements actor.SocketMessageHandler.
func (r *room) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	var p post
	if len(message.Data) > maxMessageBytes || json.Unmarshal(message.Data, &p) != nil {
		return socket.Close(ctx, closeInvalid, `Send {"text":"…"} of up to 8 KiB.`)
	}
	p.Name, p.Time = socket.Tags()[0], time.Now().UnixMilli()
	var opt actor.PublishOptions // that somebody is typing is not worth a write
	if p.Text != "" {
		opt.History = history
	}
	_, err := posts.Publish(ctx, r.state, p, opt)
	return err
}
