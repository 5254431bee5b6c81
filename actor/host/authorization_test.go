package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// guarded is an object whose Authorize method is given by the test.
type guarded struct {
	state     actor.State
	authorize func(context.Context, actor.State, actor.Access) error
}

func (g *guarded) Authorize(ctx context.Context, access actor.Access) error {
	return g.authorize(ctx, g.state, access)
}

func (g *guarded) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "handled")
}

func guardedClass(authorize func(context.Context, actor.State, actor.Access) error) actor.Class {
	return actor.Class{New: func(_ context.Context, state actor.State) (http.Handler, error) {
		return &guarded{state, authorize}, nil
	}}
}

func TestAuthorizeHasNoEffects(t *testing.T) {
	var seen []actor.Access
	o := actortest.NewObject(t, guardedClass(func(ctx context.Context, state actor.State, access actor.Access) error {
		seen = append(seen, access)
		if err := state.Yield(ctx, func() {}); !errors.Is(err, actor.ErrInTransaction) {
			t.Errorf("Yield() = %v, want ErrInTransaction", err)
		}
		if access.Path == "/broken" {
			return errors.New("no member list")
		}
		return state.Storage().Put(ctx, "key", []byte("value"))
	}), nil)
	alice := actor.Identity{Subject: "alice"}
	o.SetIdentity(alice)
	if _, got, err := o.CallAsObject("PUT", "/a%20b", ""); got != "handled" || len(o.Stored()) > 0 {
		t.Errorf("response %q, %v, storage %v; want the handler to run and nothing to be stored", got, err, o.Stored())
	}
	if _, got, err := o.Call("GET", "/broken", ""); !errors.As(err, new(*actor.FaultError)) {
		t.Errorf("after Authorize has failed: response %q, %v; want a FaultError", got, err)
	}
	want := []actor.Access{
		{Identity: alice, Kind: actor.AccessRequest, Method: "PUT", Path: "/a b", FromObject: true},
		{Identity: alice, Kind: actor.AccessRequest, Method: "GET", Path: "/broken"},
	}
	if fmt.Sprint(seen) != fmt.Sprint(want) {
		t.Errorf("Authorize saw %v, want %v", seen, want)
	}
}

func TestErrorsDoNotRevealInternalMethods(t *testing.T) {
	nothing := func(struct{}, context.Context, int) (int, error) { return 0, nil }
	class := actor.ClassOf(func(context.Context, actor.State) (struct{}, error) { return struct{}{}, nil },
		actor.Method("open", nothing), actor.Method("secret", nothing).Internal())
	o := actortest.NewObject(t, class, nil)
	for _, path := range []string{"/missing", "/secret"} {
		if status, got, _ := o.Call("GET", path, ""); status != http.StatusNotFound || !strings.Contains(got, `methods: [\"open\"].`) {
			t.Errorf("GET %s = %d %s, want 404 with only the public method", path, status, got)
		}
	}
}
