package transport

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// freeHeaderBytes is the size of net/http's read buffer, which ConnectionBytes already includes.
const freeHeadBytes = 4 << 10

// headerAccount counts a request's headers against the memory budget, from their first byte until
// the response is complete. Bodies and WebSocket messages are counted elsewhere.
type headCount struct {
	running atomic.Bool // a handler is running, or the connection was upgraded

	mu      sync.Mutex // guards the following fields
	bytes   int64
	account *membudget.Account // nil while the headers are small
	closed  bool
}

// read records n bytes read from the connection.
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

// headersDone stops counting the bytes read from the request's connection.
func headRead(ctx context.Context) *headCount {
	edge, ok := ctx.Value(connKey{}).(*edgeConn)
	if !ok {
		return &headCount{}
	}
	edge.head.running.Store(true)
	return &edge.head
}

// requestDone releases the headers and, unless the connection was upgraded, resumes counting.
func (h *headCount) answered(switched bool) {
	h.over()
	h.running.Store(switched)
}
