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
	// firstBodyBytes is the buffer for a body of which nothing has come yet. Up to it a
	// body is part of what every call costs, and not in the ledger.
	firstBodyBytes = 4 << 10
	// bodyGrowth is how much larger each next buffer is.
	bodyGrowth = 8
	// A body that is read before its event starts may take bodyGrace, and besides a
	// second for each bodyRate bytes that have come.
	bodyGrace = 5 * time.Second
	bodyRate  = 1 << 10
)

// errGaveWay refuses a call whose body the node needed room for.
var errGaveWay = fmt.Errorf(
	"%w: the body had to give way, because the node is short of memory and its client holds most", actor.ErrOverloaded,
)

// errCutShort ends an answer, likewise. The call has run, or runs.
var errCutShort = fmt.Errorf(
	"%w: the answer had to give way, because the node is short of memory and its client holds most",
	actor.ErrOutcomeUnknown,
)

// heldBody is the body of a call while the node holds it: from its first byte until
// the event is over. A client's large one may have to give way: while it arrives or
// waits for its turn the call is refused, later its answer is cut.
type heldBody struct {
	// Fixed.
	ledger *membudget.Budget
	client netip.Addr
	conn   *http.ResponseController // nil: an object made the call

	mu      sync.Mutex // guards the following fields
	data    []byte
	account *membudget.Account // nil: the body is small, or over
	answer  *answer            // nil while the body arrives
	runs    bool               // the event has begun
	gone    bool               // it had to give way before that
	own     int64              // bytes that are counted as the objects'
}

// objectBody is the body of a call that an object makes; nil if it is empty.
func objectBody(l *membudget.Budget, whole []byte) *heldBody {
	if len(whole) == 0 {
		return nil
	}
	b := &heldBody{ledger: l, data: whole, own: int64(len(whole))}
	l.Add(membudget.Objects, b.own)
	return b
}

// end is called by the ledger.
func (b *heldBody) end() {
	b.mu.Lock()
	a, runs := b.answer, b.runs
	b.gone = b.gone || !runs
	if a != nil && !runs {
		b.releaseLocked()
	}
	b.mu.Unlock()
	switch {
	case a == nil:
		_ = b.conn.SetReadDeadline(time.Now()) // the reader puts it back
	case runs:
		a.cut()
	default:
		a.fail(errGaveWay)
	}
}

// keep takes a body that has been read already.
func (b *heldBody) keep(data []byte) {
	b.data = data
	if len(data) > firstBodyBytes {
		b.account = b.ledger.Open(membudget.Bodies, b.client, b.end)
		b.account.Add(int64(cap(data)))
	}
}

// release returns what the ledger counts.
func (b *heldBody) release() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.releaseLocked()
}

func (b *heldBody) releaseLocked() {
	b.data = nil
	b.ledger.Add(membudget.Objects, -b.own)
	b.own = 0
	if b.account != nil {
		b.account.Close()
		b.account = nil
	}
}

// bytes returns what has arrived.
func (b *heldBody) bytes() []byte {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data
}

// wait notes that the call waits for its turn, and whom to tell if it has to go.
func (b *heldBody) wait(a *answer) {
	if b == nil {
		return
	}
	b.mu.Lock()
	b.answer = a
	gone := b.gone
	b.mu.Unlock()
	if gone {
		a.fail(errGaveWay)
	}
}

// begin hands the body to the event that begins; it is not ok if the caller has
// been told that it does not.
func (b *heldBody) begin() (data []byte, ok bool) {
	if b == nil {
		return nil, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.runs = !b.gone
	return b.data, b.runs
}

// read reads a body to its end into a buffer that grows with what comes, whatever
// the client has announced. length is negative if it is unknown; then up to
// bodyBytes are taken.
func (b *heldBody) read(ctx context.Context, src io.Reader, length int64) error {
	size := length
	if length < 0 {
		size = bodyBytes + 1
	}
	buf := make([]byte, 0, min(size, firstBodyBytes))
	until := time.Now().Add(bodyGrace)
	// A body in memory needs no deadline, and its writer has none.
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
			// A deadline that struck stays, so that nobody waits for the rest of the body
			// after the answer.
			return b.failure(err)
		case length < 0 && len(buf) > bodyBytes:
			return actor.ErrKeyedBody
		}
		until = until.Add(time.Duration(n) * time.Second / bodyRate)
		if len(buf) == cap(buf) {
			began := time.Now()
			larger := make([]byte, len(buf), b.grow(ctx, len(buf), int(size)))
			buf = larger[:copy(larger, buf)]
			until = until.Add(time.Since(began)) // it is not the client's fault
		}
		if timed {
			_ = b.conn.SetReadDeadline(until)
		}
		if b.gaveWay() { // its end has set a deadline, which may be the one before
			return errGaveWay
		}
	}
}

func (b *heldBody) gaveWay() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.gone
}

// grow waits for room and counts the next buffer, whose size it returns.
func (b *heldBody) grow(ctx context.Context, from, size int) int {
	to := min(from*bodyGrowth, size)
	b.mu.Lock()
	if b.account == nil {
		b.account = b.ledger.Open(membudget.Bodies, b.client, b.end)
		from = 0
	}
	account := b.account
	b.mu.Unlock()
	account.Wait(ctx)
	account.Add(int64(to - from))
	return to
}

func (b *heldBody) failure(err error) error {
	if b.gaveWay() {
		return errGaveWay
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return bodyError(err)
}
