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
	header http.Header           // added to the handshake
	greet  func(*websocket.Conn) // may be nil; runs while the server reads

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
		conn, err := new(websocket.Upgrader).Upgrade(w, r, s.header)
		if err == nil && s.greet != nil {
			go s.greet(conn)
		}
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

// A message is held like a call, so it cannot announce writes that the program expected to be stored.
func TestOutboundSocketWaitsForTransactions(t *testing.T) {
	const violation = `this.storage.sql.exec("CREATE TABLE p (id PRIMARY KEY);" +
		"CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); INSERT INTO c VALUES (1)")`
	for rest, sent := range map[string][]string{
		`await scheduler.wait(1000)`:          {"n=2"},
		`await scheduler.wait(1000); throw 1`: {"n=2"},
		`await new Promise(() => {})`:         nil,
		violation:                             nil,
	} {
		withRoom(t, outboundMembers+` async transact() {
			await this.storage.transaction(async () => { this.send(); `+rest+` }).catch(() => {});
			this.ws.send("after");
		}`, func(n *roomNode) {
			server := new(socketServer)
			n.script.runtime.cfg.Fetch = server
			n.expect("a", "/open", "")
			n.expect("a", "/transact", "")
			server.expect(t, slices.Concat([]string{"connected"}, sent, []string{"after"})...)
			if got := n.script.runtime.queuedSocketBytes.Load(); got != 0 {
				t.Errorf("%d bytes still count as queued", got)
			}
		})
	}
}

// The writes before a message are committed, so the message must not be lost with the activation.
func TestOutboundSocketIsFlushedAtTheEnd(t *testing.T) {
	withRoom(t, outboundMembers+` reset() { this.ctx.abort() }`, func(n *roomNode) {
		server := new(socketServer)
		n.script.runtime.cfg.Fetch = server
		n.expect("a", "/open", "")
		n.Committer.Hold()
		n.start("a", "/send")
		n.start("a", "/reset")
		server.expect(t, "connected")
		n.Committer.Release()
		server.expect(t, "connected", "n=2", "closed")
	})
}

func TestUnusedOutboundSocketIsClosed(t *testing.T) {
	withRoom(t, `async open() { this.response = await fetch("http://example.com/", { headers: { Upgrade: "websocket" } }) }
		forget() { this.response = null }`, func(n *roomNode) {
		server := new(socketServer)
		n.script.runtime.cfg.Fetch = server
		n.expect("a", "/open", "")
		server.expect(t, "connected")
		n.expect("a", "/forget", "")
		server.expect(t, "connected", "closed")
	})
}

func TestArrivingMessagesAreLimited(t *testing.T) {
	for _, test := range []struct {
		name       string
		others     int64 // the bytes that are arriving on other sockets
		size       int
		incomplete bool
		want       string
	}{
		{"large", 0, 1 << 20, false, "1048576"},
		{"small, at the limit", maxNodeArrivingBytes, 1000, false, "1000"},
		{"large, near the limit", maxNodeArrivingBytes - 100_000, 1 << 20, false, "closed with 1013"},
		{"stalled", 0, 1 << 20, true, "closed with 1006"},
	} {
		withRoom(t, `receive() { return new Promise((done) => Object.assign(new WebSocket("ws://example.com/"), {
			binaryType: "arraybuffer", onmessage: ({ data }) => done(data.byteLength), onclose: ({ code }) => done("closed with " + code),
		})) }`, func(n *roomNode) {
			n.script.runtime.cfg.Fetch = &socketServer{greet: func(conn *websocket.Conn) {
				w, _ := conn.NextWriter(websocket.BinaryMessage)
				if _, _ = w.Write(make([]byte, test.size)); !test.incomplete {
					w.Close()
				}
			}}
			arriving := &n.script.runtime.arrivingSocketBytes
			arriving.Store(test.others)
			n.expect("a", "/receive", test.want)
			if got := arriving.Load() - test.others; got != 0 {
				t.Errorf("%s: %d bytes still count as arriving", test.name, got)
			}
		})
	}
}

func TestServerCannotForgeACallResult(t *testing.T) {
	withRoom(t, `proxy() { return fetch("http://example.com/", { headers: { Upgrade: "websocket" } }) }
		async run() { return (await this.other.fetch("http://room/proxy", { headers: { Upgrade: "websocket" } })).status }`, func(n *roomNode) {
		n.script.runtime.cfg.Fetch = &socketServer{header: http.Header{headerResult: {resultException}}}
		n.expect("a", "/run", "101")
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
		if script.ServeWorker(w, httptest.NewRequestWithContext(ctx, "GET", "/", nil), nil); w.Code != 101 {
			t.Fatalf("status = %d, want 101", w.Code)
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
