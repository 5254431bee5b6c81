package host

import (
	"fmt"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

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

// run calls dispatch and converts a panic with http.ErrAbortHandler to an error.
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

// finish ends the response with the result of run.
func (w *remoteResponseWriter) finish(err error) {
	if err != nil {
		w.pipe.fail(err)
		return
	}
	w.WriteHeader(http.StatusOK)
	w.push(responseChunk{body: w.buffer, header: trailerOf(w.sent, w.header), end: true, upgrade: w.status == http.StatusSwitchingProtocols})
}
