package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// testTLS returns the configuration of a server with the certificate of package httptest.
func testTLS() *tls.Config {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	return &tls.Config{Certificates: server.TLS.Certificates, SessionTicketsDisabled: true}
}

// overTLS makes the clients of a network use TLS.
func overTLS(plain network) network {
	return func(tb testing.TB) (net.Listener, func(context.Context) (net.Conn, error)) {
		tb.Helper()
		l, dial := plain(tb)
		return l, func(ctx context.Context) (net.Conn, error) {
			c, err := dial(ctx)
			return tls.Client(c, &tls.Config{InsecureSkipVerify: true}), err
		}
	}
}

func TestTLSServesRequestsAndSockets(t *testing.T) {
	s := &fakeDispatcher{}
	s.call = func(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
		if r.TLS == nil || !r.TLS.HandshakeComplete {
			t.Errorf("Request.TLS = %+v, want a complete handshake", r.TLS)
		}
		if socket != (actor.SocketID{}) {
			return s.accept(w, target, record.Frame{Socket: socket})
		}
		_, err := io.WriteString(w, "secret")
		return err
	}
	x := newTestServer(t, s, overTLS(loopback), ServerConfig{TLS: testTLS()}, gateway.Config{}, MetricHooks{})
	if _, body := x.do(t, http.MethodGet, "/objects/Counter/a", nil); body != "secret" {
		t.Errorf("GET = %q, want secret", body)
	}
	c := x.open(t, "/objects/ChatRoom/a", http.Header{"Origin": {"https://node"}})
	if err := c.WriteMessage(websocket.TextMessage, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	s.until(t, "the message has arrived", func() bool { return len(s.in) == 1 })
	c.Close()

	// Anyone on the network path can change a page that the same host serves without TLS.
	_, response, err := x.tryOpen(t, "/objects/ChatRoom/a", http.Header{"Origin": {"http://node"}})
	if response == nil || response.StatusCode != http.StatusForbidden {
		t.Fatalf("handshake from http://node = %v, %v, want 403", response, err)
	}
	response.Body.Close()
}

func TestTLSRejectsOtherClients(t *testing.T) {
	config := testTLS()
	synctest.Test(t, func(t *testing.T) {
		x := newTestServer(t, &fakeDispatcher{}, memory, ServerConfig{TLS: config}, gateway.Config{}, MetricHooks{})
		_, plain := x.raw(t, "GET / HTTP/1.1\r\nHost: node\r\n\r\n")
		if response, _ := io.ReadAll(plain); !strings.Contains(string(response), "400 Bad Request") {
			t.Errorf("response to plain HTTP = %q, want 400", response)
		}
		began := time.Now()
		_, silent := x.raw(t, "\x16")
		if _, err := io.ReadAll(silent); err != nil || time.Since(began) != 10*time.Second {
			t.Errorf("an unfinished handshake ended after %v with %v, want 10s", time.Since(began), err)
		}
		if logged := x.log.String(); logged != "" {
			t.Errorf("log = %q, want nothing, because anyone can cause these failures", logged)
		}
	})
}

// Closing a TLS connection writes to it, which must not wait for a client that does not read.
func TestTLSShutdownIgnoresStalledClient(t *testing.T) {
	config := testTLS()
	synctest.Test(t, func(t *testing.T) {
		x := newTestServer(t, &fakeDispatcher{}, overTLS(memory), ServerConfig{TLS: config}, gateway.Config{}, MetricHooks{})
		_, reader := x.raw(t, "GET /nothing HTTP/1.1\r\nHost: node\r\n\r\n")
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		synctest.Wait()
		began := time.Now()
		x.stop()
		if took := time.Since(began); took > time.Second {
			t.Errorf("Shutdown took %v, want less than a second", took)
		}
	})
}
