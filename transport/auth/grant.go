package auth

import (
	"context"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Grant is a client's permission to access one resource. It implements gateway.Grant.
type Grant struct {
	service   *Service
	resource  Resource
	client    netip.Addr
	handshake *http.Request // set only for an authenticated WebSocket, and only if there is an Authenticator

	principal atomic.Pointer[principal] // nil for an anonymous client
}

// Identity returns the client's identity.
func (g *Grant) Identity() actor.Identity {
	if p := g.principal.Load(); p != nil {
		return p.Identity
	}
	return actor.Identity{}
}

// IsAPIKey reports whether the client has presented an API key.
func (g *Grant) IsAPIKey() bool {
	p := g.principal.Load()
	return p != nil && p.apiKey != nil
}

// Expires returns when the credential expires, or the zero time.
func (g *Grant) Expires() time.Time {
	if p := g.principal.Load(); p != nil {
		return p.Expires
	}
	return time.Time{}
}

// Check returns the error with which the same request would be rejected now, or nil. It does not
// verify the signature again, so open sockets survive the rotation of signing keys.
func (g *Grant) Check() error { return g.service.permit(g.principal.Load(), &g.resource) }

// refreshTimeout limits an Authenticator's work on a refreshed token.
const refreshTimeout = 10 * time.Second

// Refresh replaces the credential with a token of the same identity. It ignores the token of an
// anonymous client. After an error the old credential stays in place.
func (g *Grant) Refresh(ctx context.Context, token string) error {
	old := g.principal.Load()
	if old == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	var r *http.Request
	if g.handshake != nil {
		r = g.handshake.Clone(ctx)
	}
	next, err := g.service.authenticate(r, token, g.client, false)
	switch {
	case err != nil:
		return err
	case next == nil || next.Identity.Key() != old.Identity.Key():
		return invalid("it belongs to another subject")
	}
	if err := g.service.permit(next, &g.resource); err != nil {
		return err
	}
	if next.Identity.Claims != old.Identity.Claims {
		return problem.ErrClaimsChanged // the object learns the new claims when the client resumes
	}
	g.principal.Store(next)
	return nil
}
