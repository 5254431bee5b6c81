package link

import (
	"net"
	"sync"
)

// Listener adapts the connections that a Link accepts to net.Listener.
type Listener struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// NewListener returns a listener.
func NewListener() *Listener {
	return &Listener{conns: make(chan net.Conn), done: make(chan struct{})}
}

// Push passes conn to Accept, or closes it if the listener is closed.
func (l *Listener) Push(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.done:
		conn.Close() //nolint:errcheck // the connection is being discarded
	}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return &net.UnixAddr{Name: "link", Net: "unix"} }
