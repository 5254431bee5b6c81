package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	// firstBodyBytes is the initial buffer size. Bodies up to this size are not charged to the
	// memory budget.
	firstBodyBytes = 4 << 10
	// bodyGrowth is the buffer's growth factor.
	bodyGrowth = 8
	// The deadline for buffering a body is bodyGrace plus one second per bodyRate bytes received.
	bodyGrace = 5 * time.Second
	bodyRate  = 1 << 10
)

// errBodyEvicted rejects a request whose body was dropped to free memory.
var errBodyEvicted = fmt.Errorf(
	"%w: request body dropped: the memory budget is exhausted and this client is the largest consumer", actor.ErrOverloaded,
)

// errResponseEvicted fails a request whose handler has already started.
var errResponseEvicted = fmt.Errorf(
	"%w: response dropped: the memory budget is exhausted and this client is the largest consumer",
	actor.ErrOutcomeUnknown,
)

// bufferedBody holds a request body from its first byte until the event ends. If the memory budget
// evicts it, the request is rejected, or loses its response if the handler has started.
type bufferedBody struct {
	// Immutable.
	budget *membudget.Budget
	client netip.Addr
	conn   *http.ResponseController // nil for a local object call

	mu          sync.Mutex // guards the following fields
	data        []byte
	account     *membudget.Account // nil if the body is small or released
	pipe        *responsePipe      // nil while the body arrives
	started     bool               // the event has begun
	evicted     bool               // evicted before the event began
	objectBytes int64              // bytes charged to membudget.Objects
}

// objectBody wraps the body of a local object call. It returns nil for an empty body.
func objectBody(l *membudget.Budget, whole []byte) *bufferedBody {
	if len(whole) == 0 {
		return nil
	}
	b := &bufferedBody{budget: l, data: whole, objectBytes: int64(len(whole))}
	l.Add(membudget.Objects, b.objectBytes)
	return b
}

// evict is the memory budget's callback.
func (b *bufferedBody) evict() {
	b.mu.Lock()
	a, runs := b.pipe, b.started
	b.evicted = b.evicted || !runs
	if a != nil && !runs {
		b.releaseLocked()
	}
	b.mu.Unlock()
	switch {
	case a == nil:
		_ = b.conn.SetReadDeadline(time.Now()) // the reader releases the memory
	case runs:
		a.evict()
	default:
		a.fail(errBodyEvicted)
	}
}

// adopt takes over a body that has already been read.
func (b *bufferedBody) adopt(data []byte) {
	b.data = data
	if len(data) > firstBodyBytes {
		b.account = b.budget.Open(membudget.Bodies, b.client, b.evict)
		b.account.Add(int64(cap(data)))
	}
}

// release frees the body and its share of the memory budget.
func (b *bufferedBody) release() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.releaseLocked()
}

func (b *bufferedBody) releaseLocked() {
	b.data = nil
	b.budget.Add(membudget.Objects, -b.objectBytes)
	b.objectBytes = 0
	if b.account != nil {
		b.account.Close()
		b.account = nil
	}
}

func (b *bufferedBody) bytes() []byte {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data
}

// setResponse registers the pipe that fails if the body is evicted.
func (b *bufferedBody) setResponse(a *responsePipe) {
	if b == nil {
		return
	}
	b.mu.Lock()
	b.pipe = a
	gone := b.evicted
	b.mu.Unlock()
	if gone {
		a.fail(errBodyEvicted)
	}
}

// begin hands the body to the handler. ok is false if an eviction has already rejected the request.
func (b *bufferedBody) begin() (data []byte, ok bool) {
	if b == nil {
		return nil, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.started = !b.evicted
	return b.data, b.started
}

// read buffers the whole body. The buffer grows with the bytes received, not with the announced
// length. A negative length means unknown, up to maxBufferedBody.
func (b *bufferedBody) read(ctx context.Context, src io.Reader, length int64) error {
	size := length
	if length < 0 {
		size = maxBufferedBody + 1
	}
	buf := make([]byte, 0, min(size, firstBodyBytes))
	until := time.Now().Add(bodyGrace)
	// In-memory requests do not support deadlines, and need none.
	timed := b.conn.SetReadDeadline(until) == nil
	for {
		n, err := src.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		switch {
		case errors.Is(err, io.EOF) && (length < 0 || int64(len(buf)) == length), int64(len(buf)) == length:
			if timed {
				_ = b.conn.SetReadDeadline(time.Time{})
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.data = buf
			return nil
		case err != nil:
			// Leave an expired deadline in place, so that the server does not wait for the rest of
			// the body.
			return b.failure(err)
		case length < 0 && len(buf) > maxBufferedBody:
			return actor.ErrKeyedBody
		}
		until = until.Add(time.Duration(n) * time.Second / bodyRate)
		if len(buf) == cap(buf) {
			began := time.Now()
			larger := make([]byte, len(buf), b.grow(ctx, len(buf), int(size)))
			buf = larger[:copy(larger, buf)]
			until = until.Add(time.Since(began)) // waiting for memory does not count against the client
		}
		if timed {
			_ = b.conn.SetReadDeadline(until)
		}
		if b.isEvicted() { // the line above may have overwritten the deadline set by evict
			return errBodyEvicted
		}
	}
}

func (b *bufferedBody) isEvicted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.evicted
}

// grow waits for the memory budget, charges the next buffer and returns its size.
func (b *bufferedBody) grow(ctx context.Context, from, size int) int {
	to := min(from*bodyGrowth, size)
	b.mu.Lock()
	if b.account == nil {
		b.account = b.budget.Open(membudget.Bodies, b.client, b.evict)
		from = 0
	}
	account := b.account
	b.mu.Unlock()
	account.Wait(ctx)
	account.Add(int64(to - from))
	return to
}

func (b *bufferedBody) failure(err error) error {
	if b.isEvicted() {
		return errBodyEvicted
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return bodyError(err)
}
