package outbound

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	"go.uber.org/goleak"
)

func TestWebSocketsAreGuardedAndLimited(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			conn.Close()
		}
	}))
	defer server.Close()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	r.Header.Set("Upgrade", "websocket")
	if _, err := New(Config{}).RoundTrip(r); !errors.Is(err, ErrBlocked) {
		t.Errorf("a WebSocket to a loopback address: %v, want ErrBlocked", err)
	}
	refused := 0
	transport := New(Config{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, SocketUsage: func(used, capacity int64) {
		if used > capacity {
			refused++
		}
	}})
	transport.sockets = make(chan struct{}, 1)
	for range 2 {
		response, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := transport.RoundTrip(r); err == nil {
			t.Error("a WebSocket beyond the limit was opened")
		}
		response.Body.Close()
	}
	if refused != 2 {
		t.Errorf("%d refusals were reported, want 2", refused)
	}
}

func TestHostileHandshakes(t *testing.T) {
	for _, test := range []struct {
		header, value string
		want          error
	}{
		{"Padding", strings.Repeat("x", maxHeaderBytes/2), nil},
		{"Padding", strings.Repeat("x", 2*maxHeaderBytes), errHandshakeSize},
		{"Sec-Websocket-Extensions", "permessage-deflate; server_no_context_takeover; client_no_context_takeover", errExtension},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("Sec-Websocket-Extensions", test.value) // as if the client had offered it
			upgrader := websocket.Upgrader{EnableCompression: true}
			if conn, err := upgrader.Upgrade(w, r, http.Header{"Padding": {test.value}}); err == nil {
				_ = conn.WriteMessage(websocket.BinaryMessage, make([]byte, 2*maxHeaderBytes))
				conn.Close()
			}
		}))
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		r.Header.Set("Upgrade", "websocket")
		transport := New(Config{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
		response, err := transport.RoundTrip(r)
		if !errors.Is(err, test.want) {
			t.Errorf("a handshake with %d bytes of %s: %v, want %v", len(test.value), test.header, err, test.want)
		}
		if err == nil {
			if _, _, err := response.Body.(WebSocket).ReadMessage(); err != nil {
				t.Errorf("a message after the handshake: %v", err)
			}
			response.Body.Close()
		}
		if n := len(transport.sockets); n != 0 {
			t.Errorf("%d sockets are still open", n)
		}
		server.Close()
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestIsPublic(t *testing.T) {
	blocked := []string{
		"127.0.0.1", "127.9.9.9", "0.0.0.0", "0.1.2.3", "10.0.0.1", "172.16.0.1", "172.31.255.255", "192.168.1.1", "169.254.169.254", "100.64.0.1",
		"100.100.100.200", "192.0.0.192", "168.63.129.16", "224.0.0.1", "239.255.255.250", "240.0.0.1", "255.255.255.255", "198.18.0.1",
		"::", "::1", "::127.0.0.1", "fe80::1", "fc00::1", "fd00:ec2::254", "fec0::1", "ff02::1", "2001:db8::1", "64:ff9b::7f00:1",
		"64:ff9b::a9fe:a9fe", "64:ff9b:1::1", "2002:7f00:1::", "2002:a00:1::", "2001::1",
	}
	for _, text := range blocked {
		if isPublic(netip.MustParseAddr(text)) {
			t.Errorf("isPublic(%s) = true, want false", text)
		}
	}
	for _, text := range []string{"1.1.1.1", "93.184.216.34", "172.32.0.1", "100.128.0.1", "2606:4700::1111", "64:ff9b::101:101", "2002:101:101::"} {
		if !isPublic(netip.MustParseAddr(text)) {
			t.Errorf("isPublic(%s) = false, want true", text)
		}
	}
}

func TestBlockedAddresses(t *testing.T) {
	requests := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests++
		_, _ = io.WriteString(w, "secret")
	}))
	defer server.Close()
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	loopback := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	for _, test := range []struct {
		name   string
		config Config
		url    string
		ok     bool
	}{
		{"loopback", Config{}, server.URL, false},
		{"loopback by name", Config{}, strings.Replace(server.URL, "127.0.0.1", "localhost", 1), false},
		{"IPv4 in IPv6", Config{}, strings.Replace(server.URL, "127.0.0.1", "[::ffff:127.0.0.1]", 1), false},
		{"allowed", Config{Allow: loopback}, server.URL, true},
		{"allowed, in IPv6", Config{Allow: loopback}, strings.Replace(server.URL, "127.0.0.1", "[::ffff:127.0.0.1]", 1), true},
		{"allowed, but the node itself", Config{Allow: loopback, IsSelf: func(a netip.AddrPort) bool { return a == address }}, server.URL, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			requests = 0
			transport := New(test.config)
			defer transport.CloseIdleConnections()
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, test.url, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			response, err := transport.RoundTrip(request)
			if err == nil {
				_ = response.Body.Close()
			}
			if test.ok && err != nil || !test.ok && !errors.Is(err, ErrBlocked) {
				t.Errorf("RoundTrip(%s): %v, want ok %v", test.url, err, test.ok)
			}
			if (requests > 0) != test.ok {
				t.Errorf("the server received %d requests, want ok %v", requests, test.ok)
			}
		})
	}
}
