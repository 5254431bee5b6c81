package host_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// repeater answers each message with the result of a call. The message "repeatable" makes that call repeatable.
type repeater struct{ state actor.State }

const repeat actor.MethodRef[string, string] = "repeat"

func (r *repeater) open(ctx context.Context, socket actor.Socket) error {
	if r.state.Name() == "broken" {
		return errors.New("broken")
	}
	return socket.SendText(ctx, "welcome")
}

func (r *repeater) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	if string(message.Data) == "repeatable" {
		ctx = actor.Repeatable(ctx)
	}
	text, err := repeat.Call(ctx, r.state.Object("Repeater", "other"), string(message.Data))
	return errors.Join(err, socket.SendText(ctx, text))
}

func repeaterClass(more ...actor.MethodOf[*repeater]) actor.Class {
	return actor.ClassOf(func(_ context.Context, state actor.State) (*repeater, error) { return &repeater{state}, nil },
		append(more, actor.OnSocket((*repeater).open),
			actor.Method(repeat, func(_ *repeater, _ context.Context, text string) (string, error) { return text, nil }))...)
}

func TestOnSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Repeater": repeaterClass()}})
		gateway := n.NewGateway()
		socket, broken := gateway.Dial(n.Target("Repeater", "a"), "/"), gateway.Dial(n.Target("Repeater", "broken"), "/")
		synctest.Wait()
		if got := strings.Join(socket.Received(), " "); got != "welcome" {
			t.Errorf("the socket got %q, want welcome", got)
		}
		if info, _ := broken.Closed(); info.Code != 1011 {
			t.Errorf("after an error, the socket is closed with %d, want 1011", info.Code)
		}
		for path, want := range map[string]int{"/": http.StatusBadRequest, "/other": http.StatusNotFound} {
			resp, body, err := n.StartCall(n.Target("Repeater", "a"), http.MethodGet, path, "").Wait()
			if err != nil || resp.StatusCode != want {
				t.Errorf("GET %s = %s, %v, want status %d", path, body, err, want)
			}
		}
	})
	if twice := repeaterClass(actor.OnSocket((*repeater).open)); twice.Validate("Repeater") == nil {
		t.Error("a class with two socket methods is valid")
	}
}

func TestRepeatableCallNeedsNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Repeater": repeaterClass()}})
		socket := n.NewGateway().Dial(n.Target("Repeater", "a"), "/")
		n.Committer.Hold()
		for _, text := range []string{"repeatable", "ordinary"} {
			if err := socket.Send(text); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := strings.Join(socket.Received(), " "); got != "welcome repeatable" {
			t.Errorf("without commits, the socket got %q, want only the reply to the repeatable call", got)
		}
		n.Committer.Release()
		synctest.Wait()
		if got := strings.Join(socket.Received(), " "); got != "welcome repeatable ordinary" {
			t.Errorf("the socket got %q, want both replies", got)
		}
	})
}
