package httpbody

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/cond"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

const (
	// FlushBytes is the size at which a response is flushed.
	FlushBytes         = 64 << 10
	responseQueueBytes = 256 << 10 // flushed but unread bytes above which the handler must wait
)

// Call is the object call whose response a Pipe carries.
type Call interface {
	// Settle is called once the response has started, failed or been abandoned. It must not block.
	Settle()
	// Resend is called in place of Settle, to send the call again with another pipe.
	Resend(next *Pipe)
}

// Pipe carries a response from a handler to its caller. The output gate pushes chunks
// without blocking, and the caller receives them.
type Pipe struct {
	mu        sync.Mutex    // guards the following fields
	ready     chan struct{} // capacity 1; wakes the caller
	notify    func()        // see whenReady; may be nil
	space     cond.Var      // chunks were received, or the caller left
	chunks    []Chunk
	bytes     int    // flushed but not yet received
	started   bool   // the caller has received the first chunk
	gone      bool   // the caller left
	retryable bool   // the call may be resent after ErrNotOwner
	left      func() // see onLeave; may be nil
	call      Call   // the object call to settle, or nil
	next      *Pipe  // replaces this pipe after a resend
	err       error  // no more chunks will follow

	account *responseMemoryAccount // nil for local object calls; set before delivery
	span    *tracing.Span          // of an object call, until its response begins; may be nil; set before delivery
}

// Chunk is a part of a response.
type Chunk struct {
	Status  int         // only in the first chunk
	Header  http.Header // headers in the first chunk, trailers in the last
	Body    []byte
	End     bool
	Upgrade bool
}

// NewPipe returns the pipe of an object call. It ends span, which may be nil, when the response begins.
func NewPipe(span *tracing.Span) *Pipe { return &Pipe{ready: make(chan struct{}, 1), span: span} }

// Span returns the span that was passed to NewPipe.
func (rp *Pipe) Span() *tracing.Span { return rp.span }

func (rp *Pipe) wakeLocked() {
	select {
	case rp.ready <- struct{}{}:
	default:
	}
	if notify := rp.notify; notify != nil {
		rp.notify = nil
		rp.whenReadyLocked(notify)
	}
}

// WhenReady calls notify once, as soon as receive would not block. notify must not block.
func (rp *Pipe) WhenReady(notify func()) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.whenReadyLocked(notify)
}

func (rp *Pipe) whenReadyLocked(notify func()) {
	switch {
	case len(rp.chunks) > 0 || rp.err != nil || rp.gone:
		notify()
	case rp.next != nil:
		rp.next.WhenReady(notify)
	default:
		rp.notify = notify
	}
}

// Push adds a chunk that has passed the output gate.
func (rp *Pipe) Push(p Chunk) {
	if p.Status != 0 {
		rp.span.SetStatus(p.Status)
		rp.span.End(nil)
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.err == nil && !rp.gone && rp.next == nil {
		rp.settleLocked()
		rp.account.add(len(p.Body))
		rp.chunks = append(rp.chunks, p)
		rp.wakeLocked()
	}
}

// OnSettle arranges for call c to be marked as settled when its response starts, fails or is
// abandoned. If retryable is set and the call fails with ErrNotOwner, the call is resent instead.
func (rp *Pipe) OnSettle(c Call, retryable bool) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.call, rp.retryable = c, retryable
	if rp.gone {
		rp.settleLocked()
	}
}

func (rp *Pipe) settleLocked() {
	if rp.call != nil {
		rp.call.Settle()
		rp.call = nil
	}
}

// Fail ends the response with an error, or resends a retryable call. The first error wins.
func (rp *Pipe) Fail(err error) {
	rp.mu.Lock()
	if rp.err != nil || rp.next != nil {
		rp.mu.Unlock()
		return
	}
	if call := rp.call; call != nil && rp.retryable && !rp.gone && errors.Is(err, actor.ErrNotOwner) {
		next := NewPipe(rp.span)
		rp.call, rp.next = nil, next
		rp.wakeLocked()
		rp.mu.Unlock()
		call.Resend(next)
		return
	}
	defer rp.span.End(err)
	defer rp.mu.Unlock()
	rp.settleLocked()
	rp.err = err
	rp.space.Broadcast()
	rp.wakeLocked()
}

// Abandon discards the response because the caller has left.
func (rp *Pipe) Abandon() {
	rp.span.End(actor.ErrCallerLeft)
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.gone = true
	rp.chunks = nil
	if rp.err == nil {
		rp.err = actor.ErrCallerLeft // for a concurrent or later receive
	}
	rp.account.close()
	rp.space.Broadcast()
	rp.wakeLocked()
	rp.settleLocked()
	if rp.left != nil {
		rp.left()
	}
	if rp.next != nil {
		rp.next.Abandon()
	}
}

// OnLeave calls f when the caller leaves. f must not block.
func (rp *Pipe) OnLeave(f func()) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.left = f
	if rp.gone {
		f()
	}
}

// Abandoned reports whether the caller has left.
func (rp *Pipe) Abandoned() bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	return rp.gone
}

func (rp *Pipe) hasChunk() bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.next != nil {
		return rp.next.hasChunk()
	}
	return len(rp.chunks) > 0
}

// Receive waits for the next chunk. It returns ErrCallerLeft if the given channel is closed first.
func (rp *Pipe) Receive(left <-chan struct{}) (Chunk, error) {
	for {
		rp.mu.Lock()
		if len(rp.chunks) > 0 {
			p := rp.chunks[0]
			rp.chunks[0] = Chunk{} // let the body be garbage collected
			rp.chunks = rp.chunks[1:]
			rp.started = true
			rp.bytes -= len(p.Body)
			rp.space.Broadcast()
			rp.mu.Unlock()
			return p, nil
		}
		err, next := rp.err, rp.next
		rp.mu.Unlock()
		switch {
		case err != nil:
			return Chunk{}, err
		case next != nil:
			return next.Receive(left)
		}
		select {
		case <-rp.ready:
		case <-left:
			return Chunk{}, actor.ErrCallerLeft
		}
	}
}

// Reserve counts n bytes that are about to be flushed. If the pipe is full, it instead returns a
// channel that is closed when there may be room.
func (rp *Pipe) Reserve(n int) (full <-chan struct{}) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.bytes > responseQueueBytes && !rp.gone && rp.err == nil {
		return rp.space.Changed()
	}
	rp.bytes += n
	return nil
}

// CopyTo streams the response to w. It returns an error only if nothing was written; a later
// failure aborts the connection.
func (rp *Pipe) CopyTo(w http.ResponseWriter, r *http.Request) error {
	defer rp.Abandon()
	for first := true; ; first = false {
		p, err := rp.Receive(r.Context().Done())
		switch {
		case err != nil && first:
			return err
		case err != nil:
			panic(http.ErrAbortHandler)
		}
		if first {
			maps.Copy(w.Header(), p.Header)
			w.WriteHeader(p.Status)
		} else if p.End {
			maps.Copy(w.Header(), p.Header)
		}
		if p.Upgrade {
			return nil
		}
		if len(p.Body) > 0 {
			if _, err := w.Write(p.Body); err != nil {
				return nil // the client disconnected; the handler continues
			}
			rp.written(len(p.Body))
		}
		if p.End {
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
	pipe    *Pipe
	wait    func(f func()) error // runs f with the caller's gate open
	left    <-chan struct{}
	current []byte
	end     bool
	trailer http.Header
}

// Reader returns the body of a response whose first chunk is head, and stores its trailers in trailer.
// A read that has to block does so inside wait, until left is closed.
func (rp *Pipe) Reader(head Chunk, trailer http.Header, left <-chan struct{}, wait func(func()) error) io.Reader {
	return &responseBody{pipe: rp, left: left, current: head.Body, trailer: trailer, wait: wait}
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
	var p Chunk
	var err error
	take := func() { p, err = b.pipe.Receive(b.left) }
	if there {
		take()
	} else if back := b.wait(take); back != nil {
		return back
	}
	if err != nil {
		return err
	}
	b.current, b.end = p.Body, p.End
	if p.End {
		maps.Copy(b.trailer, p.Header)
	}
	return nil
}

// responseMemoryAccount charges the chunks queued for a client to the memory budget. Chunks of up to
// firstBodyBytes are exempt. It is guarded by Pipe.mu.
type responseMemoryAccount struct {
	// Immutable.
	budget *membudget.Budget
	client netip.Addr
	w      http.ResponseWriter
	evict  func()

	account *membudget.Account // nil until the first large chunk
}

// NewClientPipe returns the pipe of a client's request. Its chunks are charged to the budget.
func NewClientPipe(l *membudget.Budget, w http.ResponseWriter, r *http.Request) *Pipe {
	a := NewPipe(nil)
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
func (rp *Pipe) written(n int) {
	if n <= firstBodyBytes {
		return
	}
	rp.mu.Lock()
	defer rp.mu.Unlock()
	rp.account.account.Add(-int64(n))
}

// evict drops the response to free memory. If the response has already begun, the client loses its
// connection. Otherwise the client gets status 504.
func (rp *Pipe) evict() {
	rp.mu.Lock()
	rp.chunks = nil
	if rp.started && !rp.gone { // once the caller has left, the connection may serve another request
		_ = http.NewResponseController(rp.account.w).SetWriteDeadline(time.Now())
	}
	rp.mu.Unlock()
	rp.Fail(errResponseEvicted)
}

// Serve fills the pipe with what dispatch writes, or fails it with the error of dispatch. Writes stop
// waiting for room when left is closed.
func (rp *Pipe) Serve(left <-chan struct{}, dispatch func(http.ResponseWriter) error) {
	w := &remoteResponseWriter{pipe: rp, left: left, header: make(http.Header)}
	w.finish(w.run(dispatch))
}

// remoteResponseWriter feeds the response to a remote object call into a Pipe.
type remoteResponseWriter struct {
	// Immutable.
	pipe *Pipe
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
	if len(w.buffer) >= FlushBytes {
		return len(p), w.FlushError()
	}
	return len(p), nil
}

// Flush implements http.Flusher.
func (w *remoteResponseWriter) Flush() { _ = w.FlushError() }

// FlushError pushes the buffered data into the pipe.
func (w *remoteResponseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	for full := w.pipe.Reserve(len(w.buffer)); full != nil; full = w.pipe.Reserve(len(w.buffer)) {
		select {
		case <-full:
		case <-w.left:
			return actor.ErrCallerLeft
		}
	}
	w.push(Chunk{Body: w.buffer})
	return nil
}

func (w *remoteResponseWriter) push(p Chunk) {
	if !w.headSent {
		w.headSent = true
		p.Status = w.status
		header := w.sent.Clone()
		maps.Copy(header, p.Header)
		p.Header = header
	}
	w.buffer = nil
	w.pipe.Push(p)
}

func (w *remoteResponseWriter) run(dispatch func(http.ResponseWriter) error) (err error) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = fmt.Errorf("%w: the response was interrupted", actor.ErrOutcomeUnknown)
		default:
			panic(p)
		}
	}()
	return dispatch(w)
}

func (w *remoteResponseWriter) finish(err error) {
	if err != nil {
		w.pipe.Fail(err)
		return
	}
	w.WriteHeader(http.StatusOK)
	w.push(Chunk{Body: w.buffer, Header: TrailerOf(w.sent, w.header), End: true, Upgrade: w.status == http.StatusSwitchingProtocols})
}

// TrailerOf returns the fields of header that are trailers. A field is a trailer if it was
// announced in the Trailer header, or if its name starts with http.TrailerPrefix. The result is nil
// if there are no trailers.
func TrailerOf(sent, header http.Header) (trailer http.Header) {
	add := func(key string, values []string) {
		if trailer == nil {
			trailer = make(http.Header)
		}
		trailer[key] = values
	}
	for _, declared := range sent["Trailer"] {
		for key := range strings.SplitSeq(declared, ",") {
			key = http.CanonicalHeaderKey(strings.TrimSpace(key))
			if values, ok := header[key]; ok {
				add(key, values)
			}
		}
	}
	for key, values := range header {
		if strings.HasPrefix(key, http.TrailerPrefix) {
			add(key, values)
		}
	}
	return trailer
}
