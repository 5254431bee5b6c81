// Command accounts lets a guest link an account of an identity provider, and be the same guest on another device.
// Run it with --auth-issuer and --auth-audience; see docs/guides/authentication.md.
package main

import (
	"context"
	_ "embed"
	"errors"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

//go:embed rules.json
var rules string

func main() {
	cmd.Main(cmd.Program{Classes: classes(), Auth: "guests,jwt", Rules: rules, Routes: routes})
}

// Account is named after a provider's account, and holds the subject of the guest that has linked it. No rule
// names the class, so only the routes reach it.
type Account struct{ state actor.State }

const (
	link    actor.MethodRef[string, string]   = "link"
	unlink  actor.MethodRef[struct{}, bool]   = "unlink"
	guestOf actor.MethodRef[struct{}, string] = "guest"
)

// Link stores the guest unless there is one, and returns the stored guest.
func (a *Account) Link(ctx context.Context, guest string) (string, error) {
	if first, err := a.Guest(ctx, struct{}{}); first != "" || err != nil {
		return first, err
	}
	return guest, actor.Put(ctx, a.state.Storage(), "guest", guest)
}

// Unlink forgets the guest, and reports whether there was one.
func (a *Account) Unlink(ctx context.Context, _ struct{}) (bool, error) {
	return a.state.Storage().Delete(ctx, "guest")
}

// Guest returns the guest's subject, or "".
func (a *Account) Guest(ctx context.Context, _ struct{}) (string, error) {
	guest, _, err := actor.Get[string](ctx, a.state.Storage(), "guest")
	return guest, err
}

func classes() map[string]actor.Class {
	newAccount := func(_ context.Context, state actor.State) (*Account, error) { return &Account{state}, nil }
	return map[string]actor.Class{
		"Account": actor.ClassOf(newAccount,
			actor.Method(link, (*Account).Link), actor.Method(unlink, (*Account).Unlink), actor.Method(guestOf, (*Account).Guest)),
		"Counter": objects.Classes()["Counter"], // stands for the player's data
	}
}

func routes(node *holdfast.Node, mux *http.ServeMux) {
	mux.HandleFunc("POST /link", func(w http.ResponseWriter, r *http.Request) { serveLink(node, w, r) })
	mux.HandleFunc("POST /unlink", func(w http.ResponseWriter, r *http.Request) { serveUnlink(node, w, r) })
	mux.HandleFunc("POST /sign-in", func(w http.ResponseWriter, r *http.Request) { serveSignIn(node, w, r) })
}

// serveLink is called with the provider's token, and the guest's device secret as the body. A guest's token would
// not do: whoever stole one could link an account, and keep the guest after the token has expired.
func serveLink(node *holdfast.Node, w http.ResponseWriter, r *http.Request) {
	account := actor.IdentityOf(r.Context())
	secret, readErr := io.ReadAll(io.LimitReader(r.Body, 1<<10))
	guest, err := holdfast.GuestSubject(string(secret))
	if readErr != nil || err != nil || account.Issuer == holdfast.ClusterIssuer {
		http.Error(w, "Send a token of the identity provider, and the device secret.", http.StatusBadRequest)
		return
	}
	switch linked, err := link.Call(r.Context(), node.Object("Account", account.Key()), guest); {
	case err != nil: // the outcome may be unknown, but linking twice is harmless
		http.Error(w, "Try again.", http.StatusServiceUnavailable)
	case linked != guest:
		http.Error(w, "The account belongs to another player.", http.StatusConflict)
	}
}

// serveUnlink is called with the provider's token. It lets the user undo a link that a thief of that token has made.
func serveUnlink(node *holdfast.Node, w http.ResponseWriter, r *http.Request) {
	if _, err := unlink.Call(r.Context(), node.Object("Account", actor.IdentityOf(r.Context()).Key()), struct{}{}); err != nil {
		http.Error(w, "Try again.", http.StatusServiceUnavailable)
	}
}

// serveSignIn is called with the provider's token, and responds with a token of the linked guest.
func serveSignIn(node *holdfast.Node, w http.ResponseWriter, r *http.Request) {
	account := actor.IdentityOf(r.Context())
	guest, err := guestOf.Call(r.Context(), node.Object("Account", account.Key()), struct{}{})
	var token string
	if guest != "" {
		token, err = node.IssueToken(guest, nil)
	}
	switch {
	case errors.Is(err, holdfast.ErrRevoked):
		http.Error(w, "The player is banned.", http.StatusForbidden)
	case err != nil:
		http.Error(w, "Try again.", http.StatusServiceUnavailable)
	case guest == "":
		http.Error(w, "The account is not linked.", http.StatusNotFound)
	default:
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, token) // fails only if the client is gone
	}
}
