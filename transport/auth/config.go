package auth

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Config selects how clients are authenticated and authorized. Unless Disabled is set, it needs
// RulesFile and at least one of JWT, KeysFile and Authenticator.
type Config struct {
	// Disabled lets every client call every object. No other field may be set.
	Disabled bool

	// RulesFile is the path of the authorization rules. It is reloaded when it changes.
	RulesFile string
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

// Defaults of a JWTConfig.
const (
	DefaultIssuer      = "holdfast" // also the default audience
	DefaultMaxLifetime = 24 * time.Hour
)

// An Authenticator identifies the client of a request. token is the request's bearer token, or
// empty. When a WebSocket refreshes its token, r has the headers of the handshake.
//
// It returns the zero Credential if the request has no credential. An error rejects the request
// with status 401, or with 503 if the error wraps holdfast.ErrAuthUnavailable. The error's text is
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

// Throttle limits the failed authentications of a client address.
type Throttle interface {
	// Allow is called before a token that is not known to be valid is verified. Its error rejects
	// the request.
	Allow(client netip.Addr) error
	// Failed is called for each token that is rejected as invalid.
	Failed(client netip.Addr)
}

// Enabled reports whether c, which may be nil, authenticates clients.
func (c *Config) Enabled() bool { return c != nil && !c.Disabled }

// FieldError reports an invalid field of a Config.
type FieldError struct {
	Field string // such as "JWT.Issuer"
	Err   error  // the text that follows the field name
}

// Error implements error.
func (e *FieldError) Error() string { return e.Field + " " + e.Err.Error() }

func fieldError(field, format string, args ...any) *FieldError {
	return &FieldError{Field: field, Err: fmt.Errorf(format, args...)}
}

// Check returns the errors of c, which may be nil. It reads no files.
func (c *Config) Check() (errs []*FieldError) {
	if c == nil {
		return nil
	}
	hasMethod := c.JWT != nil || c.KeysFile != "" || c.Authenticator != nil
	if c.Disabled {
		if hasMethod || c.RulesFile != "" || c.Cookie != "" {
			errs = append(errs, fieldError("Disabled", "is true, but other fields are set: want one or the other"))
		}
		return errs
	}
	if !hasMethod {
		errs = append(errs, fieldError("Disabled", "is false, but there is no way to authenticate: set JWT, KeysFile or Authenticator"))
	}
	if c.RulesFile == "" {
		errs = append(errs, fieldError("RulesFile", "is required, because access is denied unless a rule allows it. "+
			`To let every authenticated client call every object, use a file with {"rules": [{"class": "*", "name": "*"}]}`))
	}
	if c.Cookie != "" && (&http.Cookie{Name: c.Cookie}).Valid() != nil {
		errs = append(errs, fieldError("Cookie", "is %q: want the name of a cookie", c.Cookie))
	}
	if c.JWT != nil {
		errs = append(errs, c.JWT.withDefaults().check()...)
	}
	return errs
}

func (c JWTConfig) withDefaults() JWTConfig {
	if c.SecretFile != "" {
		c.Issuer, c.Audience = cmp.Or(c.Issuer, DefaultIssuer), cmp.Or(c.Audience, DefaultIssuer)
	}
	c.MaxLifetime = cmp.Or(c.MaxLifetime, DefaultMaxLifetime)
	return c
}

func (c JWTConfig) check() (errs []*FieldError) {
	add := func(field string, err error) {
		if err != nil {
			errs = append(errs, &FieldError{Field: "JWT." + field, Err: err})
		}
	}
	switch {
	case c.Issuer == "":
		add("Issuer", errors.New("is required unless tokens are signed with a shared secret: want the iss claim of the tokens"))
	case len(c.Issuer) > actor.MaxSubjectBytes:
		add("Issuer", fmt.Errorf("is longer than %d bytes", actor.MaxSubjectBytes))
	case c.JWKS == "" && c.SecretFile == "":
		add("Issuer", checkKeyURL(c.Issuer))
	}
	if c.Audience == "" {
		add("Audience", errors.New("is required, or tokens issued for other services would be accepted: want the aud claim of the tokens"))
	}
	switch {
	case c.JWKS != "" && c.SecretFile != "":
		add("JWKS", errors.New("cannot be combined with a shared secret"))
	case isURL(c.JWKS):
		add("JWKS", checkKeyURL(c.JWKS))
	}
	if c.MaxLifetime < time.Second {
		add("MaxLifetime", fmt.Errorf("is %v: want at least 1s", c.MaxLifetime))
	}
	return errs
}
