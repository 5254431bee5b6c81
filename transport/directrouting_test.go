package transport

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

func TestOnlyTrustedBackendsLearnTheOwner(t *testing.T) {
	const owner = "http://10.0.0.2:8080"
	x := newTestServer(t, &fakeDispatcher{call: func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		if r.Header[HeaderDirect] != nil {
			t.Errorf("the object sees %s", HeaderDirect)
		}
		w.WriteHeader(http.StatusNoContent)
		return nil
	}}, memory, ServerConfig{
		TrustedBackends: []string{"10.1.0.0/16"}, TrustedProxies: []string{"10.1.0.1"}, OwnerURL: func(actor.ID) string { return owner },
	}, gateway.Config{}, MetricHooks{})
	for _, tt := range []struct {
		name, peer, header string
		asks, learns       bool
	}{
		{"loopback", "127.0.0.1:1", "", true, true},
		{"listed network", "10.1.2.3:1", "", true, true},
		{"listed network behind a trusted proxy", "10.1.0.1:1", "X-Forwarded-For: 10.1.2.3", true, true},
		{"no request header", "127.0.0.1:1", "", false, false},
		{"other network", "192.0.2.1:1", "", true, false},
		{"forged address", "192.0.2.1:1", "X-Forwarded-For: 10.1.2.3", true, false},
		{"other network behind a trusted proxy", "10.1.0.1:1", "X-Forwarded-For: 192.0.2.1", true, false},
		{"behind an unlisted proxy on loopback", "127.0.0.1:1", "X-Forwarded-For: 192.0.2.1", true, false},
		{"behind a proxy that sets another header", "127.0.0.1:1", "X-Real-IP: 192.0.2.1", true, false},
		{"behind a trusted proxy that names no client", "10.1.0.1:1", "X-Forwarded-Proto: https", true, false},
	} {
		r, w := httptest.NewRequest("POST", "/objects/Counter/x/increment", nil), httptest.NewRecorder()
		r.RemoteAddr = tt.peer
		if tt.asks {
			r.Header.Set(HeaderDirect, "1")
		}
		if name, value, ok := strings.Cut(tt.header, ": "); ok {
			r.Header.Set(name, value)
		}
		x.server.ServeHTTP(w, r)
		if got := w.Header().Get(HeaderOwnerURL); w.Code != http.StatusNoContent || (got == owner) != tt.learns {
			t.Errorf("%s: status %d, owner %q; want 204, and the owner: %t", tt.name, w.Code, got, tt.learns)
		}
	}
}

func TestNodeNamesAreDisclosedOnlyToBackends(t *testing.T) {
	for _, tc := range []struct {
		peer           string
		disclose, want bool
	}{{"127.0.0.1:1", false, true}, {"192.0.2.1:1", false, false}, {"192.0.2.1:1", true, true}} {
		s := &Server{cfg: ServerConfig{DiscloseNodes: tc.disclose, Locate: func(actor.ID) (self, owner string) { return "a", "b" }}}
		r := &http.Request{RemoteAddr: tc.peer, Header: http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}}
		if got := (&clientRequest{server: s, address: knownClient(r, tc.peer)}).withLocator(r) != r; got != tc.want {
			t.Errorf("from %s with DiscloseNodes %t: disclosed = %t, want %t", tc.peer, tc.disclose, got, tc.want)
		}
	}
}
