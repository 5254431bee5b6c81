package rawsocket

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// connect returns both ends of a TCP connection, and the handle of the server's end.
func connect(t *testing.T) (server *Conn, h *Handle, client *net.TCPConn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server, h = Wrap(accepted).(*Conn), new(Handle)
	t.Cleanup(func() { client.Close(); server.Close() })
	if !server.Lend(h) {
		t.Fatal("a new connection does not lend its descriptor")
	}
	return server, h, client
}

func descriptorOf(h *Handle) (descriptor int) {
	h.Control(func(fd int) error { descriptor = fd; return nil })
	return descriptor
}

func awaitReadable(t *testing.T, h *Handle) {
	t.Helper()
	const timeoutMillis = 20_000
	n, err := 0, error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		n, err = unix.Poll([]unix.PollFd{{Fd: int32(descriptorOf(h)), Events: unix.POLLIN}}, timeoutMillis)
	}
	if n != 1 {
		t.Fatalf("the socket is not readable: %v", err)
	}
}

func TestTryRead(t *testing.T) {
	for _, c := range []struct {
		client func(*net.TCPConn)
		data   string
		err    error
	}{
		{func(c *net.TCPConn) { c.Write([]byte("abc")) }, "abc", nil},
		{func(c *net.TCPConn) { c.Close() }, "", io.EOF},
		{func(c *net.TCPConn) { c.SetLinger(0); c.Close() }, "", unix.ECONNRESET},
	} {
		_, h, client := connect(t)
		p := make([]byte, 4)
		if n, err := h.TryRead(p); n != 0 || !errors.Is(err, ErrWouldBlock) {
			t.Errorf("TryRead without data = %d, %v, want %v", n, err, ErrWouldBlock)
		}
		c.client(client)
		awaitReadable(t, h)
		if n, err := h.TryRead(p); string(p[:n]) != c.data || !errors.Is(err, c.err) {
			t.Errorf("TryRead = %q, %v, want %q, %v", p[:n], err, c.data, c.err)
		}
	}
}

func TestTryWriteStopsAtFullBuffer(t *testing.T) {
	server, h, client := connect(t)
	written, p := 0, make([]byte, 1<<20)
	for n := h.TryWrite(p); n > 0; n = h.TryWrite(p) {
		written += n
	}
	server.Close()
	if read, err := io.Copy(io.Discard, client); int(read) != written || written == 0 || err != nil {
		t.Errorf("the client read %d of %d bytes: %v", read, written, err)
	}
}

// Otherwise one client's frames would be sent to another.
func TestHandleDoesNotReachReusedDescriptor(t *testing.T) {
	closed, h, _ := connect(t)
	_, other, otherClient := connect(t)
	descriptor := descriptorOf(h)
	closed.Close()
	reused, err := unix.FcntlInt(uintptr(descriptorOf(other)), unix.F_DUPFD_CLOEXEC, descriptor)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(reused)
	if reused != descriptor {
		t.Fatalf("got descriptor %d, want the closed connection's %d", reused, descriptor)
	}
	otherClient.Write([]byte("x"))
	awaitReadable(t, other)
	_, readErr := closed.Read(make([]byte, 1))
	_, writeErr := closed.Write([]byte("x"))
	for call, err := range map[string]error{"Read": readErr, "Write": writeErr, "CloseWrite": closed.CloseWrite(), "Close": closed.Close()} {
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s after Close: %v, want %v", call, err, net.ErrClosed)
		}
	}
	for name, h := range map[string]*Handle{"revoked": h, "zero": {}} {
		_, readErr := h.TryRead(make([]byte, 1))
		controlErr := h.Control(func(int) error { return nil })
		if n := h.TryWrite([]byte("x")); n != 0 || !errors.Is(readErr, net.ErrClosed) || !errors.Is(controlErr, net.ErrClosed) {
			t.Errorf("%s handle: TryWrite = %d, TryRead: %v, Control: %v; want 0 and %v", name, n, readErr, controlErr, net.ErrClosed)
		}
	}
}

func TestCloseWaitsForCall(t *testing.T) {
	server, h, _ := connect(t)
	closed := make(chan error)
	err := h.Control(func(fd int) error {
		go func() { closed <- server.Close() }()
		for h.mu.TryRLock() { // until Close waits for the lock
			h.mu.RUnlock()
			if _, err := unix.Getpeername(fd); err != nil {
				return err
			}
		}
		_, err := unix.Getpeername(fd)
		return err
	})
	if err := errors.Join(err, <-closed); err != nil {
		t.Errorf("the descriptor was closed during a call: %v", err)
	}
}

// Close could not revoke a second handle.
func TestDescriptorIsLentOnce(t *testing.T) {
	server, _, _ := connect(t)
	if server.Lend(new(Handle)) {
		t.Error("the descriptor was lent twice")
	}
	if server.Close(); server.Lend(new(Handle)) {
		t.Error("a closed connection lent its descriptor")
	}
}

// inPoller reports whether an epoll instance of this process watches the socket, by any descriptor.
func inPoller(t *testing.T, h *Handle) bool {
	t.Helper()
	var socket unix.Stat_t
	if err := unix.Fstat(descriptorOf(h), &socket); err != nil {
		t.Fatal(err)
	}
	descriptors, _ := filepath.Glob("/proc/self/fdinfo/*")
	for _, path := range descriptors {
		if info, _ := os.ReadFile(path); bytes.Contains(info, fmt.Appendf(nil, " ino:%x ", socket.Ino)) {
			return true
		}
	}
	return false
}

// startRead starts a read, and returns once that read has to wait.
func startRead(c *Conn) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.Read(make([]byte, 1))
		result <- err
	}()
	for c.unpolled(new(time.Time)) != nil && len(result) == 0 {
		runtime.Gosched()
	}
	return result
}

func TestLentSocketLeavesPollerUntilCallWaits(t *testing.T) {
	server, h, client := connect(t)
	server.SetDeadline(time.Now().Add(time.Hour))
	client.Write([]byte("x"))
	awaitReadable(t, h)
	if _, err := io.CopyN(server, server, 1); err != nil || inPoller(t, h) {
		t.Fatalf("after calls that need not wait: error %v, in the poller: %v", err, inPoller(t, h))
	}
	read := startRead(server)
	client.Write([]byte("y"))
	if err := <-read; err != nil || !inPoller(t, h) {
		t.Fatalf("after a read that waits: error %v, in the poller: %v", err, inPoller(t, h))
	}
}

func TestWriteContinuesAfterFullBuffer(t *testing.T) {
	server, _, client := connect(t)
	sent, written := make([]byte, 32<<20), make(chan int, 1)
	rand.Read(sent)
	go func() {
		n, _ := server.Write(sent)
		server.CloseWrite()
		written <- n
	}()
	received, err := io.ReadAll(client)
	if n := <-written; n != len(sent) || !bytes.Equal(received, sent) {
		t.Errorf("wrote %d of %d bytes, received %d that may differ: %v", n, len(sent), len(received), err)
	}
}

func TestDeadlinesOfLentSocket(t *testing.T) {
	for name, call := range map[string]func(*Conn, []byte) (int, error){"Read": (*Conn).Read, "Write": (*Conn).Write} {
		for _, timeout := range []time.Duration{-time.Second, 20 * time.Millisecond} {
			server, h, client := connect(t)
			client.Write([]byte("x"))
			awaitReadable(t, h)
			server.SetDeadline(time.Now().Add(timeout))
			total, err := 0, error(nil)
			for p := make([]byte, 1<<20); err == nil; {
				var n int
				n, err = call(server, p)
				total += n
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) || timeout < 0 && total > 0 {
				t.Errorf("%s with a timeout of %v = %d, %v", name, timeout, total, err)
			}
		}
	}
}

func TestWaitingReadIsInterrupted(t *testing.T) {
	for want, interrupt := range map[error]func(*Conn) error{
		net.ErrClosed:          (*Conn).Close,
		os.ErrDeadlineExceeded: func(c *Conn) error { return c.SetReadDeadline(time.Now()) },
	} {
		server, _, client := connect(t)
		read := startRead(server)
		if err := interrupt(server); err != nil {
			t.Fatal(err)
		}
		if err := <-read; !errors.Is(err, want) {
			t.Errorf("Read: %v, want %v", err, want)
		}
		server.Close()
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the client's read after Close: %v, want EOF", err)
		}
	}
}

func TestLendAtLimitOfOpenFiles(t *testing.T) {
	peer, _, tcp := connect(t)
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	conn, h := Wrap(tcp).(*Conn), new(Handle)
	unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1, Max: limit.Max})
	lent := conn.Lend(h)
	unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	if !lent || !inPoller(t, h) || conn.Lend(new(Handle)) {
		t.Fatal("the connection must lend its original descriptor, once")
	}
	h.TryWrite([]byte("x"))
	conn.Close()
	if got, err := io.ReadAll(peer); string(got) != "x" || err != nil {
		t.Errorf("received %q, %v", got, err)
	}
}
