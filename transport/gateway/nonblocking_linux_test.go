package gateway

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

// newDirectReader returns a reader of the server's end of a TCP connection.
func newDirectReader(t *testing.T) (r *directReader, server, client *net.TCPConn) {
	t.Helper()
	sender, conn := newTCPSenders(t).connect(new(fakeObserver))
	return &directReader{socket: sender.raw}, sender.conn.(*net.TCPConn), conn.(*net.TCPConn)
}

// observedSocket calls empty when a read has found no data and is about to wait.
type observedSocket struct {
	syscall.RawConn

	empty func()
}

func (s observedSocket) Read(f func(fd uintptr) bool) error {
	return s.RawConn.Read(func(fd uintptr) bool {
		done := f(fd)
		if !done {
			s.empty()
		}
		return done
	})
}

func TestDirectReaderReportsErrors(t *testing.T) {
	for want, interrupt := range map[error]func(server, client *net.TCPConn){
		io.EOF:                 func(_, client *net.TCPConn) { client.Close() },
		syscall.ECONNRESET:     func(_, client *net.TCPConn) { client.SetLinger(0); client.Close() },
		os.ErrDeadlineExceeded: func(server, _ *net.TCPConn) { server.SetReadDeadline(time.Now()) },
		net.ErrClosed:          func(server, _ *net.TCPConn) { go server.Close() }, // Close waits for the read
	} {
		r, server, client := newDirectReader(t)
		r.socket = observedSocket{r.socket, sync.OnceFunc(func() { interrupt(server, client) })}
		if n, err := r.read(make([]byte, 1), true); n != 0 || !errors.Is(err, want) {
			t.Errorf("read = %d, %v, want %v", n, err, want)
		}
	}
}

func TestDirectReaderWaitsOnlyIfAsked(t *testing.T) {
	r, _, client := newDirectReader(t)
	r.socket = observedSocket{r.socket, sync.OnceFunc(func() { client.Write([]byte("abc")) })}
	p := make([]byte, 4)
	if n, err := r.read(p, false); n != 0 || !errors.Is(err, errWouldBlock) {
		t.Errorf("read without waiting = %d, %v, want %v", n, err, errWouldBlock)
	}
	if n, err := r.read(p, true); string(p[:n]) != "abc" || err != nil {
		t.Errorf("read = %q, %v, want abc", p[:n], err)
	}
}
