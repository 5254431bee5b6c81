package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// Parsed headers take more memory than they did on the wire: a field of five bytes becomes a map
// entry of about 100. They are charged at flat rates. TestHeaderMemoryEstimate checks that these cover the heap.
const (
	headerByteCost = 3
	headerLineCost = 128
	// Ordinary headers count as part of ConnectionBytes and RequestBytes, so they are never evicted.
	freeHeaderBytes = 4 << 10
	freeHeaderLines = 48
	// Input that follows the headers is charged only as far as it could be trailers or a pipelined request.
	// net/http accepts and reads ahead this much of them.
	maxExtraBytes = 4 << 10
	maxExtraLines = maxExtraBytes / len("ab:\n")
)

// maxHeaderFields limits a request's header fields and announced trailers, and so the cost of every
// later copy. Apache and Envoy allow 100 by default.
const maxHeaderFields = 256

// headerFields counts the fields for which net/http has allocated memory.
func headerFields(r *http.Request) int {
	fields := len(r.Trailer)
	for _, values := range r.Header {
		fields += len(values)
	}
	return fields
}

// headerMemory charges the memory budget for a connection's headers and trailers. net/http has no hook
// for unfinished headers, so all input counts as headers until a handler starts. Bodies and WebSocket
// messages are counted elsewhere.
type headerMemory struct {
	mu       sync.Mutex // guards the following fields
	handling bool       // a handler has started, and its response is not complete
	released bool       // the connection is closed or hijacked
	bytes    int
	lines    int
	cost     int                // of bytes and lines, as charged to account
	account  *membudget.Account // nil while cost is 0

	// trailerRoom is how many more lines of a chunked body are charged as possible trailers.
	trailerRoom int
	// The next request starts with these counts: the connection may keep the last request line, and any
	// read since the last headers may have included a pipelined request.
	requestLine, mostLines int
}

// read reads from c or from its TLS layer, and charges for the headers among the data.
//
// Backpressure applies after the charge and before net/http parses the data. An evicted connection
// frees its memory only when its goroutine next runs, so the other connections of a flood must not
// allocate ahead of it.
func (h *headerMemory) read(c *clientConn, from io.Reader, p []byte) (int, error) {
	n, err := from.Read(p)
	if account := h.received(c, p[:n]); account != nil {
		account.Wait(context.Background()) // at most a second
		if account.Evicted() {
			return 0, &net.OpError{Op: "read", Err: net.ErrClosed} // for which net/http sends no response
		}
	}
	return n, err
}

// received counts data. It returns the account, if any, if the data counts as headers.
func (h *headerMemory) received(c *clientConn, data []byte) *membudget.Account {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.released || len(data) == 0 {
		return nil
	}
	if !h.handling {
		h.mostLines = countLines(data)
		h.setLocked(c, h.bytes+len(data), h.lines+h.mostLines)
		return h.account
	}
	lines := countLines(data[max(0, len(data)-maxExtraBytes):])
	trailers := min(lines, h.trailerRoom)
	h.mostLines, h.trailerRoom = max(h.mostLines, lines), h.trailerRoom-trailers
	h.setLocked(c, h.bytes, h.lines+trailers)
	return nil
}

func countLines(p []byte) int { return bytes.Count(p, []byte{'\n'}) }

// parsed marks the end of the headers of r.
func (h *headerMemory) parsed(c *clientConn, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.released {
		return
	}
	h.handling, h.requestLine, h.trailerRoom = true, len(r.Method)+len(r.RequestURI), 0
	if r.ContentLength < 0 {
		h.trailerRoom = maxExtraLines
	}
	h.setLocked(c, h.bytes, h.lines+len(r.Trailer)) // one line can announce thousands
}

// charged returns the current request's cost in bytes.
func (h *headerMemory) charged() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cost
}

// endResponse releases the memory of the last request.
func (h *headerMemory) endResponse(c *clientConn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.released {
		h.handling = false
		h.freeLocked()
		h.setLocked(c, h.requestLine, min(max(h.mostLines-freeHeaderLines, 0), maxExtraLines))
	}
}

// release ends the accounting.
func (h *headerMemory) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.released = true
	h.freeLocked()
}

func (h *headerMemory) setLocked(c *clientConn, size, lines int) {
	h.bytes, h.lines = size, lines
	cost := max(h.bytes-freeHeaderBytes, 0)*headerByteCost + max(h.lines-freeHeaderLines, 0)*headerLineCost
	if cost == h.cost {
		return
	}
	if h.account == nil {
		h.account = c.openAccount()
	}
	h.account.Add(int64(cost - h.cost))
	h.cost = cost
}

func (h *headerMemory) freeLocked() {
	h.bytes, h.lines, h.cost = 0, 0, 0
	if h.account != nil {
		h.account.Close()
		h.account = nil
	}
}
