package transport

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// limitedServer admits everyone to Counter and ChatRoom, within its rate limits.
type limitedServer struct {
	*testServer

	apiKey string

	mu      sync.Mutex
	limited map[string]int
}

func newLimitedServer(t *testing.T, cfg ServerConfig, authenticate bool) *limitedServer {
	t.Helper()
	x := &limitedServer{limited: map[string]int{}}
	count := func(limit string) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.limited[limit]++
	}
	if authenticate {
		cfg.Auth, x.apiKey = startAuth(t, `{"rules": [{"who": "anyone", "class": "Counter", "name": "*"},
			{"who": "anyone", "class": "ChatRoom", "name": "*"}, {"worker": "*"}]}`, NewAuthThrottle(cfg.Rates, count))
	}
	s := &fakeDispatcher{}
	s.call = func(w http.ResponseWriter, _ *http.Request, target record.Target, socket actor.SocketID) error {
		if socket == (actor.SocketID{}) || target.Name == "declines" {
			w.WriteHeader(http.StatusOK)
			return nil
		}
		return s.accept(w, target, record.Frame{Socket: socket})
	}
	cfg.Route = func(r *http.Request) http.Handler {
		if r.URL.Path != "/worker" {
			return nil
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if handshake := record.HandshakeOf(r.Context()); handshake == nil {
				w.WriteHeader(http.StatusOK)
			} else if _, err := handshake.Accept(""); err == nil {
				w.WriteHeader(http.StatusSwitchingProtocols)
			}
		})
	}
	x.testServer = newTestServer(t, s, memory, cfg, gateway.Config{Budget: cfg.Budget}, MetricHooks{RateLimited: count})
	return x
}

func discardLog() *slog.Logger { return slog.New(slog.DiscardHandler) }

// startAuth returns a service that accepts one API key, and tokens of the form "user-NAME", also in the
// cookie "token". The token of the user "expired" has expired, and the user "revoked" is revoked.
func startAuth(tb testing.TB, rules string, throttle auth.Throttle) (_ *auth.Service, apiKey string) {
	tb.Helper()
	file := func(content string) string {
		path := filepath.Join(tb.TempDir(), "file")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			tb.Fatal(err)
		}
		return path
	}
	key, line, _ := auth.NewAPIKey("backend")
	service, err := auth.New(auth.Config{
		RulesFile: file(rules), Cookie: "token",
		KeysFile: file(line),
		Authenticator: func(_ *http.Request, token string) (auth.Credential, error) {
			name, ok := strings.CutPrefix(token, "user-")
			if !ok && token != "" {
				return auth.Credential{}, io.EOF
			}
			if !ok {
				return auth.Credential{}, nil
			}
			credential := auth.Credential{Identity: actor.Identity{Issuer: "test", Subject: name}}
			if name == "expired" {
				credential.Expires = time.Now()
			}
			return credential, nil
		},
	}, auth.Options{Log: discardLog(), Throttle: throttle})
	if err != nil {
		tb.Fatal(err)
	}
	revoked, _ := auth.Revocations{{Subject: "revoked", Time: time.Now()}}.Encode()
	service.Start(tb.Context(), func() ([]byte, <-chan struct{}) { return revoked, nil }, func() {})
	tb.Cleanup(service.Close)
	return service, key
}

func (x *limitedServer) count(limit string) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.limited[limit]
}

const manyRequests = 1100

// untilLimited returns how many requests are answered before the first 429, or manyRequests.
func (x *limitedServer) untilLimited(t *testing.T, path, address, token string) int {
	t.Helper()
	for i := range manyRequests {
		ctx := requestmeta.WithClientIP(context.Background(), netip.MustParseAddr(address))
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody), httptest.NewRecorder()
		r.RemoteAddr = address + ":1"
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		if x.server.ServeHTTP(w, r); w.Code == http.StatusTooManyRequests {
			if after := w.Header().Get("Retry-After"); after != "1" {
				t.Errorf("Retry-After = %q, want 1", after)
			}
			return i
		}
	}
	return manyRequests
}

func TestRequestRateLimits(t *testing.T) {
	const object, public, private, key = "/objects/Counter/a", "203.0.113.1", "10.0.0.1", "key"
	five := ServerConfig{
		Rates:           RateLimits{Identity: ClientLimits{Requests: 5}, Anonymous: ClientLimits{Requests: 3}, AuthFailures: 1},
		TrustedBackends: []string{"10.9.0.0/16"},
	}
	off := ServerConfig{Rates: RateLimits{Identity: ClientLimits{Requests: -1}, Anonymous: ClientLimits{Requests: -1}, AuthFailures: -1}}
	for _, tc := range []struct {
		name                 string
		cfg                  ServerConfig
		auth                 bool
		path, address, token string
		want                 int
	}{
		{"default for an identity", ServerConfig{}, true, object, private, "user-alice", 1000},
		{"default for an address", ServerConfig{}, true, object, public, "", 200},
		{"default for failures", ServerConfig{}, true, object, public, "wrong", 50},
		{"expired token", ServerConfig{}, true, object, public, "user-expired", 200},
		{"revoked token", ServerConfig{}, true, object, public, "user-revoked", 200},
		{"index page", ServerConfig{}, true, "/", public, "", 200},
		{"client library", ServerConfig{}, true, clientModulePath, public, "", 200},
		{"unknown path", ServerConfig{}, true, "/missing", public, "", 200},
		{"malformed request", ServerConfig{}, true, "/objects/%43ounter/a", public, "", 200},
		{"no default without authentication", ServerConfig{}, false, object, public, "", manyRequests},
		{"no default for a proxy", ServerConfig{}, true, object, private, "", manyRequests},
		{"no default for a proxy's failures", ServerConfig{}, true, object, "100.64.0.1", "wrong", manyRequests},
		{"no default for an API key", ServerConfig{}, true, object, public, key, manyRequests},
		{"set for an API key", five, true, object, private, key, 10},
		{"set for a Worker", five, true, "/worker", private, "user-alice", 10},
		{"set for denied requests", five, true, "/objects/Secret/a", private, "user-alice", 10},
		{"set for denied anonymous requests", five, true, "/objects/Secret/a", private, "", 6},
		{"set without authentication", five, false, object, private, "", 6},
		{"set for failures", five, true, object, private, "wrong", 5},
		{"trusted backend", five, true, object, "10.9.0.1", key, manyRequests},
		{"disabled", off, true, object, public, "user-alice", manyRequests},
		{"disabled for failures", off, true, object, public, "wrong", manyRequests},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newLimitedServer(t, tc.cfg, tc.auth)
				if got := x.untilLimited(t, tc.path, tc.address, strings.Replace(tc.token, key, x.apiKey, 1)); got != tc.want {
					t.Errorf("limited after %d requests, want %d", got, tc.want)
				}
				if counted := x.count("requests") + x.count("auth_failures"); counted != min(manyRequests-tc.want, 1) {
					t.Errorf("%d rejections were counted", counted)
				}
			})
		})
	}
}

func TestRateLimitsAreSeparateAndRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := RateLimits{Identity: ClientLimits{Requests: 5}, Anonymous: ClientLimits{Requests: 3}, AuthFailures: 1}
		x := newLimitedServer(t, ServerConfig{Rates: limits}, true)
		send := func(address, token string) int { return x.untilLimited(t, "/objects/Counter/a", address, token) }
		got := []int{
			send("10.0.0.1", "user-alice"), send("10.0.0.2", "user-alice"), send("10.0.0.1", "user-bob"),
			send("10.0.0.1", ""), send("10.0.0.2", ""),
			send("10.0.0.3", "wrong"), send("10.0.0.3", "user-carol"), send("10.0.0.3", x.apiKey), send("10.0.0.4", "user-carol"),
		}
		time.Sleep(time.Second)
		got = append(got, send("10.0.0.1", "user-alice"), send("10.0.0.3", "wrong"))
		if want := []int{10, 0, 10, 6, 6, 5, 0, 10, 10, 5, 1}; !slices.Equal(got, want) {
			t.Errorf("requests before the limit = %v, want %v", got, want)
		}
	})
}

func TestPreflightsAndCrossOriginRequestsAreCounted(t *testing.T) {
	for _, request := range []string{"OPTIONS /objects/Counter/a", "OPTIONS /worker", "POST /objects/Counter/a"} {
		synctest.Test(t, func(t *testing.T) {
			cfg := ServerConfig{Rates: RateLimits{Anonymous: ClientLimits{Requests: 1}}}
			method, path, _ := strings.Cut(request, " ")
			if method == http.MethodOptions {
				cfg.Origins = []string{"*"}
			}
			x, ctx := newLimitedServer(t, cfg, true), requestmeta.WithClientIP(t.Context(), netip.MustParseAddr("10.0.0.1"))
			for i := range 3 {
				r, w := httptest.NewRequestWithContext(ctx, method, path, http.NoBody), httptest.NewRecorder()
				r.Header = http.Header{"Origin": {"https://other.example"}, "Access-Control-Request-Method": {"POST"}}
				if x.server.ServeHTTP(w, r); (w.Code == http.StatusTooManyRequests) != (i == 2) {
					t.Errorf("%s, number %d with a burst of 2 = %d", request, i+1, w.Code)
				}
			}
		})
	}
}

func TestPingsCountAsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLimitedServer(t, ServerConfig{Rates: RateLimits{Identity: ClientLimits{Messages: 10}}}, true)
		c, began := x.open(t, "/objects/ChatRoom/a", asUser("alice")), time.Now()
		defer c.Close()
		go io.Copy(io.Discard, c.NetConn())
		for range 71 {
			if err := c.WriteMessage(websocket.PingMessage, nil); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took < 4*time.Second {
			t.Errorf("50 pings beyond the burst took %v, want 5 s", took)
		}
	})
}

func asUser(name string) http.Header { return http.Header{"Authorization": {"Bearer user-" + name}} }

func TestSocketLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLimitedServer(t, ServerConfig{Rates: RateLimits{Identity: ClientLimits{Sockets: 2}}}, true)
		wantStatus := func(name string, want int) {
			t.Helper()
			_, response, err := x.tryOpen(t, "/objects/ChatRoom/"+name, asUser("alice"))
			if response == nil || response.StatusCode != want || want == http.StatusTooManyRequests && response.Header.Get("Retry-After") == "" {
				t.Fatalf("handshake = %v, %v, want %d", response, err, want)
			}
			response.Body.Close()
			synctest.Wait()
		}
		first := x.open(t, "/worker", asUser("alice")) // a socket that a Worker serves counts too
		wantStatus("declines", http.StatusOK)          // and leaves its slot free
		wantStatus("b", http.StatusSwitchingProtocols)
		wantStatus("c", http.StatusTooManyRequests)
		x.open(t, "/objects/ChatRoom/c", asUser("bob"))
		first.Close()
		synctest.Wait()
		wantStatus("c", http.StatusSwitchingProtocols)
		if got := x.count("sockets"); got != 1 {
			t.Errorf("%d rejections were counted, want 1", got)
		}
	})
}

// The sockets of an identity share its message rate. Excess messages are delayed and not lost.
func TestMessageRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLimitedServer(t, ServerConfig{Rates: RateLimits{Identity: ClientLimits{Messages: 10}}}, true)
		var writers sync.WaitGroup
		flood := func(user string, messages int) {
			c := x.open(t, "/objects/ChatRoom/a", asUser(user))
			writers.Go(func() {
				for range messages {
					if err := c.WriteMessage(websocket.TextMessage, []byte(user)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		delivered := func() (n int) {
			synctest.Wait()
			x.note(func() { n = len(x.in) })
			return n
		}
		flood("alice", 30)
		flood("alice", 30)
		flood("bob", 20)
		got := []int{delivered()}
		for range 2 {
			time.Sleep(2*time.Second + time.Millisecond)
			got = append(got, delivered())
		}
		writers.Wait()
		if want := []int{40, 60, 80}; !slices.Equal(got, want) || x.count("messages") != 40 {
			t.Errorf("delivered after 0, 2 and 4 s = %v with %d delays, want %v with 40", got, x.count("messages"), want)
		}
	})
}
