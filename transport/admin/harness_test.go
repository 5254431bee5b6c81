package admin

import (
	"bytes"
	"context"
	"net"
	"sync"
	"testing"
)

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
