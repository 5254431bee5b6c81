package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const benchIssuer, benchAudience = "https://login.example.com", "bench"

// measureAuth compares a node that verifies RS256 tokens with one that does not authenticate. Each
// connection belongs to another user, who reuses one token as real clients do. The clients of the
// second node send no token, so the ratio includes the cost of the larger requests.
func measureAuth(ctx context.Context, o options, dir string, t *resultTable) (err error) {
	flags, tokens, err := prepareAuth(dir, o.clients)
	if err != nil {
		return err
	}
	secured, err := startHoldfast(ctx, o, dir, flags...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, secured.stop()) }()
	open, err := startHoldfast(ctx, o, dir, "--auth", "none")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, open.stop()) }()

	t.other = "--auth none"
	for _, workload := range incrementWorkloads(o.clients) {
		row, err := alternateLoads(o.rounds, func() (loadResult, error) {
			return httpLoad{addresses: []string{secured.httpAddr}, clients: o.clients, path: workload.path, tokens: tokens}.run(ctx, o.slice)
		}, func() (loadResult, error) {
			return httpLoad{addresses: []string{open.httpAddr}, clients: o.clients, path: workload.path}.run(ctx, o.slice)
		})
		if err != nil {
			return err
		}
		row.name = fmt.Sprintf("durable increments/s with tokens of %d bytes, %s, %d users", len(tokens[0]), workload.name, o.clients)
		row.goal = ">= 0.90"
		t.add(row)
	}
	return nil
}

// prepareAuth writes a key set and rules to dir. It returns the node's flags and a token for each user.
func prepareAuth(dir string, users int) (flags, tokens []string, _ error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, nil, err
	}
	for user := range users {
		now := time.Now()
		token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
			"iss": benchIssuer, "aud": benchAudience, "sub": fmt.Sprintf("user-%d", user), "iat": now.Unix(), "exp": now.Add(time.Hour).Unix(),
			"jti": rand.Text(), "name": "Ada Lovelace", "email": "ada@example.com", "scope": "openid profile counters",
		})
		token.Header["kid"] = "bench"
		signed, err := token.SignedString(key)
		if err != nil {
			return nil, nil, err
		}
		tokens = append(tokens, signed)
	}
	keys, rules := filepath.Join(dir, "jwks.json"), filepath.Join(dir, "rules.json")
	modulus := base64.RawURLEncoding.EncodeToString(key.N.Bytes())
	err = errors.Join(
		os.WriteFile(keys, fmt.Appendf(nil, `{"keys": [{"kid": "bench", "kty": "RSA", "e": "AQAB", "n": %q}]}`, modulus), 0o600),
		os.WriteFile(rules, []byte(`{"rules": [{"class": "UserSession", "name": "{sub}"},
			{"class": "Counter", "name": "*", "methods": ["POST /increment"], "claims": {"scope": "counters"}}]}`), 0o600))
	flags = strings.Fields("--auth jwt --auth-claims name --auth-issuer " + benchIssuer + " --auth-audience " + benchAudience)
	// The limiter stays in the path of each request, but the few identities of the benchmark never reach it.
	return append(flags, "--max-request-rate", "100000000", "--auth-jwks", keys, "--auth-rules", rules), tokens, err
}
