package httpbody

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/internal/cond"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

const (
	// maxBufferedBody is the largest request body that is read before the event starts.
	maxBufferedBody  = idempotency.MaxBodyBytes
	bodyTimeout      = 30 * time.Second // before a slow body of unknown length is streamed
	bodyStallTimeout = time.Second      // before a stalled body of unknown length is streamed
)

// Prepare buffers a body of up to maxBufferedBody before the event starts, so that reading it
// is not a yield point. A Pump streams the body instead if it is larger, or if it arrives
// slowly and has an unknown length.
//
// The caller must release the buffered body unless it hands the body to an event. It must also stop
// the pump before its own HTTP handler returns.
func Prepare(l *membudget.Budget, w http.ResponseWriter, r *http.Request) (whole *Buffer, pump *Pump, err error) {
	keyed := idempotency.HasKey(r, actor.SocketID{})
	switch {
	case r.Body == nil || r.Body == http.NoBody || r.ContentLength == 0:
		return nil, nil, nil
	case keyed && r.ContentLength > maxBufferedBody:
		return nil, nil, actor.ErrKeyedBody
	case keyed || r.ContentLength > 0 && r.ContentLength <= maxBufferedBody:
		whole = newBufferedBody(l, w, r)
		return whole, nil, whole.read(r.Context(), r.Body, r.ContentLength)
	}
	pump = startClientPump(l, w, r)
	data, done, err := pump.prefill(r.Context().Done())
	if err != nil {
		pump.Stop()
		return nil, nil, err
	}
	if !done {
		return nil, pump, nil
	}
	pump.Stop()
	whole = newBufferedBody(l, w, r)
	whole.adopt(data)
	return whole, nil, nil
}

// Read reads a small body of known length. It enforces the same upload rate, and returns the same
// errors, as a request to a local object. The returned bytes are not charged to the budget.
func Read(budget *membudget.Budget, w http.ResponseWriter, r *http.Request) ([]byte, error) {
	whole := newBufferedBody(budget, w, r)
	defer whole.Release()
	err := whole.read(r.Context(), r.Body, r.ContentLength)
	return whole.Bytes(), err
}

func newBufferedBody(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *Buffer {
	return &Buffer{budget: l, client: requestmeta.ClientIP(r.Context()), conn: http.NewResponseController(w)}
}

// PrepareCall is like Prepare, but for an object call. It streams a body of unknown length
// immediately, because buffering would delay the stub's later calls. If the call has an idempotency
// key, its body is always buffered.
func PrepareCall(l *membudget.Budget, w http.ResponseWriter, r *http.Request) (whole *Buffer, pump *Pump, err error) {
	if r.Body != nil && r.Body != http.NoBody && (r.ContentLength < 0 || r.ContentLength > maxBufferedBody) &&
		!idempotency.HasKey(r, actor.SocketID{}) {
		return nil, startClientPump(l, w, r), nil
	}
	return Prepare(l, w, r)
}

func bodyError(err error) error {
	var tooLarge *http.MaxBytesError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return actor.ErrBodyTimeout
	case errors.As(err, &tooLarge):
		return err
	default:
		return fmt.Errorf("%w: %w", actor.ErrBody, err)
	}
}

// Pump reads a body into a bounded buffer on a goroutine of its own.
type Pump struct {
	// Immutable.
	body io.ReadCloser
	conn *http.ResponseController // controls the client's connection; nil if an object supplied the body
	done chan struct{}            // closed when the goroutine has ended
	// account charges the buffer to the memory budget. If the budget evicts the account, reading
	// the body fails. account is nil for local object calls.
	account *membudget.Account

	mu     sync.Mutex // guards the following fields
	data   []byte     // buffered bytes
	err    error      // returned once the buffered data is consumed; io.EOF at the end of the body
	closed bool       // Stop was called
	change cond.Var
}

func startPump(body io.ReadCloser) *Pump {
	p := &Pump{body: body, done: make(chan struct{})}
	go p.run()
	return p
}

func startClientPump(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *Pump {
	p := &Pump{body: r.Body, conn: http.NewResponseController(w), done: make(chan struct{})}
	p.account = l.Open(membudget.Bodies, requestmeta.ClientIP(r.Context()), func() { _ = p.conn.SetReadDeadline(time.Now()) })
	go p.run()
	return p
}

func (p *Pump) countLocked(change int) {
	if p.account != nil && !p.closed {
		p.account.Add(int64(change))
	}
}

func (p *Pump) run() {
	defer close(p.done)
	buf := make([]byte, firstBodyBytes)
	for {
		n, err := p.body.Read(buf)
		p.mu.Lock()
		p.data = append(p.data, buf[:n]...)
		p.countLocked(n)
		if n == firstBodyBytes {
			buf = make([]byte, firstBodyBytes*bodyGrowth)
		}
		if err != nil {
			p.err = err
		}
		p.change.Broadcast()
		for len(p.data) >= maxBufferedBody && !p.closed {
			wait := p.change.Changed()
			p.mu.Unlock()
			<-wait
			p.mu.Lock()
		}
		stop := p.closed || p.err != nil
		p.mu.Unlock()
		if stop {
			return
		}
	}
}

// Stop ends the pump. For a client's body, stop interrupts the read by setting a deadline and waits for
// the goroutine. The connection is unusable afterwards. A body supplied by an object is only closed.
func (p *Pump) Stop() {
	p.mu.Lock()
	p.countLocked(-len(p.data))
	p.closed, p.data = true, nil
	p.change.Broadcast()
	ended := p.err != nil
	p.mu.Unlock()
	if ended {
		return
	}
	if p.conn != nil && p.conn.SetReadDeadline(time.Now()) == nil {
		<-p.done
		return
	}
	_ = p.body.Close()
}

// prefill waits until the body is complete, fills the buffer, or stalls. done is true if it is complete.
func (p *Pump) prefill(left <-chan struct{}) (whole []byte, done bool, err error) {
	silence := time.NewTimer(bodyStallTimeout)
	defer silence.Stop()
	timeout := time.NewTimer(bodyTimeout)
	defer timeout.Stop()
	for {
		p.mu.Lock()
		switch {
		case errors.Is(p.err, io.EOF):
			defer p.mu.Unlock()
			return p.data, true, nil
		case p.err != nil:
			defer p.mu.Unlock()
			return nil, false, bodyError(p.err)
		case len(p.data) >= maxBufferedBody:
			defer p.mu.Unlock()
			return nil, false, nil
		}
		change := p.change.Changed()
		p.mu.Unlock()
		select {
		case <-change:
			silence.Reset(bodyStallTimeout)
		case <-silence.C:
			return nil, false, nil
		case <-timeout.C:
			return nil, false, nil
		case <-left:
			return nil, false, actor.ErrCallerLeft
		}
	}
}

// TryRead reads buffered bytes. If there are none yet, it returns a channel to wait on.
func (p *Pump) TryRead(buf []byte) (n int, more <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return 0, nil, actor.ErrCallerLeft
	case len(p.data) > 0:
		n = copy(buf, p.data)
		p.data = p.data[n:]
		p.countLocked(-n)
		p.change.Broadcast()
		return n, nil, nil
	case p.err != nil:
		return 0, nil, p.err
	}
	return 0, p.change.Changed(), nil
}

// Of returns a request body with the given content.
func Of(whole []byte) io.ReadCloser {
	if len(whole) == 0 {
		return http.NoBody
	}
	return io.NopCloser(bytes.NewReader(whole))
}

// Local reports whether an object of this node has supplied the body.
func (p *Pump) Local() bool { return p.conn == nil }

// Reader returns the body as a stream whose reads block.
func (p *Pump) Reader() io.ReadCloser { return &pumpReader{p} }

// pumpReader reads from a Pump without using the input gate.
type pumpReader struct {
	pump *Pump
}

// Read implements io.Reader.
func (b *pumpReader) Read(p []byte) (int, error) {
	for {
		n, more, err := b.pump.TryRead(p)
		if more == nil {
			return n, err
		}
		<-more
	}
}

// Close implements io.Closer. The pump is stopped when the request ends.
func (b *pumpReader) Close() error { return nil }

const (
	// firstBodyBytes is the initial buffer size. Bodies up to this size are not charged to the
	// memory budget.
	firstBodyBytes = 4 << 10
	bodyGrowth     = 8
	// The deadline for buffering a body is bodyGrace plus one second per bodyRate bytes received.
	bodyGrace = 5 * time.Second
	bodyRate  = 1 << 10
)

// errBodyEvicted rejects a request whose body was dropped to free memory.
var errBodyEvicted = fmt.Errorf(
	"%w: request body dropped: the memory budget is exhausted and this client is the largest consumer", actor.ErrOverloaded,
)

// errResponseEvicted fails a request that was dropped to free memory after its handler had started.
var errResponseEvicted = fmt.Errorf(
	"%w: response dropped: the memory budget is exhausted and this client is the largest consumer",
	actor.ErrOutcomeUnknown,
)

// Buffer holds a request body from its first byte until the event ends. If the memory budget evicts
// the body before the handler starts, the request is rejected. A later eviction fails the response.
type Buffer struct {
	// Immutable.
	budget *membudget.Budget
	client netip.Addr
	conn   *http.ResponseController // nil for a local object call

	mu          sync.Mutex // guards the following fields
	data        []byte
	account     *membudget.Account // nil if the body is small or released
	pipe        *Pipe              // nil while the body arrives
	started     bool               // the event has begun
	evicted     bool               // evicted before the event began
	objectBytes int64              // Bytes charged to membudget.Objects
}

// NewBuffer wraps the body of a local object call. It returns nil for an empty body.
func NewBuffer(l *membudget.Budget, whole []byte) *Buffer {
	if len(whole) == 0 {
		return nil
	}
	b := &Buffer{budget: l, data: whole, objectBytes: int64(len(whole))}
	l.Add(membudget.Objects, b.objectBytes)
	return b
}

func (b *Buffer) evict() {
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
		a.Fail(errBodyEvicted)
	}
}

func (b *Buffer) adopt(data []byte) {
	b.data = data
	if len(data) > firstBodyBytes {
		b.account = b.budget.Open(membudget.Bodies, b.client, b.evict)
		b.account.Add(int64(cap(data)))
	}
}

// Release frees the body. b may be nil.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.releaseLocked()
}

func (b *Buffer) releaseLocked() {
	b.data = nil
	b.budget.Add(membudget.Objects, -b.objectBytes)
	b.objectBytes = 0
	if b.account != nil {
		b.account.Close()
		b.account = nil
	}
}

// Bytes returns the body. b may be nil.
func (b *Buffer) Bytes() []byte {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data
}

// SetResponse registers the pipe that fails if the body is evicted.
func (b *Buffer) SetResponse(a *Pipe) {
	if b == nil {
		return
	}
	b.mu.Lock()
	b.pipe = a
	gone := b.evicted
	b.mu.Unlock()
	if gone {
		a.Fail(errBodyEvicted)
	}
}

// Begin hands the body to the handler. ok is false if an eviction has already rejected the request.
func (b *Buffer) Begin() (data []byte, ok bool) {
	if b == nil {
		return nil, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.started = !b.evicted
	return b.data, b.started
}

// read buffers the whole body. The buffer grows with the bytes received, not with the announced
// length. A negative length means that the length is unknown; the limit is then maxBufferedBody.
func (b *Buffer) read(ctx context.Context, src io.Reader, length int64) error {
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

func (b *Buffer) isEvicted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.evicted
}

// grow waits for room in the memory budget, charges a larger buffer to it, and returns the new size.
func (b *Buffer) grow(ctx context.Context, from, size int) int {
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

func (b *Buffer) failure(err error) error {
	if b.isEvicted() {
		return errBodyEvicted
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return bodyError(err)
}

// OfCall returns the body of an outgoing object call: as bytes if it is small and already in memory, and
// otherwise as a pump. Both are nil if there is no body.
func OfCall(r *http.Request) (whole []byte, pump *Pump, err error) {
	switch {
	case r.Body == nil || r.Body == http.NoBody:
		return nil, nil, nil
	case r.GetBody != nil && r.ContentLength >= 0 && r.ContentLength <= maxBufferedBody:
		whole, err = io.ReadAll(r.Body)
		return whole, nil, err
	default:
		return nil, startPump(r.Body), nil
	}
}
