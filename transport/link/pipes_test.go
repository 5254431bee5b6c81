package link

import (
	"context"
	"net"
	"sync"
)

// pipes returns an in-memory listener and its dial function.
func pipes() (net.Listener, func(ctx context.Context) (net.Conn, error)) {
	l := &pipeNet{conns: make(chan net.Conn), closed: make(chan struct{})}
	return l, l.dial
}

type pipeNet struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeNet) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeNet) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeNet) Addr() net.Addr { return &net.UnixAddr{Name: "pipes"} }

func (l *pipeNet) dial(ctx context.Context) (net.Conn, error) {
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
