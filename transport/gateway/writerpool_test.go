package gateway

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// tcpSenders connects senders to clients over loopback TCP, which the pool writes without blocking.
type tcpSenders struct {
	t        *testing.T
	listener net.Listener
	pool     *writerPool
	budget   *membudget.Budget
}

func newTCPSenders(t *testing.T) *tcpSenders {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	ts := &tcpSenders{t: t, listener: listener, budget: membudget.New(membudget.DefaultLimit)}
	ts.pool = newWriterPool(&running, func(int, int) {})
	ts.pool.maxWorkers = 1
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
		ts.pool.close()
		if held := ts.budget.Total(); held != 0 {
			t.Errorf("the memory budget has %d bytes when the senders have ended", held)
		}
	})
	return ts
}

func (ts *tcpSenders) connect(observer sendObserver) (s *frameSender, client net.Conn) {
	t := ts.t
	t.Helper()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", ts.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := ts.listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server.(*net.TCPConn).SetWriteBuffer(64 << 10)
	client.SetDeadline(time.Now().Add(time.Minute))
	s = &frameSender{writers: ts.pool, observer: observer, cfg: &Config{QueueFrames: 1 << 30, QueueBytes: 1 << 30}}
	s.queue.account = ts.budget.Open(membudget.Messages, netip.Addr{}, func() {})
	if server = rawsocket.Wrap(server); s.connect(server) == nil && runtime.GOOS == "linux" {
		t.Fatal("a TCP connection is not written by the pool")
	}
	t.Cleanup(func() {
		s.release()
		server.Close()
		client.Close()
	})
	return s, client
}

func expectBytes(t *testing.T, client net.Conn, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the client did not receive the %d bytes that were sent (error: %v)", len(want), err)
	}
}

// A client that does not read delays no other client, and later receives every byte once, although
// the kernel accepts only a part of some writes.
func TestWriterPoolDoesNotWaitForSlowClient(t *testing.T) {
	ts := newTCPSenders(t)
	slow, slowClient := ts.connect(new(fakeObserver))
	fast, fastClient := ts.connect(new(fakeObserver))
	var sent []byte
	for i := range 2000 {
		size := 1 + i*37%9000
		if i%500 == 499 {
			size = 3 * coalesceBytes
		}
		data := make([]byte, size)
		rand.Read(data)
		sent = append(sent, data...)
		slow.send(frame{bytes: data})
		if i%7 == 0 {
			fast.send(frame{bytes: data})
			expectBytes(t, fastClient, data)
		}
	}
	slow.close([]byte("close"))
	expectBytes(t, slowClient, append(sent, "close"...))
}

type failureObserver struct {
	fakeObserver

	failed chan error
}

func (o *failureObserver) writeFailed(err error) { o.failed <- err }

func TestWriterPoolReportsWriteErrors(t *testing.T) {
	observer := &failureObserver{failed: make(chan error, 1)}
	s, _ := newTCPSenders(t).connect(observer)
	s.conn.Close()
	s.send(frame{bytes: []byte("a")})
	select {
	case <-observer.failed:
	case <-time.After(time.Minute):
		t.Fatal("a write to a closed connection was not reported")
	}
}
