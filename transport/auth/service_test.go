package auth

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/problem"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

func jwtConfig(t *testing.T) *JWTConfig {
	t.Helper()
	return &JWTConfig{Issuer: issuer, Audience: audience, JWKS: writeFile(t, jwks(edJWK("k")))}
}

func TestWhereTokensAreRead(t *testing.T) {
	rules := `{"rules": [{"class": "Room", "name": "*"}, {"who": "anyone", "class": "Page", "name": "*"}, {"who": "anyone", "worker": "*"}]}`
	s := startService(t, Config{JWT: jwtConfig(t), Cookie: "session", RulesFile: writeFile(t, rules)}, Options{})
	alice, bob := edToken(t, "k", nil), edToken(t, "k", jwt.MapClaims{"sub": "bob"})
	expired := edToken(t, "k", jwt.MapClaims{"exp": 1})
	page, worker := Resource{Class: "Page", Name: "x"}, Resource{Worker: "shop"}
	protocol := "Sec-WebSocket-Protocol: holdfast.v1, holdfast.bearer." + alice
	for name, test := range map[string][2]string{
		"nothing":                   {outcome(s, anyObject), "unauthenticated"},
		"subprotocol":               {outcome(s, anyObject, protocol), "alice"},
		"cookie":                    {outcome(s, anyObject, "Cookie: a=b; session="+alice), "alice"},
		"header before cookie":      {outcome(s, anyObject, bearer(bob), "Cookie: session="+alice), "bob"},
		"header and subprotocol":    {outcome(s, anyObject, bearer(bob), protocol), "multiple_credentials"},
		"two headers":               {outcome(s, anyObject, bearer(bob), bearer(alice)), "multiple_credentials"},
		"two cookies":               {outcome(s, anyObject, "Cookie: session="+bob+"; session="+alice), "multiple_credentials"},
		"cookie from another site":  {outcome(s, worker, "Origin: https://evil.example", "Cookie: session="+alice), ""},
		"public object":             {outcome(s, page), ""},
		"public object, user":       {outcome(s, page, bearer(alice)), "alice"},
		"public object, bad token":  {outcome(s, page, bearer("x")), "token_invalid"},
		"public object, old cookie": {outcome(s, page, "Cookie: session="+expired), ""},
		"private, old cookie":       {outcome(s, anyObject, "Cookie: session="+expired), "token_expired"},
		"Worker's own token":        {outcome(s, worker, bearer("x")), ""},
		"Worker, user":              {outcome(s, worker, bearer(alice)), "alice"},
		"Worker, expired token":     {outcome(s, worker, bearer(expired)), "token_expired"},
	} {
		if test[0] != test[1] {
			t.Errorf("%s: outcome %q, want %q", name, test[0], test[1])
		}
	}
	inURL := httptest.NewRequest("GET", "/?access_token="+alice+"&token="+alice, nil)
	if _, err := s.Authorize(inURL, anyObject, trusted); !errors.Is(err, problem.ErrUnauthenticated) {
		t.Errorf("token in the URL: %v, want ErrUnauthenticated", err)
	}
	for _, test := range []struct {
		res        Resource
		sent, want http.Header
	}{
		{
			anyObject,
			http.Header{"Authorization": {"Bearer " + bob}, "Cookie": {"session=x; a=b", "c=d; session=y"}},
			http.Header{"Cookie": {"a=b;c=d"}},
		},
		{worker, http.Header{"Authorization": {"Bearer " + bob}, "Cookie": {"session=forged"}}, http.Header{"Authorization": {"Bearer " + bob}}},
		{worker, http.Header{"Cookie": {`session=forged"; a=b; session=` + bob}}, http.Header{"Cookie": {"a=b; session=" + bob}}},
		{worker, http.Header{"Cookie": {"session=" + expired}}, http.Header{}},
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header = test.sent.Clone()
		if _, err := s.Authorize(r, test.res, trusted); err != nil || !reflect.DeepEqual(r.Header, test.want) {
			t.Errorf("the handler of %+v sees %v of %v (error %v), want %v", test.res, r.Header, test.sent, err, test.want)
		}
	}
}

func TestShortAPIKeyIsRejected(t *testing.T) {
	s := startService(t, Config{KeysFile: writeFile(t, fmt.Sprintf("billing %x", hashToken("test")))}, Options{})
	checkOutcomes(t, s, map[string][2]string{"a word": {"test", "token_invalid"}})
}

func TestWithdrawnKeysStopWorking(t *testing.T) {
	const url = "https://login.example/keys"
	for name, document := range map[string]string{"empty set": `{"keys": []}`, "no usable key": `{"keys": [{"kty": "oct"}]}`} {
		synctest.Test(t, func(t *testing.T) {
			p, file := new(provider), jwtConfig(t)
			p.set(url, jwks(edJWK("k")))
			services := []*Service{
				startService(t, Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, JWKS: url}}, Options{Transport: p}),
				startService(t, Config{JWT: file}, Options{}),
			}
			token := edToken(t, "k", nil)
			for _, want := range []string{"alice", "token_invalid"} {
				for _, s := range services {
					checkOutcomes(t, s, map[string][2]string{name: {token, want}})
				}
				p.set(url, document)
				if err := os.WriteFile(file.JWKS, []byte(document), 0o600); err != nil {
					t.Fatal(err)
				}
				time.Sleep(refreshInterval + time.Second)
			}
		})
	}
}

func TestDeletedFilesGrantNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, line, _ := NewAPIKey("billing")
		cfg, token := Config{JWT: jwtConfig(t), KeysFile: writeFile(t, line)}, edToken(t, "k", nil)
		s := startService(t, cfg, Options{})
		if err := errors.Join(os.Remove(cfg.KeysFile), os.Truncate(cfg.JWT.JWKS, 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * reload.Interval)
		checkOutcomes(t, s, map[string][2]string{"deleted": {key, "token_invalid"}, "emptied": {token, "token_invalid"}})
		if err := os.WriteFile(cfg.KeysFile, []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * reload.Interval)
		checkOutcomes(t, s, map[string][2]string{"restored": {key, "key:billing"}})
	})
}

func TestWorldWritableFilesAreRejected(t *testing.T) {
	cfg := Config{RulesFile: writeFile(t, allowAll), KeysFile: writeFile(t, ""), JWT: jwtConfig(t)}
	for _, path := range []string{cfg.JWT.JWKS, cfg.KeysFile, cfg.RulesFile} { // the reverse of the order of loading
		if err := os.Chmod(path, 0o666); err != nil {
			t.Fatal(err)
		}
		if _, err := New(cfg, Options{}); err == nil || !strings.Contains(err.Error(), path+" is world-writable") {
			t.Errorf("New = %v, want an error about %s", err, path)
		}
	}
}

func TestSecretsInURLsAreNotShown(t *testing.T) {
	var shown strings.Builder
	const url = "https://hunter2:hunter2@login.example/keys?key=hunter2"
	for _, document := range []string{"", "not JSON", strings.Repeat(" ", maxDocumentBytes+1)} {
		p := new(provider)
		p.set(url, document)
		cfg := Config{JWT: &JWTConfig{Issuer: issuer, Audience: audience, JWKS: url}}
		startService(t, cfg, Options{Transport: p, Log: slog.New(slog.NewTextHandler(&shown, nil))}).Close()
	}
	for _, invalid := range []string{"http://a:hunter2@h/", "https://a:hunter2/@h/", "http://a:1/hunter2@h/"} {
		fmt.Fprint(&shown, (&Config{JWT: &JWTConfig{JWKS: invalid}}).Check(), (&Config{JWT: &JWTConfig{Issuer: invalid}}).Check())
	}
	if text := shown.String(); strings.Contains(text, "hunter2") || strings.Count(text, "https://login.example/keys") != 3 {
		t.Errorf("the log and errors are %s, want three with the URL and none with its secrets", text)
	}
}

func TestRevocationsWithoutEffectAreRefused(t *testing.T) {
	_, line, _ := NewAPIKey("billing")
	keys := startService(t, Config{KeysFile: writeFile(t, line)}, Options{})
	both := startService(t, Config{KeysFile: writeFile(t, line), JWT: jwtConfig(t)}, Options{})
	for _, test := range []struct {
		service *Service
		subject string
		user    bool
		want    string
	}{
		{both, "billing", false, "revoke key:billing"},
		{both, "billing", true, "<nil>"},
		{both, "key:billing", false, "<nil>"},
		{both, "key:biling", false, `no API key named "biling"`},
		{both, "alice", false, "<nil>"},
		{keys, "alice", false, "accepts only API keys"},
	} {
		if got := fmt.Sprint(test.service.CheckSubject(test.subject, test.user)); !strings.Contains(got, test.want) {
			t.Errorf("CheckSubject(%q, %t) = %s, want %s", test.subject, test.user, got, test.want)
		}
	}
}

func TestAPIKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, oldLine, _ := NewAPIKey("billing")
		next, nextLine, _ := NewAPIKey("billing")
		file := writeFile(t, "# backends\n"+oldLine)
		s := startService(t, Config{KeysFile: file}, Options{})
		checkOutcomes(t, s, map[string][2]string{
			"listed": {old, "key:billing"}, "not listed": {next, "token_invalid"}, "hash": {strings.Fields(oldLine)[1], "token_invalid"},
		})
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+old)
		grant, _ := s.Authorize(r, anyObject, trusted)
		if err := os.WriteFile(file, []byte(nextLine), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * reload.Interval)
		checkOutcomes(t, s, map[string][2]string{"removed": {old, "token_invalid"}, "added": {next, "key:billing"}})
		if err := grant.Check(); !errors.Is(err, problem.ErrTokenRevoked) {
			t.Errorf("grant of a removed key: Check() = %v, want ErrTokenRevoked", err)
		}
		if _, err := parseAPIKeys("billing " + old); err == nil || strings.Contains(err.Error(), old) {
			t.Errorf("a key in place of its hash: %v, want an error without the key", err)
		}
	})
}

func TestCustomAuthenticator(t *testing.T) {
	s := startService(t, Config{JWT: jwtConfig(t), Authenticator: func(r *http.Request, token string) (Credential, error) {
		switch token {
		case "down":
			return Credential{}, fmt.Errorf("%w: no database", problem.ErrAuthUnavailable)
		case "wrong":
			return Credential{Identity: actor.Identity{Subject: "mallory"}}, errors.New("unknown token wrong")
		}
		return Credential{Identity: actor.Identity{Subject: r.Header.Get("User")}}, nil
	}}, Options{})
	for header, want := range map[string]string{
		"User: carol": "carol", "User: key:billing": "token_invalid", "Other: x": "unauthenticated", bearer(edToken(t, "k", nil)): "alice",
		bearer("down"): "auth_unavailable", bearer("wrong"): "token_invalid", bearer("unknown"): "token_invalid",
	} {
		if got := outcome(s, anyObject, header); got != want {
			t.Errorf("%s: outcome %q, want %q", header, got, want)
		}
	}
}

type twoFailures struct{ failures int }

func (l *twoFailures) Failed(netip.Addr) { l.failures++ }

func (l *twoFailures) Allow(netip.Addr) error {
	if l.failures >= 2 {
		return problem.ErrClientQuota
	}
	return nil
}

func TestThrottleSparesKnownTokens(t *testing.T) {
	s := startService(t, Config{JWT: jwtConfig(t)}, Options{Throttle: &twoFailures{}})
	known, fresh := edToken(t, "k", nil), edToken(t, "k", jwt.MapClaims{"sub": "bob"})
	var got []string
	for _, token := range []string{known, "x", "y", "z", fresh, known} {
		got = append(got, outcome(s, anyObject, bearer(token)))
	}
	if want := "alice token_invalid token_invalid too_many_requests too_many_requests alice"; strings.Join(got, " ") != want {
		t.Errorf("outcomes %q, want %s", got, want)
	}
}

// A public resource treats a bad token as none, but must not check signatures without limit.
func TestThrottleAppliesToOptionalTokens(t *testing.T) {
	rules := writeFile(t, `{"rules": [{"who": "anyone", "class": "*", "name": "*"}]}`)
	s := startService(t, Config{JWT: jwtConfig(t), Cookie: "token", RulesFile: rules}, Options{Throttle: &twoFailures{}})
	subject := func(token string) string { return outcome(s, anyObject, "Cookie: token="+token) }
	for range 3 {
		subject(edToken(t, "k", jwt.MapClaims{"iss": "https://other.example"}))
	}
	if got := subject(edToken(t, "k", nil)); got != "alice" {
		t.Errorf("after tokens of another issuer, the client is %q, want alice", got)
	}
	for range 2 {
		subject(sign(t, jwt.SigningMethodEdDSA, edKey("mallory"), "k", nil))
	}
	if got := subject(edToken(t, "k", jwt.MapClaims{"sub": "bob"})); got != "" {
		t.Errorf("after forged tokens, the client is %q, want an anonymous one", got)
	}
}

func TestExpiryIsCheckedBeforeTheSignature(t *testing.T) {
	expired := sign(t, jwt.SigningMethodEdDSA, edKey("mallory"), "k", jwt.MapClaims{"exp": time.Now().Add(-time.Hour).Unix()})
	checkOutcomes(t, startService(t, Config{JWT: jwtConfig(t)}, Options{}), map[string][2]string{"expired": {expired, "token_expired"}})
}

func TestRevocationList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startService(t, Config{JWT: jwtConfig(t)}, Options{})
		before, undated := edToken(t, "k", nil), edToken(t, "k", jwt.MapClaims{"iat": nil})
		list := Revocations{}.With(s.NewRevocation("key:billing", time.Now())).With(s.NewRevocation("alice", time.Now()))
		s.revocations.Store(&list)
		time.Sleep(time.Second)
		checkOutcomes(t, s, map[string][2]string{
			"issued before": {before, "token_revoked"}, "no iat": {undated, "token_revoked"}, "issued after": {edToken(t, "k", nil), "alice"},
			"other subject": {edToken(t, "k", jwt.MapClaims{"sub": "bob", "iat": nil}), "bob"},
		})
		time.Sleep(DefaultMaxLifetime - time.Second)
		if kept := list.WithoutExpired(time.Now()).With(s.NewRevocation("bob", time.Now())); len(kept) != 3 {
			t.Errorf("while a revoked token can be valid, the list is %v", kept)
		}
		time.Sleep(time.Minute)
		if pruned := list.WithoutExpired(time.Now()).With(s.NewRevocation("bob", time.Now())); len(pruned) != 2 || pruned[0].Subject != "bob" || len(list) != 2 {
			t.Errorf("after all tokens have expired, the list is %v; want bob and the API key", pruned)
		}
		w := &policyWatcher{service: s, source: func() ([]byte, <-chan struct{}) { return []byte(`{"version": 2}`), nil }}
		w.update()
		checkOutcomes(t, s, map[string][2]string{"unreadable list": {edToken(t, "k", nil), "auth_unavailable"}})
	})
}

func FuzzRevocations(f *testing.F) {
	f.Add([]byte(`{"version":1,"revocations":[{"subject":"b","time":"2026-01-01T00:00:00Z"},{"subject":"a","time":"2026-01-01T00:00:00Z"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := DecodeRevocations(data)
		if err != nil {
			return
		}
		for _, r := range list {
			if _, ok := list.Find(r.Subject); !ok {
				t.Errorf("%q is not found in %v", r.Subject, list)
			}
		}
	})
}

func FuzzAPIKeys(f *testing.F) {
	_, line, _ := NewAPIKey("billing")
	f.Add("# comment\n" + line)
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := parseAPIKeys(text)
		if err != nil {
			return
		}
		for _, p := range keys.byHash {
			if p.Identity.Validate() != nil || !strings.HasPrefix(p.Identity.Subject, keySubjectPrefix) {
				t.Errorf("%q has the identity %+v", text, p.Identity)
			}
		}
	})
}
