package rawsocket

import (
	"errors"
	"io"
	"net"
	"testing"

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
