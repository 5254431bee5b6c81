package actor_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

type wrongMessage struct{}

func (wrongMessage) SocketMessage(context.Context, actor.Socket, []byte) error { return nil }

type wrongAuthorize struct{}

func (wrongAuthorize) Authorize(context.Context, actor.Access) (bool, error) { return false, nil }

type misspelledAuthorize struct{}

func (misspelledAuthorize) Authorise(context.Context, actor.Access) error { return nil }

type wrongServe struct{}

func (wrongServe) ServeHTTP(http.ResponseWriter, *http.Request) error { return nil }

type pointerAlarm struct{}

func (*pointerAlarm) Alarm(context.Context, actor.AlarmInfo) error { return nil }

// account has a typed method with the name of an optional one.
type account struct{}

func (account) AfterDeactivate(context.Context, string) (bool, error) { return true, nil }

func classOf[T any](methods ...actor.MethodOf[T]) actor.Class {
	return actor.ClassOf(func(context.Context, actor.State) (object T, _ error) { return object, nil }, methods...)
}

func TestValidateFindsMethodsThatAreNeverCalled(t *testing.T) {
	for i, c := range []struct {
		class actor.Class
		want  string // empty for a valid class
	}{
		{classOf[*wrongMessage](), "want SocketMessage(context.Context, actor.Socket, actor.Message) error"},
		{classOf[wrongAuthorize](), "want Authorize(context.Context, actor.Access) error"},
		{classOf[misspelledAuthorize](), "Authorise, which is never called: want Authorize("},
		{classOf[wrongServe](), "want ServeHTTP(http.ResponseWriter, *http.Request),"},
		{classOf[pointerAlarm](), "Alarm has a pointer receiver"},
		{classOf[account](), "want AfterDeactivate(error)"},
		{classOf(actor.Method("deactivate", account.AfterDeactivate)), ""},
		{classOf[*pointerAlarm](), ""},
		{classOf[http.Handler](), ""},
	} {
		if err := c.class.Validate("Room"); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("case %d: Validate() = %v, want %q", i, err, c.want)
		}
	}
}
