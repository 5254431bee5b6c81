package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

type testServer struct {
	t    *testing.T
	http *http.Transport
	log  *logBuffer
}

const testToken = "a token of 24 characters"

// newTestServer starts an admin server. token may be empty.
func newTestServer(t *testing.T, where network, token string) *testServer {
	t.Helper()
	registry := prometheus.NewRegistry()
	counter := prometheus.NewCounter(prometheus.CounterOpts{Name: "holdfast_test_total", Help: "A test."})
	registry.MustRegister(counter, collectors.NewGoCollector()) // a response that net/http cannot buffer
	counter.Add(3)
	yes := func(context.Context) error { return nil }
	s := &testServer{t: t, log: &logBuffer{}}
	a, err := New(Config{
		Health: HealthChecks{
			Live:    yes,
			Ready:   func(context.Context) error { return errors.New("2 of 32 shards have no owner") },
			Started: yes,
		},
		Metrics: registry, Token: token,
		Operations: map[string]Operation{
			"GET /show":          {Role: RoleRead, Do: func(*http.Request) (any, error) { return map[string]int{"answer": 42}, nil }},
			"POST /do/{name}/it": {Role: RoleOperate, Do: func(r *http.Request) (any, error) { return r.PathValue("name"), nil }},
			"POST /reject": {Role: RoleOperate, Do: func(*http.Request) (any, error) {
				return nil, &Error{Status: http.StatusServiceUnavailable, Code: "later", Message: "Try again.", Err: errors.New("detail for the log")}
			}},
			"POST /fail": {Role: RoleOperate, Do: func(*http.Request) (any, error) { return nil, errors.New("detail for the log") }},
		},
	}, slog.New(slog.NewTextHandler(s.log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	l, dial := where(t)
	served := make(chan error, 1)
	go func() { served <- a.Serve(l) }()
	s.http = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	t.Cleanup(func() {
		s.http.CloseIdleConnections()
		if err := a.Shutdown(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("Shutdown = %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("Serve = %v", err)
		}
	})
	return s
}

// call sends a request. header holds alternating names and values, and may include Host.
func (s *testServer) call(method, path string, header ...string) (*http.Response, string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, "http://127.0.0.1"+path, http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		if header[i] == "Host" {
			r.Host = header[i+1]
		}
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := s.http.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil {
		s.t.Fatal(err)
	}
	return resp, string(body)
}

func TestAdmin(t *testing.T) {
	s := newTestServer(t, loopback, "")
	for _, tc := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"GET", "/livez", 200, "ok\n"},
		{"HEAD", "/livez", 200, ""},
		{"GET", "/startupz", 200, "ok\n"},
		{"GET", "/readyz", 503, "2 of 32 shards have no owner\n"},
		{"GET", "/metrics", 200, "holdfast_test_total 3"},
		{"GET", "/api/v1/show", 200, `"answer": 42`},
		{"POST", "/api/v1/do/a%20b/it", 200, `"a b"`},
		{"POST", "/api/v1/reject", 503, `"code": "later"`},
		{"POST", "/api/v1/fail", 500, `"code": "internal"`},
		{"POST", "/livez", 405, `supports GET, HEAD only`},
		{"GET", "/api/v1/reject", 405, `supports POST only`},
		{"GET", "/", 200, "<title>Holdfast"},
		{"GET", "/objects/Counter/a", 404, `"code": "not_found"`},
		{"GET", "/debug/pprof/", 200, "goroutine"},
		{"GET", "/debug/pprof/heap?debug=1", 200, "heap profile"},
		{"GET", "/debug/pprof/cmdline", 200, "admin.test"},
		{"GET", "/debug/pprof/symbol", 200, "num_symbols"},
	} {
		resp, body := s.call(tc.method, tc.path)
		if resp.StatusCode != tc.status || !strings.Contains(body, tc.want) {
			t.Errorf("%s %s = %d %q, want %d %q", tc.method, tc.path, resp.StatusCode, body, tc.status, tc.want)
		}
		if h := resp.Header; !strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none'") ||
			h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s %s has the headers %v, with which a browser may run the response", tc.method, tc.path, h)
		}
		if strings.Contains(body, "detail for the log") {
			t.Errorf("%s %s = %q: the response leaks internal details", tc.method, tc.path, body)
		}
	}
	// The error ID must appear in the log.
	_, body := s.call("POST", "/api/v1/fail")
	var e problem.Response
	if err := json.Unmarshal([]byte(body), &e); err != nil || e.Error.ID == "" || !strings.Contains(s.log.String(), e.Error.ID) {
		t.Errorf("POST /fail = %q, %v, want an ID that is in the log\n%s", body, err, s.log)
	}
	if !strings.Contains(s.log.String(), "detail for the log") || !strings.Contains(s.log.String(), "admin request") {
		t.Errorf("the log lacks details, or who asked:\n%s", s.log)
	}
}

// Idle connections must neither block other clients nor exhaust file descriptors.
func TestAdminConnectionLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	var address string
	s := newTestServer(t, func(tb testing.TB) (net.Listener, func(context.Context) (net.Conn, error)) {
		tb.Helper()
		l, dial := loopback(tb)
		address = l.Addr().String()
		return l, dial
	}, testToken)
	var held []net.Conn
	for i := range 3 * maxConnections {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 2, byte(1+i%16))}}
		conn, err := d.DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Skipf("this machine does not dial from %s: %v", d.LocalAddr, err)
		}
		t.Cleanup(func() { conn.Close() })
		if _, err := io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: x\r\nX-"); err != nil {
			continue // already evicted
		}
		held = append(held, conn)
	}
	if resp, body := s.call("GET", "/api/v1/show", "Authorization", "Bearer "+testToken); resp.StatusCode != 200 {
		t.Errorf("GET /show during incomplete requests = %d %q, want 200", resp.StatusCode, body)
	}
	open := 0
	for _, conn := range held {
		if err := conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			open++
		}
	}
	if open > maxConnections {
		t.Errorf("%d half requests are held, want at most %d", open, maxConnections)
	}
}

// Clients without a token hold no resource that probes, scrapes or operators need.
func TestTokenlessRequestsBlockNobody(t *testing.T) {
	for _, path := range []string{"/console/console.css", "/metrics"} {
		var dial func(context.Context) (net.Conn, error)
		s := newTestServer(t, func(tb testing.TB) (l net.Listener, _ func(context.Context) (net.Conn, error)) {
			tb.Helper()
			l, dial = loopback(tb)
			return l, dial
		}, testToken)
		for range maxRequests + 6 {
			conn, err := dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n", path)
			// The round trip gives the server time to start the request.
			for _, needed := range []string{"/livez", "/metrics", "/api/v1/show"} {
				if resp, body := s.call("GET", needed, "Authorization", "Bearer "+testToken); resp.StatusCode != 200 {
					t.Fatalf("GET %s while requests for %s withhold their bodies = %d %q, want 200", needed, path, resp.StatusCode, body)
				}
			}
		}
	}
}
