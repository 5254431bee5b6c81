package httpcall

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// BodyRest bounds the reading of what is left of a body that was not wanted. It is
// read only so that the client sees the answer before the end of the connection.
const BodyRest = 2 * time.Second

// Body is a request body whose Read fails when no byte has come for a while, or at a
// time that the runtime has set through Answer.SetReadDeadline, whichever is first.
// The connection has a deadline only during a Read, since net/http goes on reading
// after the body's end to see the client leave.
type Body struct {
	// Fixed after NewBody.
	body    io.ReadCloser
	conn    *http.ResponseController
	stall   time.Duration
	trailer http.Header

	mu      sync.Mutex        // guards the following fields and the order of deadlines
	limit   time.Time         // the runtime's deadline; zero: none
	began   time.Time         // of the Read under way; zero: none
	ended   bool              // the body was read to its end, or failed
	stopped bool              // Finish was called
	waits   *connlimit.Shares // where the body has a place until it has come; nil: nowhere
	from    netip.Addr        // whose place it is
}

// NewBody makes a body of one that may be silent for stall at most. trailer is that of a
// client's request, which is complete at the body's end and then loses what only nodes
// may say; nil: there is none to check.
func NewBody(body io.ReadCloser, conn *http.ResponseController, stall time.Duration, trailer http.Header) *Body {
	return &Body{body: body, conn: conn, stall: stall, trailer: trailer}
}

// TakePlace takes a place for the body until it has been read, or Finish is called. A nil
// body needs none.
func (b *Body) TakePlace(places *connlimit.Shares, from netip.Addr) error {
	if b == nil {
		return nil
	}
	if err := places.Take(from); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waits, b.from = places, from
	return nil
}

func (b *Body) arrivedLocked() {
	if b.waits != nil {
		b.waits.Give(b.from)
		b.waits = nil
	}
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if !b.begin() {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.body.Read(p)
	if errors.Is(err, io.EOF) {
		actor.DropReservedHeaders(b.trailer)
	}
	b.end(err)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = problem.ErrBodySlow
	}
	return n, err
}

func (b *Body) begin() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return false
	}
	b.began = time.Now()
	b.applyLocked()
	return true
}

func (b *Body) end(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.began = time.Time{}
	if b.ended = b.ended || err != nil; b.ended {
		b.arrivedLocked()
	}
	if !b.stopped {
		b.setLocked(time.Time{})
	}
}

// complete reports whether the body was read to its end, or cannot be read further.
func (b *Body) complete() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended
}

// Close implements io.Closer.
func (b *Body) Close() error { return b.body.Close() }

// setLimit is the runtime's SetReadDeadline. A Read under way ends by it too.
func (b *Body) setLimit(t time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = t
	if !b.began.IsZero() && !b.stopped {
		b.applyLocked()
	}
}

// Finish is called when the answer is complete or has failed. A Read that is
// still under way on another goroutine is ended at once, because net/http waits
// for it before it writes the answer; a rest that was not read gets a last
// deadline, because net/http reads some of it before the next request.
func (b *Body) Finish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	b.arrivedLocked()
	switch {
	case b.ended:
	case !b.began.IsZero():
		b.setLocked(time.Now())
	default:
		b.setLocked(time.Now().Add(BodyRest))
	}
}

func (b *Body) applyLocked() {
	deadline := b.began.Add(b.stall)
	if !b.limit.IsZero() && b.limit.Before(deadline) {
		deadline = b.limit
	}
	b.setLocked(deadline)
}

// setLocked fails only on a connection that is gone, where Read fails too.
func (b *Body) setLocked(t time.Time) { _ = b.conn.SetReadDeadline(t) }
