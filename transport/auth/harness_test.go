package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	issuer   = "https://login.example"
	audience = "chat"
	allowAll = `{"rules": [{"class": "*", "name": "*"}]}`
	secret   = "0123456789abcdef0123456789abcdef"
)

var anyObject = Resource{Class: "Room", Name: "lobby", Method: "GET", Path: "/"}

func writeFile(tb testing.TB, content string) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// startService starts a service with an empty revocation list. By default it allows every
// authenticated client.
func startService(tb testing.TB, cfg Config, opt Options) *Service {
	tb.Helper()
	if cfg.RulesFile == "" {
		cfg.RulesFile = writeFile(tb, allowAll)
	}
	if errs := cfg.Check(); errs != nil {
		tb.Fatal(errs)
	}
	if opt.Log == nil {
		opt.Log = slog.New(slog.DiscardHandler)
	}
	s, err := New(cfg, opt)
	if err != nil {
		tb.Fatal(err)
	}
	never := make(chan struct{})
	s.Start(tb.Context(), func() ([]byte, <-chan struct{}) { return nil, never }, func() {})
	tb.Cleanup(s.Close)
	return s
}

const trusted = true

// outcome returns the subject that s finds in a request with the given headers, or the error code.
func outcome(s *Service, res Resource, headers ...string) string {
	r := httptest.NewRequest("GET", "/", nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	grant, err := s.Authorize(r, res, r.Header.Get("Origin") == "")
	if err != nil {
		return problem.Of(err).Code
	}
	return grant.Identity().Subject
}

func bearer(token string) string { return "Authorization: Bearer " + token }

// sign returns a valid token for alice, with the given claims replaced. A nil value removes a claim.
func sign(tb testing.TB, method jwt.SigningMethod, key any, id string, changes jwt.MapClaims) string {
	tb.Helper()
	now := time.Now()
	claims := jwt.MapClaims{"iss": issuer, "aud": audience, "sub": "alice", "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(method, claims)
	if id != "" {
		token.Header["kid"] = id
	}
	text, err := token.SignedString(key)
	if err != nil {
		tb.Fatal(err)
	}
	return text
}

func encode(data []byte) string { return base64.RawURLEncoding.EncodeToString(data) }

// edKey returns the Ed25519 key with the given ID.
func edKey(id string) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", id)) }

// jwk is a JSON Web Key (RFC 7517).
type jwk struct {
	ID        string `json:"kid,omitempty"`
	Type      string `json:"kty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

func edJWK(id string) jwk {
	return jwk{ID: id, Type: "OKP", Curve: "Ed25519", X: encode(edKey(id)[ed25519.SeedSize:])}
}

func edToken(tb testing.TB, id string, changes jwt.MapClaims) string {
	tb.Helper()
	return sign(tb, jwt.SigningMethodEdDSA, edKey(id), id, changes)
}

func jwks(keys ...jwk) string {
	text, _ := json.Marshal(map[string]any{"keys": keys})
	return string(text)
}

// provider is an identity provider in memory. It fails requests for documents that it does not have.
type provider struct {
	mu        sync.Mutex
	documents map[string]string
	requests  int
}

func (p *provider) set(url, document string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.documents == nil {
		p.documents = make(map[string]string)
	}
	p.documents[url] = document
}

func (p *provider) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

func (p *provider) RoundTrip(r *http.Request) (*http.Response, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	document := p.documents[r.URL.String()]
	if document == "" {
		return nil, errors.New("connection refused")
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(document))}, nil
}
