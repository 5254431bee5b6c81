package objectclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/callorder"
	"github.com/holdfast-dev/holdfast/actor/tracing"
)

// maxBufferedBytes is the size of the largest response that is buffered rather than streamed.
const maxBufferedBytes = 64 << 10

// responseWriter turns the output of Dispatch into an http.Response. A short response of known
// length is buffered and delivered on the request's goroutine. Other responses are delivered as
// soon as they start, and their bodies stream through a pipe.
type responseWriter struct {
	// Immutable.
	ctx    context.Context
	cancel context.CancelFunc // aborts the request
	done   func(*http.Response, error)
	client *Client
	span   *tracing.Span // lasts until the response begins; may be nil

	sequence *callorder.Sequence // nil if the request is not ordered
	number   uint64              // in sequence

	// Owned by the request's goroutine.
	header http.Header
	status int // 0 until the headers are written
	buffer []byte
	pipe   *io.PipeWriter // nil while buffering
}

// Header implements http.ResponseWriter.
func (w *responseWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *responseWriter) WriteHeader(status int) {
	if w.status != 0 || status < http.StatusOK && status != http.StatusSwitchingProtocols {
		return
	}
	w.status = status
	w.span.SetStatus(status)
	w.span.End(nil)
	if w.sequence != nil {
		w.sequence.Answered(w.number)
	}
	if w.header["Content-Length"] == nil {
		w.Flush()
	}
}

// Write implements http.ResponseWriter. When streaming, it blocks until the caller reads.
func (w *responseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.pipe == nil && len(w.buffer)+len(p) <= maxBufferedBytes {
		w.buffer = append(w.buffer, p...)
		return len(p), nil
	}
	w.Flush()
	return w.pipe.Write(p)
}

// Flush implements http.Flusher. It delivers the response and switches to streaming.
func (w *responseWriter) Flush() {
	if w.WriteHeader(http.StatusOK); w.pipe != nil {
		return
	}
	rest, pipe := io.Pipe()
	w.pipe = pipe
	context.AfterFunc(w.ctx, func() { pipe.CloseWithError(w.canceledError()) })
	header, body := w.header.Clone(), responseBody{io.MultiReader(bytes.NewReader(w.buffer), rest), w.cancel}
	w.client.running.Go(func() { w.deliver(header, body, -1) })
}

func (w *responseWriter) deliver(header http.Header, body io.ReadCloser, length int) {
	w.done(&http.Response{
		Status: strconv.Itoa(w.status) + " " + http.StatusText(w.status), StatusCode: w.status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: header, ContentLength: int64(length), Body: body,
	}, nil)
}

// settle records that a failed request will not be retried.
func (w *responseWriter) settle() {
	if w.sequence != nil {
		w.sequence.Settle(w.number)
	}
}

// canceledError reports an unknown outcome, because a canceled request's handler may still run.
func (w *responseWriter) canceledError() error {
	return fmt.Errorf("%w: %w", actor.ErrOutcomeUnknown, context.Cause(w.ctx))
}

// run calls dispatch and converts an http.ErrAbortHandler panic to an error.
func (w *responseWriter) run(dispatch func() error) (err error) {
	defer func() {
		switch p := recover(); p {
		case nil:
		case http.ErrAbortHandler:
			err = fmt.Errorf("%w: the response was aborted", actor.ErrOutcomeUnknown)
		default:
			panic(p)
		}
	}()
	return dispatch()
}

// finish completes the response with the result of Dispatch.
func (w *responseWriter) finish(err error) {
	switch {
	case err != nil && w.status == 0:
		if errors.Is(err, actor.ErrCallerLeft) {
			err = w.canceledError()
		}
		w.span.End(err)
		w.settle()
		w.cancel()
		w.done(nil, err)
	case err == nil && w.status != 0 && w.pipe == nil:
		w.cancel()
		w.deliver(w.header, io.NopCloser(bytes.NewReader(w.buffer)), len(w.buffer))
	default:
		w.Flush()
		_ = w.pipe.CloseWithError(err) // never fails
	}
}

// responseBody cancels the request when it is closed.
type responseBody struct {
	io.Reader

	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b responseBody) Close() error {
	b.cancel()
	return nil
}
