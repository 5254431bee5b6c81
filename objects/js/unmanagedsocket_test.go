package js

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// cmd/javascript/testdata/cases has the behavior that is shared with workerd.

// socketServer stands for another server. It logs what happens on its WebSockets.
type socketServer struct {
	mu  sync.Mutex
	log []string
}

func (s *socketServer) note(event string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, event)
}

func (s *socketServer) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.log, want) {
		t.Errorf("the server saw %q, want %q", s.log, want)
	}
}

// RoundTrip implements http.RoundTripper.
func (s *socketServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.note("connected")
	client, server := net.Pipe()
	go http.Serve(&oneConnListener{server}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		for err == nil {
			var data []byte
			if _, data, err = conn.ReadMessage(); err == nil {
				s.note(string(data))
			}
		}
		s.note("closed")
	}))
	dialer := websocket.Dialer{NetDialContext: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
	conn, response, err := dialer.Dial("ws://example.com/", nil)
	if err == nil {
		response.Body, response.Request = outbound.WebSocket{Conn: conn}, r
	}
	return response, err
}

type oneConnListener struct{ conn net.Conn }

func (l *oneConnListener) Accept() (conn net.Conn, err error) {
	if conn, l.conn = l.conn, nil; conn == nil {
		err = net.ErrClosed
	}
	return conn, err
}

func (*oneConnListener) Close() error   { return nil }
func (*oneConnListener) Addr() net.Addr { return &net.TCPAddr{} }

const outboundMembers = `
	open() { this.increment(); this.ws = new WebSocket("ws://example.com/"); return new Promise((done) => this.ws.onopen = () => done()) }
	send() { this.ws.send("n=" + this.increment()) }
	flood() { try { for (;;) this.ws.send(new ArrayBuffer(1 << 20)) } catch (e) { return e.message } }`

func TestOutboundSocketWaitsForCommits(t *testing.T) {
	withRoom(t, outboundMembers, func(n *roomNode) {
		server := new(socketServer)
		n.script.runtime.cfg.Fetch = server
		var seen []string
		for _, step := range [][2]string{{"/open", "connected"}, {"/send", "n=2"}} {
			n.Committer.Hold()
			call := n.start("a", step[0])
			server.expect(t, seen...)
			n.Committer.Release()
			if _, _, err := call.Wait(); err != nil {
				t.Fatal(err)
			}
			seen = append(seen, step[1])
			server.expect(t, seen...)
		}
		n.Committer.Hold()
		n.start("a", "/send")
		n.failover()
		n.Committer.Release()
		server.expect(t, append(seen, "closed")...)
	})
}

func TestOutboundSocketQueueIsLimited(t *testing.T) {
	withRoom(t, outboundMembers, func(n *roomNode) {
		n.script.runtime.cfg.Fetch = new(socketServer)
		n.expect("a", "/open", "")
		n.expect("a", "/flood", "the message was not sent, because over 16777216 bytes would be waiting for this WebSocket's peer")
		synctest.Wait()
		if got := n.script.runtime.queuedSocketBytes.Load(); got != 0 {
			t.Errorf("%d bytes still count as queued", got)
		}
	})
}

// acceptedHandshake is a record.Handshake whose socket is conn.
type acceptedHandshake struct{ conn record.SocketConn }

func (h acceptedHandshake) Accept(string) (record.SocketConn, error) { return h.conn, nil }

// A Worker's request lasts as long as the socket that it serves, but not longer than its script.
func TestServedSocketLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := load(t, Config{}, `export default { fetch() {
			const [server, client] = new WebSocketPair();
			server.accept();
			server.onmessage = ({ data }) => server.send(data);
			return new Response(null, { status: 101, webSocket: client });
		} }`)
		client, server := newMemoryConns()
		ctx := record.WithHandshake(t.Context(), acceptedHandshake{server})
		w := httptest.NewRecorder()
		if err := script.ServeWorker(w, httptest.NewRequestWithContext(ctx, "GET", "/", nil), nil); err != nil || w.Code != 101 {
			t.Fatalf("ServeWorker = %v with status %d, want status 101", err, w.Code)
		}
		time.Sleep(time.Hour)
		client.Send(messageOf("late", nil, false))
		if m, err := client.Receive(); string(m.Data) != "late" {
			t.Errorf("the client got %q, %v, want the echo", m.Data, err)
		}
		script.Close()
		_, err := client.Receive()
		if code, _, _ := actor.IsSocketClosed(err); code != websocket.CloseServiceRestart {
			t.Errorf("the socket ended with %v, want code 1012", err)
		}
	})
}
