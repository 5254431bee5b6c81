package transport

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	whatwg "github.com/nlnwa/whatwg-url/url"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

const handshakeFields = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"

// recordingServer passes every request outside /objects/ and /ids/ to the Worker "site". It keeps the
// request that the Worker or an object has received.
type recordingServer struct {
	*testServer

	seen *http.Request
	name string // of the object
}

func newRecordingServer(tb testing.TB, cfg ServerConfig) *recordingServer {
	tb.Helper()
	x := new(recordingServer)
	cfg.Hosts = []string{"example.com", "*.example.com"}
	cfg.Route = func(r *http.Request) http.Handler {
		if classPrefix(r.URL.EscapedPath()) != "" {
			return nil
		}
		return Worker{Name: "site", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { x.seen = r })}
	}
	call := func(_ http.ResponseWriter, r *http.Request, target record.Target, _ actor.SocketID) error {
		x.seen, x.name = r, target.Name
		return nil
	}
	x.testServer = newTestServer(tb, &fakeDispatcher{call: call}, memory, cfg, gateway.Config{}, MetricHooks{})
	return x
}

// send serves a request of 192.0.2.1 on a public listener. It returns the code of the node's error, if any.
func (x *recordingServer) send(tb testing.TB, line, host, fields string) (code string) {
	tb.Helper()
	x.seen, x.name = nil, ""
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(line + " HTTP/1.1\r\nHost: " + host + "\r\n" + fields + "\r\n")))
	if err != nil {
		return "unparsable"
	}
	r.RemoteAddr, r.Body = "192.0.2.1:1", io.NopCloser(http.NoBody)
	w := httptest.NewRecorder()
	x.server.ServeHTTP(w, r.WithContext(connlimit.WithListener(tb.Context(), &net.TCPAddr{IP: net.IPv4zero})))
	return w.Header().Get(problem.Header)
}

func TestRequestsAreNormalized(t *testing.T) {
	x := newRecordingServer(t, ServerConfig{})
	for _, test := range []struct{ line, host, fields, want string }{
		{"GET x:@evil.test/reset", "example.com", "", "bad_url"},
		{"GET x:/reset", "example.com", "", "bad_url"},
		{"GET http://a@example.com/", "example.com", "", "bad_url"},
		{"OPTIONS *", "example.com", "", "bad_url"},
		{"GET http://evil.test/", "example.com", "", "host_not_allowed"},
		{"GET http://example.com?a", "evil.test", "", "example.com/?a"},

		{"GET /", "Example.COM.:8080", "", "example.com:8080/"},
		{"GET /", "[0:0::1]", "", "[::1]/"},
		{"GET /", "evil%2etest", "", "bad_url"},
		{"GET /", "2130706433", "", "bad_url"},
		{"GET /", "0x7f000001", "", "bad_url"},
		{"GET /", "[example.com]", "", "bad_url"},
		{"GET /", "example.com:80:80", "", "bad_url"},

		{"GET /%68ealth?%68", "example.com", "", "example.com/health?%68"},
		{`GET /a%2fb\"`, "example.com", "", "example.com/a%2Fb%5C%22"},
		{"GET /app/%2e%2E/admin", "example.com", "", "example.com/app/../admin"},
		{"GET /a?b#c", "example.com", "", "bad_url"},
		{"GET /objects/Counter/../%67et", "example.com", "", "example.com/get"},
		{"GET /objects/%43ounter/a/get", "example.com", "", "bad_url"},
		{"GET /%6Fbjects/Counter/a/get", "example.com", "", "bad_url"},

		{"GET /", "example.com", "Upgrade: websocket\r\n", "bad_handshake"},
		{"GET /", "example.com", "Upgrade: h2c\r\nConnection: upgrade\r\n", "example.com/"},
		{"GET /", "example.com", "Upgrade: h2c, WebSocket\r\nConnection: upgrade\r\n" + handshakeFields, "example.com/ websocket"},
	} {
		got := x.send(t, test.line, test.host, test.fields)
		if r := x.seen; r != nil {
			got = strings.TrimSpace(r.Host + r.URL.RequestURI() + " " + r.Header.Get("Upgrade"))
		}
		if got != test.want {
			t.Errorf("%s with the host %q and %q = %s, want %s", test.line, test.host, test.fields, got, test.want)
		}
	}
}

func TestHandlersSeeNoForgedHeaders(t *testing.T) {
	fields := "X-Forwarded-Proto: https\r\n"
	for name := range strings.FieldsSeq(`Js-Service-Chain js-callbacks Holdfast-Rpc Forwarded X-Forwarded-For X-Forwarded-Host X-Real-IP
		True-Client-IP CF-Connecting-IP CF-IPCountry Cf-Access-Authenticated-User-Email X-Original-URL X-HTTP-Method-Override
		X-Forwarded-User Remote-User Idempotency-Key`) {
		fields += name + ": 1\r\n"
	}
	for proxy, want := range map[string]string{
		"10.0.0.1":  "map[Idempotency-Key:[1]]",
		"192.0.2.1": "map[Idempotency-Key:[1] Remote-User:[1] X-Forwarded-Proto:[https] X-Forwarded-User:[1]]",
	} {
		x := newRecordingServer(t, ServerConfig{TrustedProxies: []string{proxy}, TrustedHeaders: []string{"x-forwarded-user", "Remote-User"}})
		for _, line := range []string{"GET /", "GET /objects/Counter/a/get"} {
			if code := x.send(t, line, "example.com", fields); x.seen == nil {
				t.Errorf("%s = %s", line, code)
			} else if got := fmt.Sprint(x.seen.Header); got != want {
				t.Errorf("%s with the trusted proxy %s has the headers %s, want %s", line, proxy, got, want)
			}
		}
	}
	for _, cfg := range []ServerConfig{
		{TrustedHeaders: []string{"Remote-User"}}, {TrustedProxies: []string{"10.0.0.1"}, TrustedHeaders: []string{"holdfast-rpc"}},
	} {
		if cfg.Validate() == nil {
			t.Errorf("the trusted headers %q of the proxies %q are accepted", cfg.TrustedHeaders, cfg.TrustedProxies)
		}
	}
}

// FuzzRulesAndHandlersAgree checks that a request which passes the listener is also allowed as its handler
// reads it, with net/url as in Go or with the WHATWG parser as in JavaScript. The rules are restated here,
// so that the check shares no code with the listener.
func FuzzRulesAndHandlersAgree(f *testing.F) {
	service, _ := startAuth(f, `{"rules": [
		{"who": "anyone", "worker": "site", "methods": ["GET /health", "GET /a@b", "GET /public/*", "WEBSOCKET /live"]},
		{"worker": "site", "methods": ["POST /api/*"]},
		{"class": "Counter", "name": "{sub}", "methods": ["GET /get", "WEBSOCKET /live"]}]}`, nil)
	allowed := regexp.MustCompile(`^(?:(?:anonymous|user) site (?:GET /health|GET /a@b|GET /public/.*|WEBSOCKET /live)` +
		`|user site POST /api/.*|user own (?:GET /get|WEBSOCKET /live))$`)
	const alice, upgrade = "Authorization: Bearer user-alice\r\n", "Connection: Upgrade\r\n" + handshakeFields
	for _, seed := range [][3]string{
		{"GET /health", "example.com", ""},
		{"HEAD /health", "example.com", ""},
		{"GET /%68ealth", "Example.com.", ""},
		{"GET /a%40b", "a.example.com:8080", ""},
		{"GET /public/%2e./x", "[::1]", ""},
		{"GET /public/..%2Fx", "10.0.0.1", ""},
		{"GET x:@evil.test/health", "example.com", ""},
		{"GET /health", "evil%2etest", ""},
		{"GET /health", "example.com", "Upgrade: websocket\r\n"},
		{"GET /live", "example.com", "Upgrade: websocket, x\r\n" + upgrade},
		{"GET /objects/Counter/%61lice/get", "node", alice},
		{"GET /objects/Counter/alice/get", "node", "Sec-WebSocket-Protocol: holdfast.bearer.user-alice\r\n"},
		{"GET /objects/Counter/alice/live", "node", "Cookie: token=user-alice\r\nUpgrade: WebSocket\r\n" + upgrade},
		{"POST /api/x", "node", alice + "Cookie: token=user-bob\r\n"},
		{"POST /api/x", "node", "Cookie: token=user-bob\"; token=user-alice\r\n"},
		{"POST /api/x", "node", "Authorization: Bearer\tuser-bob\r\nCookie: token=user-alice\r\n"},
		{"POST /api/x", "node", "Authorization: Basic x\r\n" + alice},
	} {
		f.Add(seed[0], seed[1], seed[2])
	}
	x := newRecordingServer(f, ServerConfig{Auth: service, Rates: RateLimits{Identity: ClientLimits{Requests: -1}}})
	x.server.log = discardLog()
	f.Fuzz(func(t *testing.T, line, host, fields string) {
		if x.send(t, line, host, fields); x.seen == nil {
			return
		}
		r, subject := x.seen, actor.IdentityOf(x.seen.Context()).Subject
		who, target, method := "user", "site", r.Method
		if subject == "" {
			who = "anonymous"
		}
		if x.name != "" {
			target = map[bool]string{true: "own", false: "other"}[x.name == subject]
		}
		if upgrade := r.Header.Values("Upgrade"); upgrade != nil {
			if method = "WEBSOCKET"; len(upgrade) != 1 || upgrade[0] != "websocket" || r.Method != http.MethodGet {
				t.Errorf("the handler sees %s with Upgrade: %q", r.Method, upgrade)
			}
		}
		paths := []string{r.URL.EscapedPath()}
		if u := scriptURL(t, r); u != nil {
			paths = append(paths, u.Pathname())
		}
		if decoded, err := whatwg.Parse("http://host" + strings.NewReplacer("%", "%25", "?", "%3F", "#", "%23", " ", "%20").Replace(r.URL.Path)); err == nil {
			paths = append(paths, decoded.Pathname()) // a router that decodes the path, and then resolves it
		}
		for _, path := range paths {
			if view := strings.Join([]string{who, target, method, path}, " "); !allowed.MatchString(view) {
				t.Errorf("the handler sees %q, which no rule allows", view)
			}
		}
		checkCredentials(t, r, subject, x.name != "")
	})
}

// scriptURL returns the URL of r as JavaScript sees it, and checks its host. It returns nil if the URL
// constructor throws, as for invalid Punycode.
func scriptURL(t *testing.T, r *http.Request) *whatwg.Url {
	t.Helper()
	u, err := whatwg.Parse("http://" + r.Host + r.URL.RequestURI())
	if err != nil || r.Host == "" {
		return nil
	}
	name := strings.Trim(u.Hostname(), "[]")
	ip, err := netip.ParseAddr(name)
	if err == nil {
		name = ip.String()
	}
	accepted := regexp.MustCompile(`^[^.]*$|(^|\.)example\.com$|\.(local|internal|home\.arpa|svc)$`)
	if name != canonicalHost(r.Host) || err != nil && !accepted.MatchString(name) {
		t.Errorf("a script sees the hostname %q in a request for %q", name, r.Host)
	}
	return u
}

// checkCredentials checks that a class finds no token in a request, and that a Worker finds no other
// token than the one that has identified the client.
func checkCredentials(t *testing.T, r *http.Request, subject string, class bool) {
	t.Helper()
	tokens := regexp.MustCompile(`(?i)^bearer\s+(.*)`).FindAllStringSubmatch(strings.Join(r.Header["Authorization"], ", "), -1)
	tokens = append(tokens, regexp.MustCompile(`(?:^|;)\s*token\s*=([^;]*)`).FindAllStringSubmatch(strings.Join(r.Header["Cookie"], ";"), -1)...)
	for _, token := range tokens {
		if text := strings.TrimSpace(token[1]); text != "" && (class || subject != "" && text != "user-"+subject) {
			t.Errorf("the handler of %q sees the token %q", subject, token[1])
		}
	}
}
