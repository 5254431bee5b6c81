package objects

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
)

// errFormat is the reply to a malformed socket message.
var errFormat = &clientError{http.StatusBadRequest, "Invalid message format"}

func isUpgrade(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
}

func accept(state actor.State, w http.ResponseWriter, r *http.Request, opt actor.SocketOptions) (actor.Socket, error) {
	socket, err := state.AcceptSocket(w, r, opt)
	switch {
	case errors.Is(err, actor.ErrNotUpgrade):
		return nil, &clientError{http.StatusBadRequest, "Expected a WebSocket handshake"}
	case errors.Is(err, actor.ErrTooManySockets):
		return nil, &clientError{http.StatusServiceUnavailable, "Too many connections"}
	}
	return socket, err
}

func readMessage(message actor.Message) (jsonObject, error) {
	if message.Kind != actor.Text {
		return nil, errFormat
	}
	return parseObject(message.Data)
}

func send(ctx context.Context, socket actor.Socket, value any) error {
	return limitAs(socket.Send(ctx, jsonMessage(value)), errFormat)
}

// broadcast sends a value as JSON to all sockets except the given ones.
func broadcast(ctx context.Context, state actor.State, value any, except ...actor.Socket) error {
	return limitAs(state.Broadcast(ctx, jsonMessage(value), actor.BroadcastOptions{Except: except}), errFormat)
}

func jsonMessage(value any) actor.Message {
	return actor.Message{Kind: actor.Text, Data: encode(value)}
}

type typeOnlyMessage struct {
	Type string `json:"type"`
}

// errorMessage is the reply to a rejected socket message.
type errorMessage struct {
	Type    string `json:"type"`
	Message string `json:"message"`
}

// sendError reports a clientError or requestBodyError to the sender of a message. Like respondError, it
// panics on any other error.
func sendError(ctx context.Context, socket actor.Socket, err error) error {
	var rejection *clientError
	var body *requestBodyError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &body), errors.Is(err, errInvalid):
		rejection = errFormat
	case !errors.As(err, &rejection):
		panic(err)
	}
	return send(ctx, socket, errorMessage{"error", rejection.text})
}
