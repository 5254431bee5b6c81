package host

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// responsePipe carries a response from a handler to its caller. The output gate pushes chunks
// without blocking, and the caller receives them.
type responsePipe struct {
	mu        sync.Mutex        // guards the following fields
	ready     chan struct{}     // capacity 1; wakes the caller
	notify    func()            // see whenReady; may be nil
	space     conditionVariable // chunks were received, or the caller left
	chunks    []responseChunk
	bytes     int           // flushed but not yet received
	started   bool          // the caller has received the first chunk
	gone      bool          // the caller left
	retryable bool          // the call may be resent after ErrNotOwner
	left      func()        // see onLeave; may be nil
	call      *Call         // the object call to settle, or nil
	next      *responsePipe // replaces this pipe after a resend
	err       error         // no more chunks will follow

	account *responseMemoryAccount // nil for local object calls; set before delivery
	span    *tracing.Span          // of an object call, until its response begins; may be nil; set before delivery
}

type responseChunk struct {
	status  int         // only in the first chunk
	header  http.Header // headers in the first chunk, trailers in the last
	body    []byte
	end     bool
	upgrade bool
}

func newResponsePipe() *responsePipe { return &responsePipe{ready: make(chan struct{}, 1)} }

func (rp *responsePipe) wakeLocked() {
	select {
	case rp.ready <- struct{}{}:
	default:
	}
	if notify := rp.notify; notify != nil {
		rp.notify = nil
		rp.whenReadyLocked(notify)
	}
}

// whenReady calls notify once, as soon as receive would not block. notify must not block.
func (rp *responsePipe) whenReady(notify func()) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.whenReadyLocked(notify)
}

func (rp *responsePipe) whenReadyLocked(notify func()) {
	switch {
	case len(rp.chunks) > 0 || rp.err != nil || rp.gone:
		notify()
	case rp.next != nil:
		rp.next.whenReady(notify)
	default:
		rp.notify = notify
	}
}

// push adds a chunk that has passed the output gate.
func (rp *responsePipe) push(p responseChunk) {
	if p.status != 0 {
		rp.span.SetStatus(p.status)
		rp.span.End(nil)
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.err == nil && !rp.gone && rp.next == nil {
		rp.settleLocked()
		rp.account.add(len(p.body))
		rp.chunks = append(rp.chunks, p)
		rp.wakeLocked()
	}
}

// onSettle arranges for call c to be marked as settled when its response starts, fails or is
// abandoned. If retryable is set and the call fails with ErrNotOwner, the call is resent instead.
func (rp *responsePipe) onSettle(c *Call, retryable bool) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.call, rp.retryable = c, retryable
	if rp.gone {
		rp.settleLocked()
	}
}

func (rp *responsePipe) settleLocked() {
	if rp.call != nil {
		rp.call.sequence.Settle(rp.call.number)
		rp.call = nil
	}
}

// fail ends the response with an error, or resends a retryable call. The first error wins.
func (rp *responsePipe) fail(err error) {
	rp.mu.Lock()
	if rp.err != nil || rp.next != nil {
		rp.mu.Unlock()
		return
	}
	if call := rp.call; call != nil && rp.retryable && !rp.gone && errors.Is(err, actor.ErrNotOwner) {
		next := newResponsePipe()
		next.span = rp.span
		rp.call, rp.next = nil, next
		rp.wakeLocked()
		rp.mu.Unlock()
		call.resend(next)
		return
	}
	defer rp.span.End(err)
	defer rp.mu.Unlock()
	rp.settleLocked()
	rp.err = err
	rp.space.broadcast()
	rp.wakeLocked()
}

// abandon discards the response because the caller has left.
func (rp *responsePipe) abandon() {
	rp.span.End(actor.ErrCallerLeft)
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.gone = true
	rp.chunks = nil
	if rp.err == nil {
		rp.err = actor.ErrCallerLeft // for a concurrent or later receive
	}
	rp.account.close()
	rp.space.broadcast()
	rp.wakeLocked()
	rp.settleLocked()
	if rp.left != nil {
		rp.left()
	}
	if rp.next != nil {
		rp.next.abandon()
	}
}

// onLeave calls f when the caller leaves. f must not block.
func (rp *responsePipe) onLeave(f func()) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.left = f
	if rp.gone {
		f()
	}
}

func (rp *responsePipe) abandoned() bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	return rp.gone
}

func (rp *responsePipe) hasChunk() bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.next != nil {
		return rp.next.hasChunk()
	}
	return len(rp.chunks) > 0
}

// receive waits for the next chunk. It returns ErrCallerLeft if the given channel is closed first.
func (rp *responsePipe) receive(left <-chan struct{}) (responseChunk, error) {
	for {
		rp.mu.Lock()
		if len(rp.chunks) > 0 {
			p := rp.chunks[0]
			rp.chunks[0] = responseChunk{} // let the body be garbage collected
			rp.chunks = rp.chunks[1:]
			rp.started = true
			rp.bytes -= len(p.body)
			rp.space.broadcast()
			rp.mu.Unlock()
			return p, nil
		}
		err, next := rp.err, rp.next
		rp.mu.Unlock()
		switch {
		case err != nil:
			return responseChunk{}, err
		case next != nil:
			return next.receive(left)
		}
		select {
		case <-rp.ready:
		case <-left:
			return responseChunk{}, actor.ErrCallerLeft
		}
	}
}

// reserve counts n bytes that are about to be flushed. If the pipe is full, it instead returns a
// channel that is closed when there may be room.
func (rp *responsePipe) reserve(n int) (full <-chan struct{}) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.bytes > responseQueueBytes && !rp.gone && rp.err == nil {
		return rp.space.waitLocked()
	}
	rp.bytes += n
	return nil
}

// copyTo streams the response to w. It returns an error only if nothing was written; a later
// failure aborts the connection.
func (rp *responsePipe) copyTo(w http.ResponseWriter, r *http.Request) error {
	defer rp.abandon()
	for first := true; ; first = false {
		p, err := rp.receive(r.Context().Done())
		switch {
		case err != nil && first:
			return err
		case err != nil:
			panic(http.ErrAbortHandler)
		}
		if first {
			maps.Copy(w.Header(), p.header)
			w.WriteHeader(p.status)
		} else if p.end {
			maps.Copy(w.Header(), p.header)
		}
		if p.upgrade {
			return nil
		}
		if len(p.body) > 0 {
			if _, err := w.Write(p.body); err != nil {
				return nil // the client disconnected; the handler continues
			}
			rp.written(len(p.body))
		}
		if p.end {
			return nil
		}
		if f, ok := w.(http.Flusher); ok {
			f.Flush()
		}
	}
}

// responseBody is the streamed response body of an object call. A Read that blocks is a yield
// point.
type responseBody struct {
	pipe    *responsePipe
	wait    func(f func()) error // runs f with the caller's gate open
	left    <-chan struct{}
	current []byte
	end     bool
	trailer http.Header
}

func (b *responseBody) Read(p []byte) (int, error) {
	for len(b.current) == 0 {
		if b.end {
			return 0, io.EOF
		}
		if err := b.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.current)
	b.current = b.current[n:]
	return n, nil
}

func (b *responseBody) next() error {
	there := b.pipe.hasChunk()
	var p responseChunk
	var err error
	take := func() { p, err = b.pipe.receive(b.left) }
	if there {
		take()
	} else if back := b.wait(take); back != nil {
		return back
	}
	if err != nil {
		return err
	}
	b.current, b.end = p.body, p.end
	if p.end {
		maps.Copy(b.trailer, p.header)
	}
	return nil
}

func (b *responseBody) Close() error {
	b.pipe.abandon()
	return nil
}

// responseMemoryAccount charges the chunks queued for a client to the memory budget. Chunks of up to
// firstBodyBytes are exempt. It is guarded by responsePipe.mu.
type responseMemoryAccount struct {
	// Immutable.
	budget *membudget.Budget
	client netip.Addr
	w      http.ResponseWriter
	evict  func()

	account *membudget.Account // nil until the first large chunk
}

func newClientPipe(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *responsePipe {
	a := newResponsePipe()
	a.account = &responseMemoryAccount{budget: l, client: requestmeta.ClientIP(r.Context()), w: w, evict: a.evict}
	return a
}

func (r *responseMemoryAccount) add(n int) {
	if r == nil || n <= firstBodyBytes {
		return
	}
	if r.account == nil {
		r.account = r.budget.Open(membudget.Responses, r.client, r.evict)
	}
	r.account.Add(int64(n))
}

func (r *responseMemoryAccount) close() {
	if r != nil && r.account != nil {
		r.account.Close()
	}
}

// written releases the budget for n bytes that were sent to the client.
func (rp *responsePipe) written(n int) {
	if n <= firstBodyBytes {
		return
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.account.account.Add(-int64(n))
}

// evict drops the response to free memory. If the response has already begun, the client loses its
// connection. Otherwise the client gets status 504.
func (rp *responsePipe) evict() {
	rp.mu.Lock()
	rp.chunks = nil
	if rp.started && !rp.gone { // once the caller has left, the connection may serve another request
		_ = http.NewResponseController(rp.account.w).SetWriteDeadline(time.Now())
	}
	rp.mu.Unlock()
	rp.fail(errResponseEvicted)
}

// remoteResponseWriter feeds the response to a remote object call into a responsePipe.
type remoteResponseWriter struct {
	// Immutable.
	pipe *responsePipe
	left <-chan struct{} // closed when the caller stops waiting

	// Touched only by the goroutine of the call.
	header   http.Header
	status   int         // 0 = WriteHeader was not called
	sent     http.Header // the header as it was when WriteHeader was called
	buffer   []byte
	headSent bool
}

// Header implements http.ResponseWriter.
func (w *remoteResponseWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *remoteResponseWriter) WriteHeader(status int) {
	if w.status == 0 && (status >= 200 || status == http.StatusSwitchingProtocols) {
		w.status, w.sent = status, w.header.Clone()
	}
}

// Write implements http.ResponseWriter. It blocks while the pipe is full.
func (w *remoteResponseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.buffer = append(w.buffer, p...)
	if len(w.buffer) >= responseBufferBytes {
		return len(p), w.FlushError()
	}
	return len(p), nil
}

// Flush implements http.Flusher.
func (w *remoteResponseWriter) Flush() { _ = w.FlushError() }

// FlushError pushes the buffered data into the pipe.
func (w *remoteResponseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	for full := w.pipe.reserve(len(w.buffer)); full != nil; full = w.pipe.reserve(len(w.buffer)) {
		select {
		case <-full:
		case <-w.left:
			return actor.ErrCallerLeft
		}
	}
	w.push(responseChunk{body: w.buffer})
	return nil
}

func (w *remoteResponseWriter) push(p responseChunk) {
	if !w.headSent {
		w.headSent = true
		p.status = w.status
		header := w.sent.Clone()
		maps.Copy(header, p.header)
		p.header = header
	}
	w.buffer = nil
	w.pipe.push(p)
}

func (w *remoteResponseWriter) run(dispatch func() error) (err error) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = fmt.Errorf("%w: the response was interrupted", actor.ErrOutcomeUnknown)
		default:
			panic(p)
		}
	}()
	return dispatch()
}

func (w *remoteResponseWriter) finish(err error) {
	if err != nil {
		w.pipe.fail(err)
		return
	}
	w.WriteHeader(http.StatusOK)
	w.push(responseChunk{body: w.buffer, header: trailerOf(w.sent, w.header), end: true, upgrade: w.status == http.StatusSwitchingProtocols})
}
