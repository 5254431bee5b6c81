package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/client"
)

func withGuests(config *holdfast.Config) { config.Auth.Guests = true }

// guest returns a client of the named nodes that has signed in.
func (c *authCluster) guest(secret string, nodes ...string) (*client.Client, string, error) {
	cfg := client.Config{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
	for _, name := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, c.Node(name).URL())
	}
	guest, err := client.New(cfg)
	if err != nil {
		return nil, "", err
	}
	subject, err := guest.SignInAsGuest(c.t.Context(), secret)
	return guest, subject, err
}

// issued returns how many tokens the nodes have issued for a reason since they started.
func (c *authCluster) issued(reason string, nodes ...string) (total int) {
	for _, name := range nodes {
		metrics, _ := c.send(c.Node(name).AdminURL(), "", "GET /metrics")
		_, rest, _ := strings.Cut(metrics, `holdfast_auth_tokens_issued_total{reason="`+reason+`"} `)
		var n int
		if _, err := fmt.Sscan(rest, &n); err != nil {
			c.t.Fatalf("node %s has no metric for the reason %s: %v", name, reason, err)
		}
		total += n
	}
	return total
}

func whoami(ctx context.Context, c *client.Client, name string) (string, error) {
	return actor.Invoke[string](ctx, c.Object("Inbox", name), "whoami", struct{}{})
}

func TestGuestStaysSignedInUntilRevoked(t *testing.T) {
	change := func(config *holdfast.Config) { config.Auth.Guests, config.Auth.TokenLifetime = true, time.Minute }
	inAuthBubble(t, []string{"a", "b", "c"}, change, func(t *testing.T, c *authCluster) {
		ctx, secret := t.Context(), client.NewGuestSecret()
		c.tokens = append(c.tokens, secret)
		guest, subject, err := c.guest(secret, "a", "b", "c")
		if err != nil {
			t.Fatal(err)
		}
		socket := guest.Object("Room", "r").Connect(client.SocketOptions{Path: "/socket"})
		defer socket.Close(ctx)
		echo := func(count int) {
			t.Helper()
			err := socket.Send(ctx, actor.Message{Kind: actor.Text, Data: []byte("hi")})
			m, readErr := socket.Receive(ctx)
			if want := fmt.Sprintf("hi:%d[%s]", count, subject); string(m.Data) != want || err != nil || readErr != nil {
				t.Fatalf("received %q, %v, %v, want %q", m.Data, err, readErr, want)
			}
		}
		echo(1)
		c.Node("a").Kill()
		echo(2)
		if n := c.issued("sign_in", "b", "c") + c.issued("renewal", "b", "c"); n != 0 {
			t.Errorf("the socket signed in %d times to reconnect, want 0", n)
		}
		time.Sleep(3 * time.Minute)
		echo(3)
		if renewals, first := c.issued("renewal", "b", "c"), c.issued("sign_in", "b", "c"); renewals < 3 || renewals > 4 || first != 0 {
			t.Errorf("%d renewals and %d sign-ins in three lifetimes, want 3 or 4, and 0", renewals, first)
		}
		if got, err := whoami(ctx, guest, subject); got != subject || err != nil {
			t.Errorf("the guest's own object sees %q, %v, want %q", got, err, subject)
		}
		stranger, _, _ := c.guest(client.NewGuestSecret(), "a", "b") // a is down
		if _, err := whoami(ctx, stranger, subject); codeOf(err) != "forbidden" {
			t.Errorf("another guest calls the object: %v, want forbidden", err)
		}

		if err := c.Node("c").Running().Revoke(ctx, subject); err != nil {
			t.Fatal(err)
		}
		if _, err := socket.Receive(ctx); err == nil || !strings.Contains(err.Error(), "token_revoked") {
			t.Errorf("the socket of a revoked guest: %v, want token_revoked", err)
		}
		time.Sleep(time.Minute)
		start := time.Now()
		_, callErr := whoami(ctx, guest, subject)
		_, _, signInErr := c.guest(secret, "b")
		_, socketErr := guest.Object("Room", "r").Connect(client.SocketOptions{Path: "/socket"}).Receive(ctx)
		closed, _ := errors.AsType[*client.CloseError](socketErr)
		if codeOf(callErr) != "token_revoked" || codeOf(signInErr) != "token_revoked" || closed == nil || time.Since(start) > time.Second {
			t.Errorf("a revoked guest: %v; %v; %v after %v, want token_revoked at once", callErr, signInErr, socketErr, time.Since(start))
		}
		c.send(c.Node("b").AdminURL(), "", "DELETE /api/v1/revocations?subject="+subject)
		time.Sleep(2 * time.Second)
		if got, err := whoami(ctx, guest, subject); got != subject || err != nil {
			t.Errorf("after the revocation is undone: %q, %v, want %q", got, err, subject)
		}
	})
}

// codeOf returns the code of a rejection.
func codeOf(err error) string {
	if failure, ok := errors.AsType[*client.Error](err); ok && !errors.Is(err, actor.ErrOutcomeUnknown) {
		return failure.Code
	}
	return fmt.Sprint(err)
}

// signIn returns the token, or the code of an error. It bypasses the network, so that no time passes.
func (c *authCluster) signIn(secret, token string, headers ...string) string {
	body := fmt.Sprintf(`{"secret":%q,"token":%q}`, secret, token)
	r, w := httptest.NewRequest("POST", "http://localhost/holdfast/guest", strings.NewReader(body)), httptest.NewRecorder()
	r.RemoteAddr = "10.0.0.99:1"
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	c.Node("a").Running().Handler().ServeHTTP(w, r)
	var result struct{ Token string }
	if text := readOutcome(w.Result()); json.Unmarshal([]byte(text), &result) != nil {
		return text
	}
	return result.Token
}

func TestSignInRequests(t *testing.T) {
	secret := client.NewGuestSecret()
	inAuthBubble(t, oneNode, nil, func(t *testing.T, c *authCluster) {
		if _, _, err := c.guest(secret, "a"); codeOf(err) != "guests_disabled" {
			t.Errorf("sign-in without --auth guests: %v, want guests_disabled", err)
		}
	})
	inAuthBubble(t, oneNode, withGuests, func(t *testing.T, c *authCluster) {
		c.expect("a", "", "GET /holdfast/guest", "method_not_allowed")
		c.expect("a", "", "POST /holdfast/guest", "bad_secret")
		for want, got := range map[string]string{
			"bad_secret":         c.signIn("password", ""),
			"body_too_large":     c.signIn(secret, strings.Repeat("x", 5000)),
			"origin_not_allowed": c.signIn(secret, "", "Origin", "https://evil.example"),
		} {
			if got != want {
				t.Errorf("sign-in = %q, want %q", got, want)
			}
		}
		token := c.signIn(secret, "")
		c.Node("a").Stop()
		c.Node("a").Start()
		if got, _ := c.send(c.Node("a").URL(), token, "GET /objects/Room/r/who"); !strings.HasPrefix(got, "[guest:") {
			t.Errorf("a token from before a restart: %q, want a guest", got)
		}
	})
}

func TestSignInRateLimit(t *testing.T) {
	behindProxy := func(config *holdfast.Config) {
		config.Auth.Guests, config.HTTP.TrustedProxies = true, []string{"10.0.0.0/8"}
	}
	inAuthBubble(t, oneNode, behindProxy, func(t *testing.T, c *authCluster) {
		signIn := func(secret, token, address string) string { return c.signIn(secret, token, "X-Forwarded-For", address) }
		accepted := func(n int, address string) (count int) {
			for range n {
				if signIn(client.NewGuestSecret(), "", address) != "rate_limited" {
					count++
				}
			}
			return count
		}
		const nat = "203.0.113.7"
		secret := client.NewGuestSecret()
		token := signIn(secret, "", nat)
		if got := accepted(1100, nat); got != 999 {
			t.Errorf("%d further guests of a public address signed in at once, want 999", got)
		}
		if got := signIn(secret, token, nat); got == "rate_limited" {
			t.Error("a renewal counts against the address")
		}
		if got := signIn(client.NewGuestSecret(), token, nat); got != "rate_limited" {
			t.Error("another guest's token avoids the limit")
		}
		if private, other := accepted(1100, "192.168.0.1"), accepted(1, "203.0.113.8"); private != 1100 || other != 1 {
			t.Errorf("%d guests of a private address and %d of another public one signed in, want 1100 and 1", private, other)
		}
	})
	limited := func(config *holdfast.Config) {
		behindProxy(config)
		config.Limits.Rates.SignIns = 2
		config.HTTP.Middleware = func(next http.Handler) http.Handler { // simulated clients have no address
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.RemoteAddr, r.Header["X-Forwarded-For"] = "10.0.0.99:1", []string{"192.168.0.1"}
				next.ServeHTTP(w, r)
			})
		}
	}
	inAuthBubble(t, oneNode, limited, func(t *testing.T, c *authCluster) {
		start := time.Now()
		var crowd sync.WaitGroup
		for range 40 {
			crowd.Go(func() {
				if _, _, err := c.guest(client.NewGuestSecret(), "a"); err != nil {
					t.Errorf("a client did not wait for its turn: %v", err)
				}
			})
		}
		if crowd.Wait(); time.Since(start) < 10*time.Second {
			t.Errorf("40 sign-ins took %v, want 10 s or more at 2 per second after the first 20", time.Since(start))
		}
	})
}

func TestRoutesAreGuardedLikeObjects(t *testing.T) {
	const page = "https://game.example"
	change := func(config *holdfast.Config) {
		config.HTTP.Origins, config.Limits.BodyBytes, config.Limits.Rates.Identity.Requests = []string{page}, 1000, 5
		config.Auth = &holdfast.AuthConfig{Guests: true, Rules: `{"rules": [
			{"who": "anyone", "routes": ["GET /*"]}, {"routes": ["POST /via/*"]}, {"class": "Room", "name": "*"}
		]}`}
		config.HTTP.Routes = func(node *holdfast.Node, mux *http.ServeMux) {
			mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "page") })
			mux.HandleFunc("POST /via/{name}", func(w http.ResponseWriter, r *http.Request) {
				subject, err := actor.Invoke[string](r.Context(), node.Object("Inbox", r.PathValue("name")), "whoami", struct{}{})
				fmt.Fprint(w, r.PathValue("name"), " ", subject, " ", err)
			})
		}
	}
	inAuthBubble(t, oneNode, change, func(t *testing.T, c *authCluster) {
		token, err := c.Node("a").Running().IssueToken("alice", nil)
		if err != nil {
			t.Fatal(err)
		}
		c.expect("a", "", "GET /", "page")
		c.expect("a", "", "GET /objects/Room/r/who", "unauthenticated")
		c.expect("a", "", "GET /ids/Room", "unauthenticated")
		c.expect("a", "", "GET /holdfast/other", "not_found")
		c.expect("a", "", "POST /via/x", "unauthenticated")
		c.expect("a", token, "POST /other", "forbidden")
		c.expect("a", token, "POST /via/x", "x alice <nil>")
		c.expect("a", token, "POST /via/x", "origin_not_allowed", "Origin", "https://evil.example")
		for _, request := range []string{"OPTIONS /via/x", "POST /via/x"} {
			_, header := c.send(c.Node("a").URL(), token, request, "Origin", page, "Access-Control-Request-Method", "POST")
			if got := header.Get("Access-Control-Allow-Origin"); got != page {
				t.Errorf("%s allows the origin %q, want %q", request, got, page)
			}
		}
		guest, _, _ := c.guest(client.NewGuestSecret(), "a")
		large, _ := http.NewRequest("POST", "/via/x", strings.NewReader(strings.Repeat("x", 1001)))
		if _, err := guest.Do(t.Context(), large); codeOf(err) != "body_too_large" {
			t.Errorf("a body above the limit: %v, want body_too_large", err)
		}
		for range 10 {
			c.send(c.Node("a").URL(), token, "GET /")
		}
		c.expect("a", token, "GET /", "rate_limited")
	})
}
