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
// entry of about 100. TestHeaderMemoryEstimate compares these estimates with the heap.
const (
	// headerByteCost covers net/http's line buffer and the string that is copied from it, both
	// with spare capacity.
	headerByteCost = 3
	// headerLineCost covers a field's map entry and its slice of values.
	headerLineCost = 128
	// freeHeaderCost needs no accounting, because ConnectionBytes covers it.
	freeHeaderCost = 4 << 10
)

// maxHeaderFields limits a request's header fields and announced trailers, and so the cost of every
// later copy. Apache and Envoy allow 100 by default.
const maxHeaderFields = 256

const (
	// readBufferBytes is the size of net/http's read buffer. A larger read is body data only.
	readBufferBytes = 4 << 10
	// maxTrailerLines is how many distinct fields fit into that buffer, as trailers must.
	maxTrailerLines = readBufferBytes / len("ab:\n")
)

// headerFields counts the fields for which net/http has allocated memory.
func headerFields(r *http.Request) int {
	fields := len(r.Trailer)
	for _, values := range r.Header {
		fields += len(values)
	}
	return fields
}

// headerMemory counts the headers and trailers of a connection's current request against the memory
// budget, from their first byte until the response is complete. Bodies and WebSocket messages are
// counted elsewhere. net/http has no hook for partial headers, so headerMemory estimates their cost
// from the bytes and line breaks that net/http reads.
type headerMemory struct {
	mu      sync.Mutex // guards the following fields
	phase   requestPhase
	cost    int64
	account *membudget.Account // nil while cost is at most freeHeaderCost

	lines int // read as headers of the current request
	// buffered is an upper limit on the lines in net/http's read buffer. They may belong to a
	// pipelined request, which net/http parses without another read.
	buffered int
	// trailerRoom is how many more lines of a chunked body are charged as possible trailers.
	trailerRoom int
}

type requestPhase uint8

const (
	readingHeaders requestPhase = iota
	handling
	released // the connection is closed or hijacked
)

// read reads from c or from its TLS layer, and charges for the headers among the data.
//
// Backpressure applies after the charge and before net/http parses the data. An evicted connection
// frees its memory only when its goroutine next runs, so the other connections of a flood must not
// allocate ahead of it.
func (h *headerMemory) read(c *clientConn, from io.Reader, p []byte) (int, error) {
	n, err := from.Read(p)
	if account := h.charge(c, p, n); account != nil {
		account.Wait(context.Background()) // at most a second
		if account.Evicted() {
			return 0, &net.OpError{Op: "read", Err: net.ErrClosed} // for which net/http sends no response
		}
	}
	return n, err
}

// charge counts the first n bytes of buffer. It returns the account, if any, if they are headers.
func (h *headerMemory) charge(c *clientConn, buffer []byte, n int) *membudget.Account {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.phase == released || h.phase == handling && len(buffer) > readBufferBytes || n <= 0 {
		return nil
	}
	lines := countLines(buffer[:n])
	if h.phase == handling {
		h.buffered = max(h.buffered, lines)
		trailers := min(lines, h.trailerRoom)
		h.trailerRoom -= trailers
		h.chargeLocked(c, trailers*headerLineCost)
		return nil
	}
	headers, complete := cutHeaders(buffer[:n])
	h.lines, h.buffered = h.lines+lines, lines
	h.chargeLocked(c, len(headers)*headerByteCost+countLines(headers)*headerLineCost)
	if !complete {
		h.allowEvictionLocked()
	}
	return h.account
}

func countLines(p []byte) int { return bytes.Count(p, []byte{'\n'}) }

// cutHeaders returns p up to the empty line that ends the headers, or all of p. It may miss an empty
// line at the start of p, which only raises the estimate.
func cutHeaders(p []byte) (headers []byte, complete bool) {
	rest := bytes.TrimLeft(p, "\r\n") // net/http skips empty lines before a request
	for line := range bytes.Lines(rest) {
		if string(line) == "\r\n" || string(line) == "\n" {
			return p[:len(p)-len(rest)], true
		}
		rest = rest[len(line):]
	}
	return p, false
}

// parsed marks the end of the headers of r.
func (h *headerMemory) parsed(c *clientConn, r *http.Request) {
	const otherLines = 2 // the request line and the empty line
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.phase == released {
		return
	}
	h.phase, h.trailerRoom = handling, 0
	h.buffered = min(h.buffered, h.lines-(headerFields(r)-len(r.Trailer))-otherLines)
	if r.ContentLength < 0 {
		h.trailerRoom = maxTrailerLines
	}
	h.chargeLocked(c, len(r.Trailer)*headerLineCost) // one line can announce thousands
}

// reset releases the memory of the last request or TLS handshake, and starts on the next request.
func (h *headerMemory) reset(c *clientConn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.phase == released {
		return
	}
	if h.phase != handling {
		h.buffered = 0 // a handshake leaves nothing in net/http's buffer
	}
	h.freeLocked()
	h.phase, h.lines = readingHeaders, max(h.buffered, 0)
	h.chargeLocked(c, h.lines*headerLineCost)
	h.allowEvictionLocked()
}

// release ends the accounting.
func (h *headerMemory) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase = released
	h.freeLocked()
}

func (h *headerMemory) chargeLocked(c *clientConn, cost int) {
	h.cost += int64(cost)
	switch {
	case cost == 0 || h.cost <= freeHeaderCost:
	case h.account == nil:
		h.account = c.listener.budget.Open(membudget.Headers, c.from, func() { _ = c.Conn.Close() })
		h.account.Add(h.cost)
	default:
		h.account.Add(int64(cost))
	}
}

// allowEvictionLocked makes even small headers evictable while the node waits for their end. Thousands
// of them could otherwise fill the budget and get other clients evicted.
func (h *headerMemory) allowEvictionLocked() {
	if h.account != nil {
		h.account.AllowEviction()
	}
}

func (h *headerMemory) freeLocked() {
	h.cost = 0
	if h.account != nil {
		h.account.Close()
		h.account = nil
	}
}
