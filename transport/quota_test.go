package transport

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

func TestClientIPBehindProxies(t *testing.T) {
	trusted, err := parseTrustedProxies([]string{"10.0.0.0/8", "192.0.2.7", "2001:db8:1::/48"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		remote string
		header http.Header
		client string // empty if no client IP is derived
		seen   string // RemoteAddr
	}{
		{"198.51.100.1:5", http.Header{"X-Forwarded-For": {"203.0.113.9"}}, "", "198.51.100.1:5"}, // untrusted proxy
		{"10.1.2.3:5", nil, "", "10.1.2.3:5"},
		{"10.1.2.3:5", http.Header{"X-Forwarded-For": {"203.0.113.9"}}, "203.0.113.9", "203.0.113.9:0"},
		{"10.1.2.3:5", http.Header{"X-Forwarded-For": {"203.0.113.9, 198.51.100.1, 10.9.9.9", "192.0.2.7"}}, "198.51.100.1", "198.51.100.1:0"},
		{"[::ffff:10.1.2.3]:5", http.Header{"X-Forwarded-For": {"203.0.113.9:4711"}}, "203.0.113.9", "203.0.113.9:0"},
		{"[2001:db8:1::1]:5", http.Header{"X-Forwarded-For": {"2001:db8:2:3:4:5:6:7"}}, "2001:db8:2:3::", "[2001:db8:2:3:4:5:6:7]:0"},
		{"10.1.2.3:5", http.Header{"X-Forwarded-For": {"10.4.4.4"}}, "", "10.1.2.3:5"},
		{"10.1.2.3:5", http.Header{"X-Forwarded-For": {"203.0.113.9, nonsense"}}, "", "10.1.2.3:5"}, // the last hop is not an address
		{
			"10.1.2.3:5",
			http.Header{"Forwarded": {`for=203.0.113.9, For="[2001:db8:2:3::4]:5";proto=https`}},
			"2001:db8:2:3::",
			"[2001:db8:2:3::4]:0",
		},
		{"10.1.2.3:5", http.Header{"Forwarded": {"proto=https;for=203.0.113.9,for=10.4.4.4"}}, "203.0.113.9", "203.0.113.9:0"},
		{"10.1.2.3:5", http.Header{"Forwarded": {"for=_hidden"}}, "", "10.1.2.3:5"},
		// The proxy passes on a forged Forwarded header.
		{"10.1.2.3:5", http.Header{"Forwarded": {"for=198.51.100.1"}, "X-Forwarded-For": {"203.0.113.9"}}, "203.0.113.9", "203.0.113.9:0"},
	} {
		r := trusted.withClientIP((&http.Request{RemoteAddr: tc.remote, Header: tc.header}).WithContext(t.Context()))
		got := ""
		if client := requestmeta.ClientIP(r.Context()); client.IsValid() {
			got = client.String()
		}
		if got != tc.client || r.RemoteAddr != tc.seen {
			t.Errorf("a request of %s with %v is from %q and %q, want %q and %q", tc.remote, tc.header, got, r.RemoteAddr, tc.client, tc.seen)
		}
	}
	if _, err := parseTrustedProxies([]string{"10.0.0.0/8", "proxy.example.com"}); err == nil ||
		!strings.Contains(err.Error(), "proxy.example.com") {
		t.Errorf("parseTrustedProxies of a name = %v, want an error that names it", err)
	}
}

func FuzzClientIPBehindProxies(f *testing.F) {
	f.Add("10.0.0.1, 203.0.113.9", `for="[2001:db8::1]:5";proto=https`)
	trusted, err := parseTrustedProxies([]string{"10.0.0.0/8"})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, plain, standard string) {
		for _, h := range []http.Header{{"X-Forwarded-For": {plain}}, {"Forwarded": {standard}}} {
			if ip := trusted.clientIP(h); trusted.contains(ip) || ip.Is4In6() {
				t.Errorf("%v names %v", h, ip)
			}
		}
	})
}

func TestObjectSeesClientIP(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		_, err := fmt.Fprint(w, requestmeta.ClientIP(r.Context()), r.RemoteAddr)
		return err
	}}, loopback, ServerConfig{TrustedProxies: []string{"127.0.0.1"}}, gateway.Config{}, MetricHooks{})
	_, br := x.raw(t, "GET /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nX-Forwarded-For: 203.0.113.9\r\nConnection: close\r\n\r\n")
	if got, err := io.ReadAll(br); err != nil || !strings.HasSuffix(string(got), "203.0.113.9203.0.113.9:0") {
		t.Errorf("the response at the gateway = %q, %v, want the client's address", got, err)
	}
}

// Requests that withhold their bodies cannot block other requests.
func TestPendingBodyQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 40
		x := newTestServer(t, &fakeDispatcher{call: echoCall}, memory, ServerConfig{Requests: requests}, gateway.Config{}, MetricHooks{})
		defer x.stop()
		for i := range 2 * requests {
			c, br := x.raw(t, "POST /objects/ChatRoom/x HTTP/1.1\r\nHost: n\r\nContent-Length: 10\r\n\r\n")
			synctest.Wait()
			if i < requests/bodyQuotaDivisor {
				defer c.Close()
				continue
			}
			began := time.Now()
			resp, err := http.ReadResponse(br, nil)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusServiceUnavailable || !resp.Close || time.Since(began) != 0 {
				t.Fatalf("a body beyond the limit = %d after %v, closed: %t, want 503 at once", resp.StatusCode, time.Since(began), resp.Close)
			}
		}
		if resp, got := x.do(t, http.MethodGet, "/objects/ChatRoom/x", nil); resp.StatusCode != http.StatusOK {
			t.Errorf("a request from another client = %d %s, want 200", resp.StatusCode, got)
		}
	})
}
