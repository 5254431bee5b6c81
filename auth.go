package holdfast

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Types for Config.Auth. See docs/guides/authentication.md.
type (
	// AuthConfig selects how clients are authenticated and what they may access.
	AuthConfig = auth.Config
	// JWTConfig describes the JSON Web Tokens that a node accepts.
	JWTConfig = auth.JWTConfig
	// Authenticator is a function that identifies the client of a request.
	Authenticator = auth.Authenticator
	// Credential is the result of an [Authenticator].
	Credential = auth.Credential
)

// ErrAuthUnavailable is for an [Authenticator] that cannot decide, for example because its database
// is down. The client gets status 503 instead of 401.
var ErrAuthUnavailable = problem.ErrAuthUnavailable

// Revoke rejects the credentials that a subject has been issued so far, and closes the subject's
// WebSockets on all nodes. The revocation is durable when Revoke returns. Errors have type [*admin.Error].
func (n *Node) Revoke(ctx context.Context, subject string) error {
	_, err := n.node.Admin().Revoke(ctx, subject)
	return err
}

func (c Config) validateAuth() error {
	if c.Auth == nil && c.HTTPAddr != "" && isExposed(c.HTTPAddr) {
		return fieldError("Auth", "is required, because other machines can reach %s. Choose how clients are authenticated, "+
			"or set Auth.Disabled to let everyone call every object", c.HTTPAddr)
	}
	var errs []error
	for _, invalid := range c.Auth.Check() {
		errs = append(errs, &FieldError{Field: "Auth." + invalid.Field, Err: invalid.Err})
	}
	if c.Auth != nil && c.Auth.Cookie != "" && slices.Contains(c.HTTP.Origins, "*") {
		errs = append(errs, fieldError("Auth.Cookie", "cannot be used if all origins are allowed: list the origins of your pages"))
	}
	return errors.Join(errs...)
}

// isExposed reports whether a valid listen address may be reachable from other machines.
func isExposed(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return err == nil && host != "localhost" && !ip.Unmap().IsLoopback()
}
