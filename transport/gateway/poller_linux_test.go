package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// pollerTimeout only keeps a failing test from hanging.
const pollerTimeout = 20 * time.Second

// polledGateway is a gateway with TCP clients. It is its own dispatcher, and reports messages and
// closes as text. The message "block" keeps its reader waiting until the test ends.
type polledGateway struct {
	*Gateway

	t      *testing.T
	url    string
	opened chan actor.SocketID
	events chan string
}

// lendingListener accepts connections that implement rawsocket.Lender.
type lendingListener struct{ net.Listener }

func (l lendingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return rawsocket.Wrap(conn), err
}

func newPolledGateway(t *testing.T) *polledGateway {
	t.Helper()
	gateway, err := New(7, Config{PingInterval: time.Hour, CloseSpread: time.Nanosecond}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	g := &polledGateway{Gateway: gateway, t: t, opened: make(chan actor.SocketID, 1), events: make(chan string, 1<<16)}
	g.SetDispatcher(g)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.Serve(&httpio.StatusWriter{ResponseWriter: w}, r, record.Target{}, "Room"); err != nil {
			t.Error(err)
		}
	}))
	server.Listener = lendingListener{server.Listener}
	server.Start()
	t.Cleanup(func() {
		server.Close()
		if !t.Failed() { // Close would wait forever for a reader that is not resumed
			g.Close()
		}
	})
	g.url = "ws" + strings.TrimPrefix(server.URL, "http")
	return g
}

func (g *polledGateway) Dispatch(w http.ResponseWriter, _ *http.Request, target record.Target, socket actor.SocketID) error {
	g.Deliver(target.ID, record.Frame{Kind: record.FrameOpen, Socket: socket})
	g.opened <- socket
	w.WriteHeader(http.StatusSwitchingProtocols)
	return nil
}

func (g *polledGateway) Message(_ context.Context, object actor.ID, socket actor.SocketID, number uint64, m actor.Message) error {
	if g.events <- string(m.Data); string(m.Data) == "block" {
		<-g.t.Context().Done()
	}
	g.Deliver(object, record.Frame{Kind: record.FrameAck, Socket: socket, Number: number})
	return nil
}

func (g *polledGateway) SocketClosed(_ actor.ID, _ actor.SocketID, info actor.CloseInfo, _ error) {
	g.events <- fmt.Sprint("close ", info.Code)
}

// dial returns both ends of a new socket, once its reader is suspended.
func (g *polledGateway) dial() (*net.TCPConn, *socket) {
	g.t.Helper()
	conn, s := g.connect()
	g.awaitSuspended(s)
	return conn, s
}

func (g *polledGateway) connect() (*net.TCPConn, *socket) {
	g.t.Helper()
	client, response, err := websocket.DefaultDialer.DialContext(g.t.Context(), g.url, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	response.Body.Close()
	g.t.Cleanup(func() { client.Close() })
	return client.NetConn().(*net.TCPConn), g.sockets.get(<-g.opened)
}

func (g *polledGateway) awaitSuspended(s *socket) {
	g.t.Helper()
	for began := time.Now(); s.in.state.flags.Load() != readerSuspended; <-time.After(100 * time.Microsecond) {
		if time.Since(began) > pollerTimeout {
			g.t.Fatal("the reader of an idle socket is not suspended")
		}
	}
}

func (g *polledGateway) write(conn net.Conn, frames ...[]byte) {
	g.t.Helper()
	if _, err := conn.Write(slices.Concat(frames...)); err != nil {
		g.t.Error(err)
	}
}

func (g *polledGateway) next() string {
	g.t.Helper()
	select {
	case event := <-g.events:
		return event
	case <-time.After(pollerTimeout):
		g.t.Fatal("the dispatcher got no further message or close")
		return ""
	}
}

func (g *polledGateway) expect(events ...string) {
	g.t.Helper()
	for _, want := range events {
		if got := g.next(); got != want {
			g.t.Fatalf("the dispatcher got %.20q, want %.20q", got, want)
		}
	}
}

func TestIdleReaderIsSuspended(t *testing.T) {
	g := newPolledGateway(t)
	conn, s := g.dial()
	const headerBytes = 8
	// The last two messages exactly fill the decoder's buffer and the scratch buffer.
	for _, size := range []int{0, 1, 100_000, readBufferBytes - headerBytes, scratchBytes} {
		message := strings.Repeat("m", size)
		g.write(conn, clientFrame(0x81, message))
		g.expect(message)
		g.awaitSuspended(s)
	}
	g.write(conn, clientFrame(0x81, "before a pong"), clientFrame(0x8a, ""))
	g.expect("before a pong")
	g.awaitSuspended(s)
}

// control makes a system call on a client's socket.
func (g *polledGateway) control(conn net.Conn, call func(fd int) error) {
	g.t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		g.t.Fatal(err)
	}
	if closed := raw.Control(func(fd uintptr) { err = call(int(fd)) }); closed != nil || err != nil {
		g.t.Fatal(closed, err)
	}
}

// cork makes the following writes arrive together if on is 1. 0 sends them.
func (g *polledGateway) cork(conn net.Conn, on int) {
	g.t.Helper()
	g.control(conn, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_CORK, on) })
}

// The last data and the end of the connection can arrive as one event.
func TestReaderNoticesEndAfterData(t *testing.T) {
	g := newPolledGateway(t)
	conn, _ := g.dial()
	g.cork(conn, 1)
	g.write(conn, clientFrame(0x81, "last"))
	conn.Close()
	g.expect("last", "close 1006")
}

func TestReaderContinuesAfterUrgentData(t *testing.T) {
	g := newPolledGateway(t)
	conn, _ := g.dial()
	g.poller.mu.Lock() // urgent data is sent at once, so delay the reader too
	g.cork(conn, 1)
	g.write(conn, clientFrame(0x81, "before"))
	g.control(conn, func(fd int) error { return unix.Sendto(fd, []byte("!"), unix.MSG_OOB, nil) })
	g.write(conn, clientFrame(0x81, "after"))
	g.cork(conn, 0)
	g.poller.mu.Unlock()
	g.expect("before", "after")
}

// Closing the connection causes no event.
func TestClosingResumesReader(t *testing.T) {
	g := newPolledGateway(t)
	_, s := g.dial()
	s.lost("on purpose")
	g.expect("close 1006")
}

func TestWaitingReadersDoNotDelayOthers(t *testing.T) {
	g := newPolledGateway(t)
	blocked, _ := g.dial()
	g.write(blocked, clientFrame(0x81, "block"))
	g.expect("block")
	slow, _ := g.dial()
	frame := clientFrame(0x81, "slow")
	g.write(slow, frame[:1])
	fast, _ := g.dial()
	g.write(fast, clientFrame(0x81, "fast"))
	g.expect("fast")
	g.write(slow, frame[1:])
	g.expect("slow")
}

func TestPollerResumesSeveralBatches(t *testing.T) {
	g := newPolledGateway(t)
	conns := make([]net.Conn, 4*minBatch*min(runtime.GOMAXPROCS(0), 8))
	for i := range conns {
		conns[i], _ = g.dial()
	}
	g.poller.mu.Lock() // the events accumulate
	for _, conn := range conns {
		g.write(conn, clientFrame(0x81, "m"))
	}
	g.poller.mu.Unlock()
	g.expect(slices.Repeat([]string{"m"}, len(conns))...)
}

// Input that arrives while a reader is being suspended must not be overlooked.
func TestReadersMissNoMessage(t *testing.T) {
	const clients, messages = 4, 2000
	g := newPolledGateway(t)
	var writers sync.WaitGroup
	defer writers.Wait()
	for client := range clients {
		conn, _ := g.dial()
		writers.Go(func() {
			for n := range messages {
				g.write(conn, clientFrame(0x81, fmt.Sprint(client, n)))
				runtime.Gosched()
			}
		})
	}
	received := make(map[string]int)
	for range clients * messages {
		client, n, _ := strings.Cut(g.next(), " ")
		if n != strconv.Itoa(received[client]) {
			t.Fatalf("message %s of client %s, want %d", n, client, received[client])
		}
		received[client]++
	}
}

// A socket can get the descriptor of one whose reader has not finished yet.
func TestPollerKeepsReaderOfReusedDescriptor(t *testing.T) {
	g := newPolledGateway(t)
	conn, s := g.dial()
	g.poller.remove(new(socket), s.in.descriptor)
	g.write(conn, clientFrame(0x81, "m"))
	g.expect("m")
}

// epoll_ctl fails, for example, at the limit fs.epoll.max_user_watches.
func TestReaderKeepsGoroutineIfPollerFails(t *testing.T) {
	g := newPolledGateway(t)
	g.dial()
	g.poller.mu.Lock()
	g.poller.epoll = -1
	g.poller.mu.Unlock()
	conn, s := g.connect()
	for _, message := range []string{"first", "second"} {
		g.write(conn, clientFrame(0x81, message))
		g.expect(message)
	}
	if s.in.polled {
		t.Error("the poller watches the socket")
	}
	conn.Close()
	g.expect("close 1006")
}

// Each case lets the poller wait for the same time before every batch.
func TestPollIsResumedInSmallBatchesAndInTime(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name               string
		processors, events int
		wait               time.Duration
		largest            int
		took               time.Duration
	}{
		{"short run queue", 1, 1600, ms, minBatch, 100 * ms},
		{"several processors", 4, 1600, ms, 4 * minBatch, 25 * ms},
		{"few sockets wait for a longer queue", 1, 320, longWait, minBatch, 400 * ms},
		{"many sockets are not starved", 1, 4000, 10 * ms, 80, maxResumeDelay},
		{"long run queue", 1, 1600, 100 * ms, 800, 200 * ms},
		{"after an idle hour", 2, 5000, time.Hour, 5000, time.Hour},
	} {
		progress := pollProgress{processors: c.processors, events: c.events}
		var took time.Duration
		resumed, largest := 0, 0
		for resumed < c.events {
			took += c.wait
			size := progress.next(took, c.wait)
			resumed, largest = resumed+size, max(largest, size)
		}
		if resumed != c.events || largest != c.largest || took != c.took {
			t.Errorf("%s: resumed %d readers in %v, up to %d at once; want %d in %v, up to %d",
				c.name, resumed, took, largest, c.events, c.took, c.largest)
		}
	}
}

func TestTruncatedMessageIsNotDelivered(t *testing.T) {
	g := newPolledGateway(t)
	for _, frame := range [][]byte{clientFrame(0x81, "truncated")[:9], clientFrame(0x01, "unfinished")} {
		conn, _ := g.dial()
		g.write(conn, frame)
		conn.Close()
		g.expect("close 1006")
	}
}
