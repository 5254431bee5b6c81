package host

import (
	"io"
	"net/http"
)

// BodyOf returns the body of a handler's request for use without the input gate. A buffered body is
// returned whole. Otherwise any one goroutine may read the stream until the handler returns.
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

// WhenCallerLeaves calls f when the caller has disconnected or received the whole response, so that
// a handler can stop an endless stream. f must not block, and may be called more than once. It
// replaces any earlier callback.
func WhenCallerLeaves(w http.ResponseWriter, f func()) {
	if w, ok := w.(*responseWriter); ok {
		w.pipe.onLeave(f)
	}
}
