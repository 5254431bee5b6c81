package forward

import (
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// replayBytes bounds what is kept of a body so that a refused call can be sent
// again.
const replayBytes = 1 << 20

var errReplayed = errors.New("transport: the call is being sent again")

// replayBody keeps what was read of a body, up to replayBytes, or until the node needs
// the room. The sender before may still be reading when it is sent again.
type replayBody struct {
	src     io.ReadCloser
	reading chan struct{} // one slot: taken while src is read
	account *membudget.Account

	mu      sync.Mutex // guards the following fields
	kept    []byte
	current *replayReader
	lost    bool // more was read than is kept
	closed  bool // nobody sends the call any more
}

func newReplayBody(r *http.Request, l *membudget.Ledger) *replayBody {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	b := &replayBody{src: r.Body, reading: make(chan struct{}, 1)}
	b.account = l.Open(membudget.Bodies, actor.ClientOf(r.Context()), b.drop)
	return b
}

// drop gives up the kept part, after which the call cannot be sent again. While it
// is being sent again the sender needs that part.
func (b *replayBody) drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == nil || b.current.at == len(b.kept) {
		b.dropLocked()
	}
}

func (b *replayBody) dropLocked() {
	b.account.Add(-int64(len(b.kept)))
	b.lost, b.kept = b.lost || len(b.kept) > 0, nil
}

// close ends the body when its call is over. A sender may still read what comes.
func (b *replayBody) close() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dropLocked()
	b.closed = true
}

// attach returns the request with the body from its beginning. It is not ok if that
// is gone: the sender before may have read on since anybody looked.
func (b *replayBody) attach(r *http.Request) (_ *http.Request, ok bool) {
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

// whole reports whether the body can be given from its beginning.
func (b *replayBody) whole() bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.lost
}

// replayReader is the body as it is sent once.
type replayReader struct {
	body *replayBody
	at   int // next byte of kept to give; guarded by body.mu
}

// Read implements io.Reader. It fails once the call is being sent again.
func (r *replayReader) Read(p []byte) (int, error) {
	b := r.body
	b.reading <- struct{}{}
	defer func() { <-b.reading }()
	b.mu.Lock()
	kept := b.kept[min(r.at, len(b.kept)):]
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
	if b.current == r && len(b.kept)+n > replayBytes {
		b.dropLocked()
		b.lost = true
	}
	if !b.lost && !b.closed {
		b.kept = append(b.kept, p[:n]...)
		b.account.Add(int64(n))
		r.at = len(b.kept)
	}
	return n, err
}

// Close implements io.Closer. The server closes the client's body itself.
func (r *replayReader) Close() error { return nil }
