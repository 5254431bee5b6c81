package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// AuthConfig selects how clients are authenticated and authorized. Unless Disabled is set, it needs
// rules and at least one of Guests, IssuedTokens, JWT, KeysFile and Authenticator. See docs/guides/authentication.md.
type AuthConfig struct {
	// Disabled lets every client call every object. No other field may be set.
	Disabled bool

	// Rules holds the authorization rules as JSON.
	Rules string
	// RulesFile is the path of rules that replace Rules. It is reloaded when it changes.
	RulesFile string

	// Guests lets anyone sign in with a random secret, which determines a subject that starts with "guest:".
	// It implies IssuedTokens.
	Guests bool
	// IssuedTokens accepts the tokens of [Node.IssueToken].
	IssuedTokens bool
	// TokenLifetime is how long those tokens and the tokens of guests are valid, from 5 s to 24 hours.
	// Default: 15 minutes.
	TokenLifetime time.Duration
	// JWT, if set, accepts JSON Web Tokens.
	JWT *JWTConfig
	// KeysFile is the path of the hashed API keys. It is reloaded when it changes.
	KeysFile string
	// Authenticator, if set, is asked about every request that has neither a valid JWT nor a valid
	// API key.
	Authenticator Authenticator
	// Cookie names a cookie that holds the token of requests without a bearer token.
	Cookie string
}

// JWTConfig describes the tokens to accept. A token must have the claims sub and exp. If neither
// JWKS nor SecretFile is set, the keys are found by OpenID Connect discovery at Issuer.
type JWTConfig struct {
	// Issuer and Audience must match the claims iss and aud. They are required, except that both
	// default to "holdfast" with SecretFile.
	Issuer, Audience string
	// JWKS is the URL or file path of the issuer's public keys. A URL must use HTTPS unless its host
	// is a loopback address.
	JWKS string
	// SecretFile is the path of a shared secret of at least 32 bytes, for tokens signed with HS256.
	// It is reloaded when it changes.
	SecretFile string
	// Claims names the claims to copy to actor.Identity. Rules can use all claims.
	Claims []string
	// MaxLifetime is the longest accepted time between a token's iat and exp. Default: 24 hours.
	MaxLifetime time.Duration
}

// An Authenticator identifies the client of a request. token is the request's bearer token, or
// empty. When a WebSocket refreshes its token, r has the headers of the handshake.
//
// It returns the zero Credential if the request has no credential. An error rejects the request
// with status 401, or with 503 if the error wraps [ErrAuthUnavailable]. The error's text is
// neither logged nor sent, because it may quote the credential. Results are not cached.
type Authenticator func(r *http.Request, token string) (Credential, error)

// Credential is the result of authentication.
type Credential struct {
	Identity actor.Identity
	// IssuedAt is compared with the time at which the subject was revoked. If it is zero, the
	// credential is rejected for as long as the subject is on the revocation list.
	IssuedAt time.Time
	// Expires is when the credential's WebSockets are closed. Zero means never.
	Expires time.Time
}

// Worker gives a handler of HTTPConfig.Route the name by which rules know it. Only a rule with
// "worker": "*" covers a handler without a name.
type Worker struct {
	http.Handler

	Name string
}

// Enabled reports whether c, which may be nil, authenticates clients.
func (c *AuthConfig) Enabled() bool { return c != nil && !c.Disabled }

func (c *AuthConfig) authConfig() *auth.Config {
	if c == nil {
		return nil
	}
	a := &auth.Config{
		Disabled: c.Disabled, Rules: c.Rules, RulesFile: c.RulesFile, Guests: c.Guests, IssuedTokens: c.IssuedTokens,
		TokenLifetime: c.TokenLifetime, JWT: (*auth.JWTConfig)(c.JWT), KeysFile: c.KeysFile, Cookie: c.Cookie,
	}
	if c.Authenticator != nil {
		a.Authenticator = func(r *http.Request, token string) (auth.Credential, error) {
			credential, err := c.Authenticator(r, token)
			return auth.Credential(credential), err
		}
	}
	return a
}

// ErrAuthUnavailable is for an [Authenticator] that cannot decide, for example because its database
// is down. The client gets status 503 instead of 401.
var ErrAuthUnavailable = problem.ErrAuthUnavailable

// ErrRevoked means that a subject has been revoked; see [Node.Revoke].
var ErrRevoked = problem.ErrTokenRevoked

// ClusterIssuer is the issuer in the identity of a guest, and of a client with a token of [Node.IssueToken].
const ClusterIssuer = auth.ClusterIssuer

// IssueToken returns a token for a subject, which all nodes accept for AuthConfig.TokenLifetime. It requires
// AuthConfig.Guests or IssuedTokens, and does no I/O. If the subject is a guest's, the token has that guest's
// identity. Rules and handlers see the claims, which may be nil and may take 2 KiB as JSON.
//
// Rules do not tell equal subjects of different issuers apart, so never let a client choose the subject.
// The error wraps [ErrRevoked] for a revoked guest, and [actor.ErrIdentity] for an invalid or reserved subject.
func (n *Node) IssueToken(subject string, claims map[string]any) (string, error) {
	token, err := n.node().Auth().IssueToken(subject, claims)
	if err != nil {
		return "", fmt.Errorf("holdfast: issue a token: %w", err)
	}
	return token, nil
}

// GuestSubject returns the subject of the guest that has a device secret. Require the secret for what must not
// be possible with a stolen token, such as linking an account. It fails if sign-in would refuse the secret.
func GuestSubject(secret string) (string, error) {
	subject, err := auth.GuestSubject(secret)
	if err != nil {
		return "", fmt.Errorf("holdfast: invalid device secret: %w", err)
	}
	return subject, nil
}

// Revoke rejects the credentials that a subject has been issued so far, and closes the subject's
// WebSockets on all nodes. The revocation is durable when Revoke returns. The subject of an API key is
// "key:NAME", and any other subject is a user. A key or guest stays revoked until an operator undoes that.
func (n *Node) Revoke(ctx context.Context, subject string) error {
	_, err := n.node().Admin().Revoke(ctx, subject, true)
	return err
}

func (c Config) validateAuth() error {
	if through := c.Exposure(); c.Auth == nil && through != "" {
		return fieldError("Auth", "is required, because other machines can reach the node through %s. Choose how clients are "+
			"authenticated, or set Auth.Disabled to let everyone call every object", through)
	}
	var errs []error
	for _, invalid := range c.Auth.authConfig().Check() {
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
