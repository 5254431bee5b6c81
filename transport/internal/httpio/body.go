package httpio

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// DiscardTimeout limits the time spent discarding an unread request body. Closing the connection
// with unread data would send a TCP reset, and the client could miss the response.
const DiscardTimeout = 2 * time.Second

// TimeoutBody is a request body with a stall timeout and an optional deadline. It sets the
// connection's deadline only during Read. A deadline left in place would fail the background read
// with which net/http detects disconnects.
type TimeoutBody struct {
	body    io.ReadCloser
	conn    *http.ResponseController
	stall   time.Duration
	trailer http.Header

	mu      sync.Mutex                 // guards the following fields and serializes deadline changes
	limit   time.Time                  // set by StatusWriter.SetReadDeadline; may be zero
	began   time.Time                  // start of the pending Read; zero if none
	ended   bool                       // the body was read to its end, or failed
	stopped bool                       // Finish was called
	quota   *connlimit.PerAddressQuota // non-nil while the body holds a slot
	from    netip.Addr
}

// NewBody wraps body. At EOF it strips the reserved headers from trailer, which may be nil.
func NewBody(body io.ReadCloser, conn *http.ResponseController, stall time.Duration, trailer http.Header) *TimeoutBody {
	return &TimeoutBody{body: body, conn: conn, stall: stall, trailer: trailer}
}

// AcquireSlot holds a slot of quota until the body has been read or Finish is called. b may be nil.
func (b *TimeoutBody) AcquireSlot(quota *connlimit.PerAddressQuota, from netip.Addr) error {
	if b == nil {
		return nil
	}
	if err := quota.Acquire(from); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.quota, b.from = quota, from
	return nil
}

func (b *TimeoutBody) releaseSlotLocked() {
	if b.quota != nil {
		b.quota.Release(b.from)
		b.quota = nil
	}
}

// Read implements io.Reader.
func (b *TimeoutBody) Read(p []byte) (int, error) {
	if !b.begin() {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.body.Read(p)
	if errors.Is(err, io.EOF) {
		requestmeta.DropReservedHeaders(b.trailer)
	}
	b.end(err)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = problem.ErrBodySlow
	}
	return n, err
}

func (b *TimeoutBody) begin() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return false
	}
	b.began = time.Now()
	b.applyLocked()
	return true
}

func (b *TimeoutBody) end(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.began = time.Time{}
	if b.ended = b.ended || err != nil; b.ended {
		b.releaseSlotLocked()
	}
	if !b.stopped {
		b.setLocked(time.Time{})
	}
}

// complete reports whether the body was read to its end, or cannot be read further.
func (b *TimeoutBody) complete() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended
}

// Close implements io.Closer.
func (b *TimeoutBody) Close() error { return b.body.Close() }

// setLimit sets the deadline, which also applies to a pending Read.
func (b *TimeoutBody) setLimit(t time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = t
	if !b.began.IsZero() && !b.stopped {
		b.applyLocked()
	}
}

// Finish ends the use of the body. It interrupts any pending Read, which would delay the response.
// If no Read is pending, it limits how long net/http may spend discarding the unread data.
func (b *TimeoutBody) Finish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	b.releaseSlotLocked()
	switch {
	case b.ended:
	case !b.began.IsZero():
		b.setLocked(time.Now())
	default:
		b.setLocked(time.Now().Add(DiscardTimeout))
	}
}

func (b *TimeoutBody) applyLocked() {
	deadline := b.began.Add(b.stall)
	if !b.limit.IsZero() && b.limit.Before(deadline) {
		deadline = b.limit
	}
	b.setLocked(deadline)
}

// setLocked sets the read deadline. It ignores errors, which occur only on a closed connection.
func (b *TimeoutBody) setLocked(t time.Time) { _ = b.conn.SetReadDeadline(t) }
