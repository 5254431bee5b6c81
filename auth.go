package holdfast

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/holdfast-dev/holdfast/transport"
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
	// Worker gives a handler of HTTPConfig.Middleware the name by which rules know it. Only a rule with
	// "worker": "*" covers a handler without a name.
	Worker = transport.Worker
)

// ErrAuthUnavailable is for an [Authenticator] that cannot decide, for example because its database
// is down. The client gets status 503 instead of 401.
var ErrAuthUnavailable = problem.ErrAuthUnavailable

// Revoke rejects the credentials that a subject has been issued so far, and closes the subject's
// WebSockets on all nodes. The revocation is durable when Revoke returns. The subject of an API key is
// "key:NAME", and any other subject is a user. Errors have type [*admin.Error].
func (n *Node) Revoke(ctx context.Context, subject string) error {
	_, err := n.node.Admin().Revoke(ctx, subject, true)
	return err
}

func (c Config) validateAuth() error {
	if through := c.Exposure(); c.Auth == nil && through != "" {
		return fieldError("Auth", "is required, because other machines can reach the node through %s. Choose how clients are "+
			"authenticated, or set Auth.Disabled to let everyone call every object", through)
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

// Exposure names a way in which other machines can reach the public listener, or returns "" if the
// configuration shows none. A public host name or a proxy exposes even a loopback address.
func (c Config) Exposure() string {
	address := c.HTTPAddr
	if l := c.Platform.HTTPListener; l != nil {
		address = ""
		if tcp, ok := l.Addr().(*net.TCPAddr); ok {
			address = tcp.String()
		}
	}
	switch {
	case isExposed(address):
		return "the address " + address
	case len(c.HTTP.Hosts) > 0:
		return "the public host " + c.HTTP.Hosts[0]
	case len(c.HTTP.TrustedProxies) > 0:
		return "the proxy at " + c.HTTP.TrustedProxies[0]
	}
	return ""
}

// isExposed reports whether a valid listen address may be reachable from other machines.
func isExposed(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return err == nil && host != "localhost" && !ip.Unmap().IsLoopback()
}
