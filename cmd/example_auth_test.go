package cmd_test

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

// Room is a class that only its members may use.
type Room struct{ storage actor.Storage }

func NewRoom(_ context.Context, state actor.State) (*Room, error) { return &Room{state.Storage()}, nil }

func (r *Room) Authorize(ctx context.Context, access actor.Access) error {
	_, member, err := r.storage.Get(ctx, "member/"+access.Identity.Subject)
	if err == nil && !member {
		return actor.ErrForbidden
	}
	return err
}

func (r *Room) Greet(ctx context.Context, _ struct{}) (string, error) {
	id := actor.IdentityOf(ctx)
	return "Hello, " + id.Claims.Get("name") + " (" + id.Subject + ")", nil
}

// The application's own login sessions.
var sessions interface {
	Find(ctx context.Context, token string) (struct {
		User             string
		Created, Expires time.Time
	}, error)
}

func authenticate(r *http.Request, token string) (holdfast.Credential, error) {
	if token == "" {
		return holdfast.Credential{}, nil // anonymous
	}
	session, err := sessions.Find(r.Context(), token)
	if err != nil {
		return holdfast.Credential{}, err // 401, or 503 if it wraps holdfast.ErrAuthUnavailable
	}
	id := actor.Identity{Issuer: "shop", Subject: session.User}
	return holdfast.Credential{Identity: id, IssuedAt: session.Created, Expires: session.Expires}, nil
}

func logRequests(next http.Handler) http.Handler {
	log := slog.Default()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		log.Info("request", "method", r.Method, "path", r.URL.Path)
		next.ServeHTTP(w, r)
	})
}

func ExampleProgram_authentication() {
	classes := map[string]actor.Class{"Room": actor.ClassOf(NewRoom, actor.Method("greet", (*Room).Greet))}
	cmd.Main(cmd.Program{Classes: classes, Authenticator: authenticate, Middleware: logRequests})
}
