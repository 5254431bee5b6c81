package forward

import (
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// replayBytes limits how much of a body is buffered for a retry.
const replayBytes = 1 << 20

var errReplayed = errors.New("transport: request is being retried")

// replayBody keeps a copy of a request body for retries. The copy is dropped if it exceeds
// replayBytes or the memory budget evicts it. One attempt may still be reading when the next
// starts.
type replayBody struct {
	src     io.ReadCloser
	reading chan struct{} // semaphore that lets one attempt at a time read src
	account *membudget.Account
	// announced is the request's trailer before the body was read.
	announced http.Header

	mu      sync.Mutex // guards the following fields
	buffer  []byte
	current *replayReader
	lost    bool // the buffer is incomplete
	closed  bool // there will be no further attempt
}

func newReplayBody(r *http.Request, l *membudget.Budget) *replayBody {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	b := &replayBody{src: r.Body, reading: make(chan struct{}, 1), announced: r.Trailer.Clone()}
	b.account = l.Open(membudget.Bodies, requestmeta.ClientIP(r.Context()), b.drop)
	return b
}

// drop discards the buffer, which rules out further retries. It does nothing during a replay.
func (b *replayBody) drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == nil || b.current.at == len(b.buffer) {
		b.dropLocked()
	}
}

func (b *replayBody) dropLocked() {
	b.account.Add(-int64(len(b.buffer)))
	b.lost, b.buffer = b.lost || len(b.buffer) > 0, nil
}

// close releases the buffer. The last attempt may continue reading from src.
func (b *replayBody) close() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropLocked()
	b.closed = true
}

// rewind returns a copy of r that reads the body from the start, or false if that is no longer
// possible.
func (b *replayBody) rewind(r *http.Request) (_ *http.Request, ok bool) {
	if b == nil {
		return r, true
	}
	r = r.WithContext(r.Context())
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost {
		return nil, false
	}
	b.current = &replayReader{body: b}
	r.Body = b.current
	return r, true
}

func (b *replayBody) canRewind() bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.lost
}

// replayReader reads the body for one attempt.
type replayReader struct {
	body *replayBody
	at   int // offset in the buffer; guarded by body.mu
}

// Read implements io.Reader. It fails once a later attempt has started.
func (r *replayReader) Read(p []byte) (int, error) {
	b := r.body
	b.reading <- struct{}{}
	defer func() { <-b.reading }()
	b.mu.Lock()
	kept := b.buffer[min(r.at, len(b.buffer)):]
	stale := b.current != r
	if len(kept) > 0 {
		r.at += copy(p, kept)
	}
	b.mu.Unlock()
	switch {
	case stale:
		return 0, errReplayed
	case len(kept) > 0:
		return copy(p, kept), nil
	}
	n, err := b.src.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == r && len(b.buffer)+n > replayBytes {
		b.dropLocked()
		b.lost = true
	}
	if !b.lost && !b.closed {
		b.buffer = append(b.buffer, p[:n]...)
		b.account.Add(int64(n))
		r.at = len(b.buffer)
	}
	return n, err
}

// Close implements io.Closer. The server closes the client's body itself.
func (r *replayReader) Close() error { return nil }
