package host

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
)

// responsePipe carries a response from a handler to its caller. The output gate pushes chunks
// without blocking, and the caller receives them.
type answer struct {
	mu    sync.Mutex    // guards the following fields
	ready chan struct{} // capacity 1; wakes the caller
	told  func()        // see whenReady; may be nil
	space signal        // chunks were received, or the caller left
	parts []part
	bytes int     // flushed but not yet received
	begun bool    // the caller has received the first chunk
	gone  bool    // the caller left
	left  func()  // see onLeave; may be nil
	call  *Call   // the object call to settle, or nil
	again bool    // the call may be resent after ErrNotOwner
	next  *answer // replaces this pipe after a resend
	err   error   // no more chunks will follow

	reader *answerReader // nil for local object calls; set before delivery
}

// responseChunk is a piece of a response.
type part struct {
	status  int         // only in the first chunk
	header  http.Header // headers in the first chunk, trailers in the last
	body    []byte
	end     bool
	upgrade bool
}

func newAnswer() *answer { return &answer{ready: make(chan struct{}, 1)} }

func (a *answer) poke() {
	select {
	case a.ready <- struct{}{}:
	default:
	}
	if told := a.told; told != nil {
		a.told = nil
		a.tellLocked(told)
	}
}

// whenReady calls notify once, as soon as receive would not block. notify must not block.
func (a *answer) whenReady(told func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tellLocked(told)
}

func (a *answer) tellLocked(told func()) {
	switch {
	case len(a.parts) > 0 || a.err != nil || a.gone:
		told()
	case a.next != nil:
		a.next.whenReady(told)
	default:
		a.told = told
	}
}

// push adds a chunk that has passed the output gate.
func (a *answer) push(p part) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil && !a.gone && a.next == nil {
		a.settleLocked()
		a.reader.hold(len(p.body))
		a.parts = append(a.parts, p)
		a.poke()
	}
}

// onSettle settles c in its stub's sequence when the response starts, fails or is abandoned. If
// retryable is set, ErrNotOwner resends the call instead.
func (a *answer) onSettle(c *Call, again bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.call, a.again = c, again
	if a.gone {
		a.settleLocked()
	}
}

func (a *answer) settleLocked() {
	if a.call != nil {
		a.call.sequence.Settle(a.call.number)
		a.call = nil
	}
}

// fail ends the response with an error, or resends a retryable call. The first error wins.
func (a *answer) fail(err error) {
	a.mu.Lock()
	if a.err != nil || a.next != nil {
		a.mu.Unlock()
		return
	}
	if call := a.call; call != nil && a.again && !a.gone && errors.Is(err, actor.ErrNotOwner) {
		next := newAnswer()
		a.call, a.next = nil, next
		a.poke()
		a.mu.Unlock()
		call.sendAgain(next)
		return
	}
	defer a.mu.Unlock()
	a.settleLocked()
	a.err = err
	a.space.broadcast()
	a.poke()
}

// abandon discards the response because the caller has left.
func (a *answer) leave() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gone = true
	a.parts = nil
	if a.err == nil {
		a.err = actor.ErrCallerLeft // for a concurrent or later receive
	}
	a.reader.close()
	a.space.broadcast()
	a.poke()
	a.settleLocked()
	if a.left != nil {
		a.left()
	}
	if a.next != nil {
		a.next.leave()
	}
}

// onLeave calls f when the caller leaves. f must not block.
func (a *answer) onLeave(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left = f
	if a.gone {
		f()
	}
}

func (a *answer) abandoned() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.gone
}

// settled reports whether a chunk or an error is available.
func (a *answer) settled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next != nil && len(a.parts) == 0 {
		return a.next.settled()
	}
	return len(a.parts) > 0 || a.err != nil
}

func (a *answer) there() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next != nil {
		return a.next.there()
	}
	return len(a.parts) > 0
}

// receive waits for the next chunk, or until left is closed.
func (a *answer) take(left <-chan struct{}) (part, error) {
	for {
		a.mu.Lock()
		if len(a.parts) > 0 {
			p := a.parts[0]
			a.parts[0] = part{} // let the body be garbage collected
			a.parts = a.parts[1:]
			a.begun = true
			a.bytes -= len(p.body)
			a.space.broadcast()
			a.mu.Unlock()
			return p, nil
		}
		err, next := a.err, a.next
		a.mu.Unlock()
		switch {
		case err != nil:
			return part{}, err
		case next != nil:
			return next.take(left)
		}
		select {
		case <-a.ready:
		case <-left:
			return part{}, actor.ErrCallerLeft
		}
	}
}

// reserve counts n bytes that are about to be flushed. If the pipe is full, it instead returns a
// channel that is closed when there may be room.
func (a *answer) reserve(n int) (full <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.bytes > answerQueueBytes && !a.gone && a.err == nil {
		return a.space.waitLocked()
	}
	a.bytes += n
	return nil
}

// copyTo streams the response to w. It returns an error only if nothing was written; a later
// failure aborts the connection.
func (a *answer) copyTo(w http.ResponseWriter, r *http.Request) error {
	defer a.leave()
	for first := true; ; first = false {
		p, err := a.take(r.Context().Done())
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
			a.written(len(p.body))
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
type answerBody struct {
	answer  *answer
	wait    func(f func()) error // runs f with the caller's gate open
	left    <-chan struct{}
	current []byte
	end     bool
	trailer http.Header
}

func (b *answerBody) Read(p []byte) (int, error) {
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

func (b *answerBody) next() error {
	there := b.answer.there()
	var p part
	var err error
	take := func() { p, err = b.answer.take(b.left) }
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

func (b *answerBody) Close() error {
	b.answer.leave()
	return nil
}
