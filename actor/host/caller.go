package host

import (
	"io"
	"net/http"
)

// BodyOf returns the body of a request that a handler has got, for reading outside of its event. A body that was complete
// when the event began is returned whole. Any other is a stream that one goroutine of the object's choice may read
// until the handler returns; waiting for it does not involve the gate.
func BodyOf(r *http.Request) (whole []byte, stream io.ReadCloser, err error) {
	if streamed, ok := r.Body.(*streamedBody); ok {
		return nil, &pumpReader{streamed.pump}, nil
	}
	if r.Body == http.NoBody {
		return nil, nil, nil
	}
	whole, err = io.ReadAll(r.Body)
	return whole, nil, err
}

// WhenCallerLeaves has f called when nobody takes any more of what a handler writes to w: the caller has gone, or has the whole
// answer. A handler that streams without end needs it, since its event goes on without the caller. f must not block, and may be
// called more than once. A second call replaces the first.
func WhenCallerLeaves(w http.ResponseWriter, f func()) {
	if w, ok := w.(*responseWriter); ok {
		w.answer.onLeave(f)
	}
}
