package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// fakeDispatcher is a Dispatcher controlled by the test.
type fakeDispatcher struct {
	gateway *gateway.Gateway
	call    func(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error
	receive func(ctx context.Context, in receivedMessage) error // if nil, messages are acknowledged at once

	mu     sync.Mutex
	opened []actor.SocketID
	in     []receivedMessage
	ends   []reportedClose
	change chan struct{} // closed and replaced at each change
}

type receivedMessage struct {
	actor.Message

	object actor.ID
	socket actor.SocketID
	number uint64
}

type reportedClose struct {
	object actor.ID
	socket actor.SocketID
	info   actor.CloseInfo
	cause  error
}

var testSecret = bytes.Repeat([]byte{7}, record.IDSecretBytes)

func (s *fakeDispatcher) IDs(class string) (record.IDSource, bool) {
	return record.NewIDSource(testSecret, class), class == "ChatRoom" || class == "Counter"
}

func (s *fakeDispatcher) IDsFrom(idName string) record.IDSource {
	return record.NewIDSource(testSecret, idName)
}

func (s *fakeDispatcher) Dispatch(w http.ResponseWriter, r *http.Request, target record.Target, socket actor.SocketID) error {
	if s.call != nil {
		return s.call(w, r, target, socket)
	}
	return s.accept(w, target, record.Frame{Socket: socket})
}

// accept accepts a socket as the runtime would.
func (s *fakeDispatcher) accept(w http.ResponseWriter, target record.Target, open record.Frame) error {
	open.Kind = record.FrameOpen
	s.gateway.Deliver(target.ID, open)
	s.note(func() { s.opened = append(s.opened, open.Socket) })
	w.WriteHeader(http.StatusSwitchingProtocols)
	return nil
}

func (s *fakeDispatcher) Message(ctx context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	in := receivedMessage{m, object, socket, number}
	s.note(func() { s.in = append(s.in, in) })
	if s.receive != nil {
		return s.receive(ctx, in)
	}
	s.gateway.Deliver(object, record.Frame{Kind: record.FrameAck, Socket: socket, Number: number})
	return nil
}

func (s *fakeDispatcher) SocketClosed(object actor.ID, socket actor.SocketID, info actor.CloseInfo, cause error) {
	s.note(func() { s.ends = append(s.ends, reportedClose{object, socket, info, cause}) })
}

func (s *fakeDispatcher) note(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	if s.change != nil {
		close(s.change)
		s.change = nil
	}
}

// until waits for ok to return true. It calls ok with the lock held.
func (s *fakeDispatcher) until(tb testing.TB, what string, ok func() bool) {
	tb.Helper()
	deadline := time.NewTimer(20 * time.Second)
	defer deadline.Stop()
	for {
		s.mu.Lock()
		if ok() {
			s.mu.Unlock()
			return
		}
		if s.change == nil {
			s.change = make(chan struct{})
		}
		change := s.change
		s.mu.Unlock()
		select {
		case <-change:
		case <-deadline.C:
			tb.Fatalf("timed out waiting until %s", what)
		}
	}
}

// socket waits for the accepted socket with zero-based index n.
func (s *fakeDispatcher) socket(tb testing.TB, n int) actor.SocketID {
	tb.Helper()
	s.until(tb, "a socket was accepted", func() bool { return len(s.opened) > n })
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opened[n]
}

// end waits for the close event with zero-based index n.
func (s *fakeDispatcher) end(tb testing.TB, n int) reportedClose {
	tb.Helper()
	s.until(tb, "an end was reported", func() bool { return len(s.ends) > n })
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ends[n]
}

// testServer is a running Server with a fakeDispatcher.
type testServer struct {
	*fakeDispatcher

	server *Server
	dial   func(ctx context.Context) (net.Conn, error)
	client *http.Client
	log    *logBuffer
	stop   func() // idempotent
}

// network returns a listener and its dial function.
type network func(tb testing.TB) (net.Listener, func(ctx context.Context) (net.Conn, error))

func loopback(tb testing.TB) (net.Listener, func(ctx context.Context) (net.Conn, error)) {
	tb.Helper()
	l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	return l, func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	}
}

// memory is an unbuffered network for synctest.
func memory(testing.TB) (net.Listener, func(ctx context.Context) (net.Conn, error)) {
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	return l, l.dial
}

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return pipeAddr{} }

func (l *pipeListener) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type pipeAddr struct{}

func (pipeAddr) Network() string { return "pipe" }
func (pipeAddr) String() string  { return "pipe" }

type logBuffer struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.String()
}

const testStart = 42

func newTestServer(
	tb testing.TB, s *fakeDispatcher, network network, server ServerConfig, sockets gateway.Config, events MetricHooks,
) *testServer {
	tb.Helper()
	if server.Hosts == nil {
		server.Hosts = []string{"*"}
	}
	logs := new(logBuffer)
	log := slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	g, err := gateway.New(testStart, sockets, log)
	if err != nil {
		tb.Fatal(err)
	}
	s.gateway = g
	server.Events = events
	srv, err := NewServer(server, s, g, log)
	if err != nil {
		tb.Fatal(err)
	}
	l, dial := network(tb)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(l) }()
	transport := &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		DisableCompression: true,
	}
	x := &testServer{fakeDispatcher: s, server: srv, dial: dial, client: &http.Client{Transport: transport}, log: logs}
	started, stopped := make(chan struct{}, 1), make(chan struct{}) // blocking on a sync.Once would stall the fake clock
	x.stop = func() {
		select {
		case started <- struct{}{}:
			defer close(stopped)
		default:
			<-stopped
			return
		}
		transport.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(tb.Context()), 10*time.Second)
		defer cancel()
		if err := srv.Shutdown(ctx); err != nil {
			tb.Errorf("Shutdown = %v", err)
		}
		if err := <-served; err != nil {
			tb.Errorf("Serve = %v", err)
		}
	}
	tb.Cleanup(x.stop)
	return x
}

// do sends a request and reads the whole response.
func (x *testServer) do(tb testing.TB, method, path string, body io.Reader) (*http.Response, string) {
	tb.Helper()
	r, err := http.NewRequestWithContext(tb.Context(), method, "http://node"+path, body)
	if err != nil {
		tb.Fatal(err)
	}
	resp, err := x.client.Do(r)
	if err != nil {
		tb.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		tb.Fatalf("%s %s: read body: %v", method, path, err)
	}
	return resp, string(b)
}

// raw sends bytes on a connection of its own and returns the connection.
func (x *testServer) raw(tb testing.TB, request string) (net.Conn, *bufio.Reader) {
	tb.Helper()
	c, err := x.dial(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { c.Close() })
	if _, err := io.WriteString(c, request); err != nil {
		tb.Fatal(err)
	}
	return c, bufio.NewReader(c)
}

// open opens a WebSocket.
func (x *testServer) open(tb testing.TB, path string, header http.Header) *websocket.Conn {
	tb.Helper()
	c, resp, err := x.tryOpen(tb, path, header)
	if err != nil {
		tb.Fatalf("open %s: %v", path, err)
	}
	resp.Body.Close()
	return c
}

func (x *testServer) tryOpen(tb testing.TB, path string, header http.Header) (*websocket.Conn, *http.Response, error) {
	tb.Helper()
	d := websocket.Dialer{NetDialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return x.dial(ctx) }}
	c, resp, err := d.DialContext(tb.Context(), "ws://node"+path, header)
	if err == nil {
		tb.Cleanup(func() { c.Close() })
	}
	return c, resp, err
}

func objectOf(class, name string) actor.ID {
	id, err := record.NewIDSource(testSecret, class).Named(name)
	if err != nil {
		panic(err)
	}
	return id
}

func mustRead(tb testing.TB, c *websocket.Conn) string {
	tb.Helper()
	_, data, err := c.ReadMessage()
	if err != nil {
		tb.Fatalf("ReadMessage = %v", err)
	}
	return string(data)
}

// closeError reads until the connection closes and returns the Close frame. It fails the test if
// there is none.
func closeError(tb testing.TB, c *websocket.Conn) *websocket.CloseError {
	tb.Helper()
	for {
		_, _, err := c.ReadMessage()
		if ce, ok := errors.AsType[*websocket.CloseError](err); ok {
			return ce
		}
		if err != nil {
			tb.Fatalf("the connection ended without a Close frame: %v", err)
		}
	}
}

func text(s string) record.Frame {
	return record.Frame{Kind: record.FrameMessage, Message: actor.Text, Data: []byte(s)}
}

func repeat(s string, n int) string { return strings.Repeat(s, n) }
