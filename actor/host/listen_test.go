package host_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestListenHearsAfterItsEventHasEnded(t *testing.T) {
	var d, server diary
	dial := func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		socket, _, err := stub(t, s, "callee").Dial(r.Context(), request("GET", "/accept", nil))
		if err != nil {
			return err
		}
		for _, text := range []string{"one", "two", "bye"} {
			err = errors.Join(err, socket.Send(r.Context(), actor.Message{Kind: actor.Text, Data: []byte(text)}))
		}
		return errors.Join(err, socket.Listen(r.Context(), func(ctx context.Context, m actor.Message, end error) {
			code, _, _ := actor.IsSocketClosed(end)
			d.add("%s:%d:%v", m.Data, code, s.Storage().Put(ctx, "heard", m.Data))
		}))
	}
	class := chatty(&server, behavior{
		serve: routes{"/dial": dial, "/accept": accept}.serve,
		message: func(ctx context.Context, _ actor.State, socket actor.Socket, text string) error {
			if text == "bye" {
				return socket.Close(ctx, 4000, "")
			}
			return socket.Send(ctx, actor.Message{Kind: actor.Text, Data: []byte(text)})
		},
	}).class()
	inBubble(t, class, func(b *bubble) {
		b.wantBody(b.begin("/dial", ""), "the call", "")
		d.want(t, "one:0:<nil> two:0:<nil> :4000:<nil>")
	})
}
