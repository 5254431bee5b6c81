package transport

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// freeHeadBytes is how much of a head is part of what every connection costs: the
// buffer that net/http reads it with.
const freeHeadBytes = 4 << 10

// headCount counts the head of the request that a connection carries, from its first
// byte until the answer is complete. What comes while the request runs is body, and
// counted by who reads it; what comes after a handshake are messages.
type headCount struct {
	running atomic.Bool // a request, or the connection has become a socket

	mu      sync.Mutex // guards the following fields
	bytes   int64
	account *membudget.Account // nil: the head is short
	closed  bool
}

// read is called with each piece that has come.
func (h *headCount) read(c *edgeConn, n int) {
	if n <= 0 || h.running.Load() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bytes += int64(n)
	if h.bytes <= freeHeadBytes || h.closed {
		return
	}
	if h.account == nil {
		h.account = c.listener.ledger.Open(membudget.Heads, c.from, func() { _ = c.Conn.Close() })
		n = int(h.bytes)
	}
	h.account.Add(int64(n))
}

// over forgets the head of a request that is over.
func (h *headCount) over() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bytes = 0
	if h.account != nil {
		h.account.Close()
		h.account = nil
	}
}

func (h *headCount) close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.over()
}

// headRead notes that a request runs, and returns what is to be called at its end;
// not if the connection has become a socket.
func headRead(ctx context.Context) *headCount {
	edge, ok := ctx.Value(connKey{}).(*edgeConn)
	if !ok {
		return &headCount{}
	}
	edge.head.running.Store(true)
	return &edge.head
}

// answered notes that the request is over and the next head may come.
func (h *headCount) answered(switched bool) {
	h.over()
	h.running.Store(switched)
}
