package gateway

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"
)

// newDirectReader returns a reader of the server's end of a TCP connection.
func newDirectReader(t *testing.T) (r *directReader, server, client *net.TCPConn) {
	t.Helper()
	sender, conn := newTCPSenders(t).connect(new(fakeObserver))
	r = new(directReader)
	r.init(sender.raw)
	return r, sender.conn.(*net.TCPConn), conn.(*net.TCPConn)
}

// afterEmptyRead calls f once, when r has found no data and is about to wait.
func afterEmptyRead(r *directReader, f func()) {
	once := sync.OnceFunc(f)
	r.call = func(fd uintptr) bool {
		done := r.receive(fd)
		if !done {
			once()
		}
		return done
	}
}

func TestDirectReaderReportsErrors(t *testing.T) {
	for want, interrupt := range map[error]func(server, client *net.TCPConn){
		io.EOF:                 func(_, client *net.TCPConn) { client.Close() },
		syscall.ECONNRESET:     func(_, client *net.TCPConn) { client.SetLinger(0); client.Close() },
		os.ErrDeadlineExceeded: func(server, _ *net.TCPConn) { server.SetReadDeadline(time.Now()) },
		net.ErrClosed:          func(server, _ *net.TCPConn) { go server.Close() }, // Close waits for the read
	} {
		r, server, client := newDirectReader(t)
		afterEmptyRead(r, func() { interrupt(server, client) })
		if n, err := r.Read(make([]byte, 1)); n != 0 || !errors.Is(err, want) {
			t.Errorf("Read = %d, %v, want %v", n, err, want)
		}
	}
}

func TestDirectReaderWaitsForData(t *testing.T) {
	r, _, client := newDirectReader(t)
	afterEmptyRead(r, func() { client.Write([]byte("abc")); client.Close() })
	if err := iotest.TestReader(r, []byte("abc")); err != nil {
		t.Error(err)
	}
}
