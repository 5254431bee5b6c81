package transport

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// freeHeaderBytes is the size of net/http's read buffer, which ConnectionBytes already includes.
const freeHeaderBytes = 4 << 10

// headerAccount counts a request's headers against the memory budget, from their first byte until
// the response is complete. Bodies and WebSocket messages are counted elsewhere.
type headerAccount struct {
	running atomic.Bool // a handler is running, or the connection was upgraded

	mu      sync.Mutex // guards the following fields
	bytes   int64
	account *membudget.Account // nil while the headers are small
	closed  bool
}

// read records n bytes read from the connection.
func (h *headerAccount) read(c *clientConn, n int) {
	if n <= 0 || h.running.Load() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bytes += int64(n)
	if h.bytes <= freeHeaderBytes || h.closed {
		return
	}
	if h.account == nil {
		h.account = c.listener.budget.Open(membudget.Headers, c.from, func() { _ = c.Conn.Close() })
		n = int(h.bytes)
	}
	h.account.Add(int64(n))
}

func (h *headerAccount) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bytes = 0
	if h.account != nil {
		h.account.Close()
		h.account = nil
	}
}

func (h *headerAccount) close() {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.reset()
}

// headersDone stops counting the bytes read from the request's connection.
func headersDone(ctx context.Context) *headerAccount {
	client, ok := ctx.Value(connKey{}).(*clientConn)
	if !ok {
		return &headerAccount{}
	}
	client.headers.running.Store(true)
	return &client.headers
}

// requestDone releases the headers and, unless the connection was upgraded, resumes counting.
func (h *headerAccount) requestDone(switched bool) {
	h.reset()
	h.running.Store(switched)
}
