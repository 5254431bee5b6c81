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
	// Ordinary headers count as part of ConnectionBytes and RequestBytes, so they are never evicted.
	freeHeaderBytes = 4 << 10
	freeHeaderLines = 48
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
	bytes   int
	lines   int
	cost    int                // of bytes and lines, as charged to account
	account *membudget.Account // nil while cost is 0

	// requestLine is the size of the last request line, which net/http keeps until the next request.
	requestLine int
	// trailerRoom is how many more lines of a chunked body are charged as possible trailers.
	trailerRoom int
	// buffered is an upper limit on the lines that a pipelined request has in net/http's read buffer.
	buffered int
}

type requestPhase uint8

// The phases follow net/http's calls. After a response it sets the idle deadline and waits for data.
// It sets another deadline once the next request has begun. If it has not read in between, the
// request was pipelined, and is parsed from the buffer.
const (
	readingHeaders requestPhase = iota
	handling
	responded
	idle
	released // the connection is closed or hijacked
)

// read reads from c or from its TLS layer, and charges for the headers among the data.
//
// Backpressure applies after the charge and before net/http parses the data. An evicted connection
// frees its memory only when its goroutine next runs, so the other connections of a flood must not
// allocate ahead of it.
func (h *headerMemory) read(c *clientConn, from io.Reader, p []byte) (int, error) {
	n, err := from.Read(p)
	if account := h.received(c, p, n); account != nil {
		account.Wait(context.Background()) // at most a second
		if account.Evicted() {
			return 0, &net.OpError{Op: "read", Err: net.ErrClosed} // for which net/http sends no response
		}
	}
	return n, err
}

// received counts the first n bytes of buffer. It returns the account, if any, if they are headers.
func (h *headerMemory) received(c *clientConn, buffer []byte, n int) *membudget.Account {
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
		h.addLocked(c, 0, trailers)
		return nil
	}
	headers := cutHeaders(buffer[:n])
	h.phase, h.buffered = readingHeaders, lines
	h.addLocked(c, len(headers), countLines(headers))
	return h.account
}

func countLines(p []byte) int { return bytes.Count(p, []byte{'\n'}) }

// cutHeaders returns p up to the empty line that ends the headers, or all of p. It may miss an empty
// line at the start of p, which only raises the estimate.
func cutHeaders(p []byte) []byte {
	rest := bytes.TrimLeft(p, "\r\n") // net/http skips empty lines before a request
	for line := range bytes.Lines(rest) {
		if string(line) == "\r\n" || string(line) == "\n" {
			return p[:len(p)-len(rest)]
		}
		rest = rest[len(line):]
	}
	return p
}

// parsed marks the end of the headers of r.
func (h *headerMemory) parsed(c *clientConn, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.phase == released {
		return
	}
	h.phase, h.requestLine, h.trailerRoom = handling, len(r.Method)+len(r.RequestURI), 0
	if r.ContentLength < 0 {
		h.trailerRoom = maxTrailerLines
	}
	h.addLocked(c, 0, len(r.Trailer)) // one line can announce thousands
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
	if h.phase != released {
		h.phase = responded
		h.freeLocked()
		h.addLocked(c, h.requestLine, 0)
	}
}

// deadlineSet detects a pipelined request; see the phases.
func (h *headerMemory) deadlineSet(c *clientConn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch h.phase {
	case responded:
		h.phase = idle
	case idle:
		h.phase = readingHeaders
		h.addLocked(c, 0, h.buffered)
	case readingHeaders, handling, released:
	}
}

// release ends the accounting.
func (h *headerMemory) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase = released
	h.freeLocked()
}

func (h *headerMemory) addLocked(c *clientConn, size, lines int) {
	h.bytes, h.lines = h.bytes+size, h.lines+lines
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
