package transport

import (
	"errors"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	signInPath = "/holdfast/guest"
	// maxSignInBytes limits the body of a sign-in, which has a secret and a guest's token.
	maxSignInBytes = 4 << 10
)

// signIn exchanges a device secret for a token. It needs no rule, and writes nothing.
func (c *clientRequest) signIn(r *http.Request) error {
	service := c.server.cfg.Auth
	switch {
	case !service.AcceptsGuests():
		return problem.ErrNoGuests
	case r.Method != http.MethodPost:
		return problem.ErrMethod
	case c.Body == nil:
		return problem.ErrSignIn
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, c.Body, maxSignInBytes))
	if err != nil {
		return errors.Join(actor.ErrBody, err) // a timeout or an excess takes precedence
	}
	in, err := service.ParseSignIn(body)
	if err != nil {
		return err
	}
	if err := c.countSignIn(r, in); err != nil {
		return err
	}
	token, err := service.GuestToken(in)
	if err != nil {
		return err
	}
	c.Header().Set("Content-Type", "application/json")
	c.Header().Set("Cache-Control", "no-store")
	_, _ = c.Write(encodeLine(map[string]string{"subject": in.Guest.Subject, "token": token})) // fails only if the client is gone
	return nil
}
