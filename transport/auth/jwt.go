package auth

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	// MaxTokenBytes limits the size of a token.
	MaxTokenBytes = 16 << 10
	// clockSkew is how far a token's iat and nbf may lie in the future. It does not apply to exp.
	clockSkew      = 30 * time.Second
	minSecretBytes = 32
)

// jwtVerifier verifies the tokens of one issuer.
type jwtVerifier struct {
	cfg    JWTConfig
	parser *jwt.Parser
	own    bool // the tokens are the cluster's own, so handlers see all their claims
	// keys returns the current keys, or nil if there are none. unknownKey, which must not block,
	// reports that a token names a key that is not among them.
	keys       func() *keySet
	unknownKey func()
	cache      tokenCache
}

func hmacAlgorithms() []string { return []string{"HS256"} }

func (c JWTConfig) algorithms() []string {
	if c.SecretFile != "" {
		return hmacAlgorithms()
	}
	return []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}
}

func newJWTVerifier(cfg JWTConfig, algorithms []string, keys func() *keySet, unknownKey func()) *jwtVerifier {
	return &jwtVerifier{cfg: cfg, keys: keys, unknownKey: unknownKey, parser: jwt.NewParser(
		jwt.WithValidMethods(algorithms), jwt.WithAudience(cfg.Audience), jwt.WithExpirationRequired(), jwt.WithIssuedAt(),
		jwt.WithLeeway(clockSkew), jwt.WithStrictDecoding(), jwt.WithJSONNumber(),
	)}
}

// cached returns the result of an earlier verification with the current keys, or nil.
func (v *jwtVerifier) cached(hash tokenHash) *principal {
	if p := v.cache.get(hash); p != nil && p.signedBy == v.keys() {
		return p
	}
	return nil
}

// verify checks a token and caches the result. Its errors never contain any part of the token.
func (v *jwtVerifier) verify(token string, hash tokenHash) (*principal, error) {
	keys, claims := v.keys(), jwt.MapClaims{}
	_, err := v.parser.ParseWithClaims(token, claims, func(t *jwt.Token) (any, error) { return v.keyFor(t, keys) })
	if err != nil {
		return nil, classifyJWTError(err)
	}
	p, err := v.principalOf(claims)
	if err != nil {
		return nil, err
	}
	p.signedBy = keys
	v.cache.put(hash, p, len(token))
	return p, nil
}

// keyFor checks the issuer first, so that tokens of other issuers cause no fetch of the keys.
func (v *jwtVerifier) keyFor(t *jwt.Token, keys *keySet) (any, error) {
	if issuer, _ := t.Claims.GetIssuer(); issuer != v.cfg.Issuer {
		return nil, foreign("it is from another issuer")
	}
	if _, ok := t.Header["crit"]; ok {
		return nil, invalid("it has critical header parameters")
	}
	// Expired tokens are not cached and do not count as failures, so they must not cost a signature check.
	if expires, _ := t.Claims.GetExpirationTime(); expires != nil && !time.Now().Before(expires.Time) {
		return nil, problem.ErrTokenExpired
	}
	if keys == nil {
		return nil, problem.ErrAuthUnavailable
	}
	id, _ := t.Header["kid"].(string)
	key := keys.find(id, t.Method.Alg())
	if key == nil {
		v.unknownKey()
		return nil, invalid("its signing key is unknown")
	}
	return key, nil
}

func invalid(reason string) error { return &problem.InvalidTokenError{Reason: reason} }

func foreign(reason string) error { return &problem.InvalidTokenError{Reason: reason, Foreign: true} }

// classifyJWTError replaces an error of the parser, which may quote the token.
func classifyJWTError(err error) error {
	if own, ok := errors.AsType[*problem.InvalidTokenError](err); ok {
		return own
	}
	switch {
	case errors.Is(err, problem.ErrAuthUnavailable):
		return problem.ErrAuthUnavailable
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return invalid("its signature or algorithm is not accepted")
	case errors.Is(err, jwt.ErrTokenInvalidAudience):
		return invalid("it is for another audience")
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return invalid("it lacks the claim aud or exp")
	case errors.Is(err, jwt.ErrTokenNotValidYet), errors.Is(err, jwt.ErrTokenUsedBeforeIssued):
		return invalid("it is not valid yet")
	case errors.Is(err, jwt.ErrTokenExpired), errors.Is(err, problem.ErrTokenExpired):
		return problem.ErrTokenExpired
	}
	return foreign("it is not a well-formed JWT")
}

// principalOf converts claims that the parser has validated.
func (v *jwtVerifier) principalOf(claims jwt.MapClaims) (*principal, error) {
	p := &principal{claims: flattenClaims(claims)}
	p.Identity.Issuer = v.cfg.Issuer
	p.Identity.Subject, _ = claims.GetSubject()
	if p.Identity.Subject == "" {
		return nil, invalid("it lacks the claim sub")
	}
	expires, err := claims.GetExpirationTime()
	if err != nil || expires == nil {
		return nil, invalid("it lacks the claim exp")
	}
	p.Expires = expires.Time
	lifetime := time.Until(p.Expires)
	if issued, _ := claims.GetIssuedAt(); issued != nil {
		p.IssuedAt, lifetime = issued.Time, p.Expires.Sub(issued.Time)
	}
	if lifetime > v.cfg.MaxLifetime {
		return nil, invalid("its lifetime exceeds --auth-max-token-lifetime")
	}
	selected := make(map[string]any)
	for name, value := range claims {
		if v.own && !isRegisteredClaim(name) || slices.Contains(v.cfg.Claims, name) {
			selected[name] = value
		}
	}
	if len(selected) > 0 {
		text, _ := json.Marshal(selected) // decoded JSON always encodes, with its keys sorted
		p.Identity.Claims = actor.Claims(text)
	}
	if v.own {
		return p, nil // checked when it was issued
	}
	return p, checkIdentity(p.Identity)
}

// parseSecret returns the key set of a shared secret.
func parseSecret(text string) (*keySet, error) {
	secret := strings.TrimSpace(text)
	if len(secret) < minSecretBytes {
		return nil, fmt.Errorf("the secret has %d bytes, want at least %d; create one with: head -c 32 /dev/urandom | base64",
			len(secret), minSecretBytes)
	}
	return &keySet{secrets: [][]byte{[]byte(secret)}}, nil
}

// TokenRequest describes a token for [SignToken].
type TokenRequest struct {
	Issuer, Audience, Subject string
	Lifetime                  time.Duration
	Claims                    map[string]any // further claims
}

// SignToken returns a JWT that is signed with HS256. secret is the content of JWTConfig.SecretFile.
func SignToken(secret string, t TokenRequest) (string, error) {
	keys, err := parseSecret(secret)
	if err != nil {
		return "", err
	}
	now := time.Now()
	claims := jwt.MapClaims{}
	maps.Copy(claims, t.Claims)
	maps.Copy(claims, jwt.MapClaims{
		"iss": t.Issuer, "aud": t.Audience, "sub": t.Subject, "iat": now.Unix(), "exp": now.Add(t.Lifetime).Unix(), "jti": rand.Text(),
	})
	return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(keys.secrets[0])
}
