package auth

import (
	"encoding/json"
	"errors"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const (
	deviceSecret  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	deviceSubject = "guest:7uu56o2fgqq5ds35ezigtgwofa"
)

func secrets(clusterID string, texts ...string) SecretSource {
	var all [][]byte
	for _, text := range texts {
		all = append(all, []byte(strings.Repeat(text, 32)))
	}
	return func() (string, [][]byte) { return clusterID, all }
}

func startGuests(tb testing.TB, cfg Config) *Service {
	tb.Helper()
	cfg.Guests = true
	return startService(tb, cfg, Options{Secrets: secrets("cluster", "a")})
}

func signInBody(secret, token string) []byte {
	body, _ := json.Marshal(map[string]string{"secret": secret, "token": token})
	return body
}

func guestToken(tb testing.TB, s *Service, secret string) string {
	tb.Helper()
	in, err := s.ParseSignIn(signInBody(secret, ""))
	if err != nil {
		tb.Fatal(err)
	}
	token, err := s.GuestToken(in)
	if err != nil {
		tb.Fatal(err)
	}
	return token
}

// Users' objects are named after the subject, so the expected value must never be updated.
func TestGuestSubjectIsStable(t *testing.T) {
	if got, err := GuestSubject(deviceSecret); got != deviceSubject || err != nil {
		t.Errorf("GuestSubject(%q) = %q, %v, want %q", deviceSecret, got, err, deviceSubject)
	}
}

func TestWeakSecretsAreRefused(t *testing.T) {
	for secret, strong := range map[string]bool{
		"":                                     false,
		deviceSecret[1:]:                       false,
		"bot-00000000000000000000000000000017": false,
		"a sentence is not a random secret":    false,
		deviceSecret + "é":                     false,
		strings.Repeat(deviceSecret, 5):        false,
		"3f2b8c1e-9d4a-4b7f-a6c5-0e1d2f3a4b5c": true,
		"q8Zr+0x/Lw3mN5vT1yKp7sHd9BfGcE2a4uJ=": true,
	} {
		if _, err := GuestSubject(secret); (err == nil) != strong {
			t.Errorf("GuestSubject(%q): error %v, want accepted = %v", secret, err, strong)
		}
	}
}

func TestGuestSubjectsCannotBeForged(t *testing.T) {
	provider := &JWTConfig{SecretFile: writeFile(t, secret), Issuer: issuer, Audience: audience}
	s := startGuests(t, Config{JWT: provider})
	own := guestToken(t, s, deviceSecret)
	if got := outcome(s, anyObject, bearer(own)); got != deviceSubject {
		t.Fatalf("a guest is identified as %q, want %q", got, deviceSubject)
	}
	byProvider := func(claims jwt.MapClaims) string { return sign(t, jwt.SigningMethodHS256, []byte(secret), "", claims) }
	asCluster := byProvider(jwt.MapClaims{"iss": ClusterIssuer, "aud": ClusterIssuer, "sub": deviceSubject})
	restored := startService(t, Config{Guests: true}, Options{Secrets: secrets("copy", "a")})
	parts, other := strings.Split(own, "."), strings.Split(guestToken(t, s, deviceSecret+"2"), ".")
	for name, token := range map[string]string{
		"a provider's token for the subject": byProvider(jwt.MapClaims{"sub": deviceSubject}),
		"a provider's token for the prefix":  byProvider(jwt.MapClaims{"sub": "guest"}),
		"a provider's token as the cluster":  asCluster,
		"the same with the cluster's header": issuedPrefix + strings.SplitN(asCluster, ".", 2)[1],
		"another guest's signature":          issuedPrefix + parts[1] + "." + other[2],
		"no signature":                       issuedPrefix + parts[1] + ".",
		"a token of a restored copy":         guestToken(t, restored, deviceSecret),
	} {
		if got := outcome(s, anyObject, bearer(token)); got != "token_invalid" {
			t.Errorf("%s: %s, want token_invalid", name, got)
		}
	}
	if _, err := customPrincipal(Credential{Identity: actor.Identity{Subject: deviceSubject}}); err == nil {
		t.Error("an Authenticator can return the subject of a guest")
	}
	if got := outcome(startService(t, Config{JWT: provider}, Options{}), anyObject, bearer(own)); got != "token_invalid" {
		t.Errorf("a guest's token at a node without guests: %s, want token_invalid", got)
	}
}

func TestIssuedTokensFollowKeyRotation(t *testing.T) {
	source := secrets("cluster", "a")
	s := startService(t, Config{Guests: true}, Options{Secrets: func() (string, [][]byte) { return source() }})
	last := guestToken(t, s, deviceSecret)
	first := last
	for _, step := range [][]string{{"a", "b"}, {"b", "a"}, {"b"}} {
		source = secrets("cluster", step...)
		if got := outcome(s, anyObject, bearer(last)); got != deviceSubject {
			t.Errorf("with the keys %v, a token of the previous step: %s, want %s", step, got, deviceSubject)
		}
		last = guestToken(t, s, deviceSecret)
	}
	if got := outcome(s, anyObject, bearer(first)); got != "token_invalid" {
		t.Errorf("a cached token of the removed key: %s, want token_invalid", got)
	}
}

type closedThrottle struct{}

func (closedThrottle) Allow(netip.Addr) error { return problem.ErrAuthFailures }
func (closedThrottle) Failed(netip.Addr)      {}

func TestFailuresDoNotLockOutGuests(t *testing.T) {
	s := startService(t, Config{Guests: true}, Options{Secrets: secrets("cluster", "a"), Throttle: closedThrottle{}})
	if got := outcome(s, anyObject, bearer(guestToken(t, s, deviceSecret))); got != deviceSubject {
		t.Errorf("a new token from an address with too many failures: %s, want %s", got, deviceSubject)
	}
}

func TestRevokedGuestStaysRevoked(t *testing.T) {
	s := startGuests(t, Config{})
	token := guestToken(t, s, deviceSecret)
	list := Revocations{}.With(s.NewRevocation(deviceSubject, time.Now().AddDate(-1, 0, 0))).WithoutExpired(time.Now())
	s.revocations.Store(&list)
	if got := outcome(s, anyObject, bearer(token)); got != "token_revoked" {
		t.Errorf("a token from after the revocation: %s, want token_revoked", got)
	}
	in, _ := s.ParseSignIn(signInBody(deviceSecret, token))
	if _, err := s.GuestToken(in); !errors.Is(err, problem.ErrTokenRevoked) {
		t.Errorf("GuestToken: %v, want ErrTokenRevoked", err)
	}
	if _, err := s.IssueToken(deviceSubject, nil); !errors.Is(err, problem.ErrTokenRevoked) {
		t.Errorf("IssueToken: %v, want ErrTokenRevoked", err)
	}
	if r := s.NewRevocation("alice", time.Now()); r.Expires.Sub(r.Time) < maxTokenLifetime {
		t.Errorf("the revocation of a user expires at %v, before the user's tokens", r.Expires)
	}
}

func TestIssueToken(t *testing.T) {
	cfg := Config{IssuedTokens: true, RulesFile: writeFile(t, `{"rules": [{"class": "*", "name": "*", "claims": {"role": "editor"}}]}`)}
	s := startService(t, cfg, Options{Secrets: secrets("cluster", "a")})
	token, err := s.IssueToken("alice", map[string]any{"role": "editor"})
	if got := outcome(s, anyObject, bearer(token)); got != "alice" || err != nil {
		t.Fatalf("an issued token: %s, %v, want alice", got, err)
	}
	for subject, claims := range map[string]map[string]any{
		"": nil, "key:billing": nil, "guest": nil, "a": {"sub": "b"}, "b": {"exp": 1}, "c": {"f": t.Name}, "d": {"s": strings.Repeat("x", 2048)},
	} {
		if _, err := s.IssueToken(subject, claims); err == nil {
			t.Errorf("IssueToken(%q, %.20v) succeeded", subject, claims)
		}
	}
	if _, err := (*Service)(nil).IssueToken("alice", nil); err == nil || s.AcceptsGuests() {
		t.Errorf("IssueToken without authentication: %v; AcceptsGuests = %v", err, s.AcceptsGuests())
	}
}

func TestRulesForRoutes(t *testing.T) {
	rules, err := parseRules(`{"rules": [
		{"who": "anyone", "routes": ["GET /*"]}, {"routes": ["POST /link"]}, {"who": "anyone", "worker": "*", "methods": ["POST"]}
	]}`)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		subject string
		res     Resource
		want    bool
	}{
		{"", Resource{Worker: RoutesWorker, Method: "GET", Path: "/app.js"}, true},
		{"", Resource{Worker: RoutesWorker, Method: "POST", Path: "/link"}, false},
		{"alice", Resource{Worker: RoutesWorker, Method: "POST", Path: "/link"}, true},
		{"alice", Resource{Worker: "routes", Method: "GET", Path: "/"}, false},
		{"alice", anyObject, false},
	} {
		if got := rules.Explain(test.subject, nil, test.res); got.Allowed != test.want {
			t.Errorf("%q asks for %v: %s, want allowed = %v", test.subject, test.res, got.Reason, test.want)
		}
	}
	for _, rule := range []string{`"routes": []`, `"routes": ["*"], "class": "A"`, `"routes": ["*"], "methods": ["GET"]`, `"routes": ["/"]`} {
		if _, err := parseRules(`{"rules": [{` + rule + `}]}`); err == nil {
			t.Errorf("the rule {%s} is accepted", rule)
		}
	}
}

// FuzzSignIn also checks that only the guest's own token makes a renewal.
func FuzzSignIn(f *testing.F) {
	s := startGuests(f, Config{})
	token := guestToken(f, s, deviceSecret)
	f.Add(signInBody(deviceSecret, token))
	f.Add(signInBody(deviceSecret+"2", token))
	f.Add(signInBody(deviceSecret, issuedPrefix+"e30."))
	f.Add([]byte(`{"secret": 1}`))
	valid := regexp.MustCompile(`^guest:[a-z2-7]{26}$`)
	f.Fuzz(func(t *testing.T, body []byte) {
		in, err := s.ParseSignIn(body)
		if err != nil {
			return
		}
		if !valid.MatchString(in.Guest.Subject) || in.Renewal && in.Guest.Subject != deviceSubject {
			t.Fatalf("ParseSignIn(%q) = %+v", body, in)
		}
		issued, err := s.GuestToken(in)
		if got := outcome(s, anyObject, bearer(issued)); got != in.Guest.Subject || err != nil {
			t.Errorf("the token of %s identifies %s, %v", in.Guest.Subject, got, err)
		}
	})
}
