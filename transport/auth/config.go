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

// Config selects how clients are authenticated and authorized; see holdfast.AuthConfig.
type Config struct {
	Disabled             bool
	Rules, RulesFile     string
	Guests, IssuedTokens bool
	TokenLifetime        time.Duration
	JWT                  *JWTConfig
	KeysFile             string
	Authenticator        Authenticator
	Cookie               string
}

// JWTConfig describes the tokens to accept; see holdfast.JWTConfig.
type JWTConfig struct {
	Issuer, Audience string
	JWKS             string
	SecretFile       string
	Claims           []string
	MaxLifetime      time.Duration
}

// Defaults of a JWTConfig.
const (
	DefaultIssuer      = "holdfast" // also the default audience
	DefaultMaxLifetime = 24 * time.Hour
)

// An Authenticator identifies the client of a request; see holdfast.Authenticator.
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

func (c *Config) issuesTokens() bool { return c.Guests || c.IssuedTokens }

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
	hasMethod := c.issuesTokens() || c.JWT != nil || c.KeysFile != "" || c.Authenticator != nil
	if c.Disabled {
		if hasMethod || c.Rules+c.RulesFile != "" || c.TokenLifetime != 0 || c.Cookie != "" {
			errs = append(errs, fieldError("Disabled", "is true, but other fields are set: want one or the other"))
		}
		return errs
	}
	if !hasMethod {
		errs = append(errs, fieldError("Disabled", "is false, but there is no way to authenticate: "+
			"set Guests, IssuedTokens, JWT, KeysFile or Authenticator"))
	}
	if c.Rules+c.RulesFile == "" {
		errs = append(errs, fieldError("RulesFile", "is required, because access is denied unless a rule allows it. "+
			`To let every authenticated client call every object, use a file with {"rules": [{"class": "*", "name": "*"}]}`))
	}
	if d := c.TokenLifetime; d != 0 && (d < minTokenLifetime || d > maxTokenLifetime) {
		errs = append(errs, fieldError("TokenLifetime", "is %v: want %v to %v", d, minTokenLifetime, maxTokenLifetime))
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
