package auth

import (
	"bytes"
	"cmp"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// ClusterIssuer is the issuer and audience of the tokens that the nodes sign.
	ClusterIssuer = "urn:holdfast:cluster"
	// DefaultTokenLifetime is the default of Config.TokenLifetime.
	DefaultTokenLifetime = 15 * time.Minute

	minTokenLifetime, maxTokenLifetime = 5 * time.Second, 24 * time.Hour

	// issuedType is the typ header of those tokens (RFC 8725, section 3.11), and issuedPrefix is the encoded
	// header, {"alg":"HS256","typ":"holdfast+jwt"}, with which each of them starts.
	issuedType   = "holdfast+jwt"
	issuedPrefix = "eyJhbGciOiJIUzI1NiIsInR5cCI6ImhvbGRmYXN0K2p3dCJ9."
)

// Reasons for issuing a token, for Options.Issued.
const (
	issuedSignIn  = "sign_in"
	issuedRenewal = "renewal"
	issuedProgram = "program"
)

// IssueReasons returns the values that Options.Issued receives.
func IssueReasons() []string { return []string{issuedSignIn, issuedRenewal, issuedProgram} }

// SecretSource returns the cluster's ID, and the secrets that all its nodes share. The first secret signs
// tokens, and all are accepted. It is called for each token, so it must be cheap.
type SecretSource func() (clusterID string, secrets [][]byte)

// tokenIssuer signs and verifies the cluster's own tokens. It stores nothing about them.
type tokenIssuer struct {
	lifetime time.Duration
	source   SecretSource
	verifier *jwtVerifier
	derived  atomic.Pointer[derivedKeys]
}

type derivedKeys struct {
	from [][]byte
	keys keySet
}

func newTokenIssuer(lifetime time.Duration, source SecretSource) *tokenIssuer {
	i := &tokenIssuer{lifetime: cmp.Or(lifetime, DefaultTokenLifetime), source: source}
	// The limit is not i.lifetime, so that tokens stay valid while that setting changes.
	cfg := JWTConfig{Issuer: ClusterIssuer, Audience: ClusterIssuer, MaxLifetime: maxTokenLifetime}
	i.verifier = newJWTVerifier(cfg, hmacAlgorithms(), i.keys, func() {})
	i.verifier.own = true
	return i
}

// keys returns the same set for as long as the secrets are the same, because cached tokens are bound to it.
// The cluster's ID is the salt, so a restored copy of a cluster cannot issue tokens for the original.
func (i *tokenIssuer) keys() *keySet {
	clusterID, secrets := i.source()
	if last := i.derived.Load(); last != nil && slices.EqualFunc(last.from, secrets, bytes.Equal) {
		return &last.keys
	}
	next := &derivedKeys{from: secrets}
	for _, secret := range secrets {
		key, err := hkdf.Key(sha256.New, secret, []byte(clusterID), "holdfast client tokens", sha256.Size)
		if err != nil {
			panic(err) // only a short secret in FIPS mode fails, and the node has none
		}
		next.keys.secrets = append(next.keys.secrets, key)
	}
	i.derived.Store(next)
	return &next.keys
}

// recognizes reports whether a token claims to be the cluster's own. i may be nil.
func (i *tokenIssuer) recognizes(token string) bool {
	return i != nil && strings.HasPrefix(token, issuedPrefix) && len(token) <= MaxTokenBytes
}

func (i *tokenIssuer) verify(token string) (*principal, error) {
	hash := hashToken(token)
	if p := i.verifier.cached(hash); p != nil {
		return p, nil
	}
	return i.verifier.verify(token, hash)
}

// isRegisteredClaim reports whether RFC 7519 defines a claim.
func isRegisteredClaim(name string) bool {
	return slices.Contains([]string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"}, name)
}

// issue signs a token, unless the subject is revoked.
func (s *Service) issue(subject string, claims map[string]any, reason string) (string, error) {
	now := time.Now()
	if err := s.checkValid(&principal{Credential: Credential{Identity: actor.Identity{Subject: subject}, IssuedAt: now}}); err != nil {
		return "", err
	}
	all := jwt.MapClaims{
		"iss": ClusterIssuer, "aud": ClusterIssuer, "sub": subject, "iat": now.Unix(), "exp": now.Add(s.issuer.lifetime).Unix(),
	}
	maps.Copy(all, claims)
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, all)
	token.Header["typ"] = issuedType
	s.issued(reason)
	return token.SignedString(s.issuer.keys().secrets[0])
}

// IssueToken implements holdfast.Node.IssueToken. s may be nil.
func (s *Service) IssueToken(subject string, claims map[string]any) (string, error) {
	if s == nil || s.issuer == nil {
		return "", errors.New("this node does not accept tokens of its own: add guests or issued to --auth")
	}
	for name := range claims {
		if isRegisteredClaim(name) {
			return "", fmt.Errorf("the claim %q is reserved", name)
		}
	}
	id := actor.Identity{Issuer: ClusterIssuer, Subject: subject}
	if len(claims) > 0 {
		text, err := json.Marshal(claims)
		if err != nil {
			return "", fmt.Errorf("encode the claims: %w", err)
		}
		id.Claims = actor.Claims(text)
	}
	if err := id.Validate(); err != nil {
		return "", err
	}
	if strings.HasPrefix(subject, keySubjectPrefix) || subject+":" == guestSubjectPrefix {
		return "", fmt.Errorf("%w: the subject %q is reserved", actor.ErrIdentity, subject)
	}
	return s.issue(subject, claims, issuedProgram)
}
