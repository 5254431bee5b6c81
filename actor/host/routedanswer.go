package host

import (
	"fmt"
	"maps"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// remoteResponseWriter feeds the response to a remote object call into a responsePipe.
type routedAnswer struct {
	// Fixed.
	answer *answer
	left   <-chan struct{} // closed when the caller stops waiting

	// Touched only by the goroutine of the call.
	header   http.Header
	status   int         // 0 = WriteHeader was not called
	sent     http.Header // the header as it was when WriteHeader was called
	buffer   []byte
	headSent bool
}

// Header implements http.ResponseWriter.
func (w *routedAnswer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *routedAnswer) WriteHeader(status int) {
	if w.status == 0 && (status >= 200 || status == http.StatusSwitchingProtocols) {
		w.status, w.sent = status, w.header.Clone()
	}
}

// Write implements http.ResponseWriter. It blocks while the pipe is full.
func (w *routedAnswer) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.buffer = append(w.buffer, p...)
	if len(w.buffer) >= answerBufferBytes {
		return len(p), w.FlushError()
	}
	return len(p), nil
}

// Flush implements http.Flusher.
func (w *routedAnswer) Flush() { _ = w.FlushError() }

// FlushError pushes the buffered data into the pipe.
func (w *routedAnswer) FlushError() error {
	w.WriteHeader(http.StatusOK)
	for full := w.answer.reserve(len(w.buffer)); full != nil; full = w.answer.reserve(len(w.buffer)) {
		select {
		case <-full:
		case <-w.left:
			return actor.ErrCallerLeft
		}
	}
	w.push(part{body: w.buffer})
	return nil
}

func (w *routedAnswer) push(p part) {
	if !w.headSent {
		w.headSent = true
		p.status = w.status
		header := w.sent.Clone()
		maps.Copy(header, p.header)
		p.header = header
	}
	w.buffer = nil
	w.answer.push(p)
}

// run calls dispatch and converts a panic with http.ErrAbortHandler to an error.
func (w *routedAnswer) run(dispatch func() error) (err error) {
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
func (w *routedAnswer) finish(err error) {
	if err != nil {
		w.answer.fail(err)
		return
	}
	w.WriteHeader(http.StatusOK)
	w.push(part{body: w.buffer, header: trailerOf(w.sent, w.header), end: true, upgrade: w.status == http.StatusSwitchingProtocols})
}
