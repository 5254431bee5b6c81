package js

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// ServeHTTP implements http.Handler by calling fetch or, for a stub, an RPC method.
func (o *object) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	caller, leave := context.WithCancelCause(context.Background())
	defer leave(web.ErrResponded)
	host.WhenCallerLeaves(w, func() { leave(actor.ErrCallerLeft) })
	s := o.class.script
	r = s.runtime.serviceCounters.receive(r)
	method := requestmeta.RPCOf(r)
	scheme, fetches := fetchScheme(method)
	if method == "" || fetches {
		r.Header = maps.Clone(r.Header) // the host passes a copy of r, but shares the header with the caller
		delete(r.Header, requestmeta.HeaderRPC)
	}
	switch {
	case method == "":
		if err := o.fetch(caller, w, r, setClientHeaders(r)); err != nil {
			s.fail(w, o.origin().in(tracing.SpanOf(r.Context())), err)
		}
	case fetches:
		if err := o.fetch(caller, w, r, scheme); err != nil {
			s.failStub(w, o.origin().in(tracing.SpanOf(r.Context())), fetchMethod, err)
		}
	case r.Header.Get("Content-Type") == typeJSON:
		o.serveTyped(w, r, method)
	default:
		if err := o.serveRPC(caller, w, r, method); err != nil {
			s.failStub(w, o.origin().in(tracing.SpanOf(r.Context())), method, err)
		}
	}
}

// fetch serves a request with the object's fetch handler. The first argument is a context that is
// canceled when the caller disconnects.
func (o *object) fetch(caller context.Context, w http.ResponseWriter, r *http.Request, scheme string) error {
	whole, stream, err := host.BodyOf(r)
	if err != nil {
		return err
	}
	var response *web.Response
	var counted int32
	defer func() { o.sockets.fetching.Add(-counted) }()
	err = o.handle(r.Context(), fetchMethod, o.method(fetchMethod, func() ([]engine.Value, error) {
		counted++
		o.sockets.fetching.Add(1)
		request, err := o.vm.web.NewRequest(incoming(caller, r, scheme, web.Body{Bytes: whole, Stream: stream}))
		return []engine.Value{request}, err
	}), func(value engine.Value) (streams bool, err error) {
		response, err = o.vm.web.ReadResponse(value)
		return err == nil && response.Body.Stream != nil, err
	})
	switch {
	case err != nil:
		return err
	case !response.Socket.IsUndefined():
		return o.connect(w, r, response)
	}
	o.sockets.fetching.Add(-counted) // stop counting this request now, because its response may stream for hours
	counted = 0
	o.endStream(writeResponse(caller, w, r, response, o.yielding(r.Context())))
	return nil
}

// yielding returns a function that runs a blocking read with the input gate open.
func (o *object) yielding(ctx context.Context) func(read func()) error {
	return func(read func()) error {
		return o.state.Yield(ctx, read)
	}
}

// endStream aborts a response whose body has failed, so that it does not look complete.
func (o *object) endStream(err error) {
	if err != nil {
		o.class.script.report(o.origin(), fetchMethod, err)
		panic(http.ErrAbortHandler)
	}
}

// incoming converts a request for the web API.
func incoming(caller context.Context, r *http.Request, scheme string, body web.Body) *web.Request {
	host := cmp.Or(r.Host, "unknown.invalid") // with an empty host, the first path segment would be parsed as the host
	return &web.Request{
		Method: r.Method, URL: scheme + "://" + host + r.URL.RequestURI(), Host: r.Host, Header: r.Header, Body: body, Context: caller,
	}
}

// writeResponse writes the script's response to w. It fails only if a streamed body fails.
func writeResponse(caller context.Context, w http.ResponseWriter, r *http.Request, response *web.Response, wait func(func()) error) error {
	header := w.Header()
	for name, values := range response.Header {
		if sendsHeader(r, response, name) {
			header[name] = values
		}
	}
	if length := len(response.Body.Bytes); length > 0 {
		header["Content-Length"] = []string{strconv.Itoa(length)}
	}
	w.WriteHeader(response.Status)
	if response.Body.Stream != nil {
		return copyStream(caller, w, response.Body.Stream, wait)
	}
	_, _ = w.Write(response.Body.Bytes)
	return nil
}

// sendsHeader reports whether a header of the script's response is passed on to the caller.
func sendsHeader(r *http.Request, response *web.Response, name string) bool {
	switch name {
	case headerResult:
		return false
	case "Content-Length": // it may be wrong, because scripts often copy headers from another response
		return r.Method == http.MethodHead
	case "Content-Encoding": // if the script asked for compression, the body is still sent uncompressed
		encoding := response.Header.Get(name)
		return response.Encoded || encoding != "gzip" && encoding != "br"
	case actor.SessionHeader: // a Worker passes on the object's handshake response, in which the host has set it
		return response.Status == http.StatusSwitchingProtocols
	}
	return !requestmeta.IsReservedHeader(name)
}

// copyStream copies a stream to w, flushing each chunk, and then closes the stream. It stops early
// if the caller disconnects. Each read is wrapped in wait. An error means that the stream failed.
func copyStream(caller context.Context, w http.ResponseWriter, stream io.ReadCloser, wait func(read func()) error) error {
	defer stream.Close()
	defer context.AfterFunc(caller, func() { _ = stream.Close() })()
	control := http.NewResponseController(w)
	chunk := make([]byte, 32<<10)
	var n int
	var err error
	for taken := true; taken && err == nil; {
		_ = control.Flush() // flushing is optional
		if taken = wait(func() { n, err = stream.Read(chunk) }) == nil; taken {
			_, writeErr := w.Write(chunk[:n])
			taken = writeErr == nil
		}
	}
	if err != nil && !errors.Is(err, io.EOF) && caller.Err() == nil {
		return fmt.Errorf("response body failed: %w", err)
	}
	return nil
}

// fail responds to a client whose handler has thrown. Details go only to the log unless
// Config.ShowErrors is set.
func (s *Script) fail(w http.ResponseWriter, from LogSource, err error) {
	if rejection := rejectionOf(err); rejection != nil {
		writeProblem(w, from, rejection)
		return
	}
	failure := s.report(from, fetchMethod, err)
	if s.runtime.cfg.ShowErrors {
		requestmeta.MarkProblem(w, codeException)
		http.Error(w, failure.Stack, http.StatusInternalServerError)
		return
	}
	writeProblem(w, from, &actor.Error{
		Status: http.StatusInternalServerError, Code: codeException, ID: failure.ID,
		Message: "The script threw an exception. The node's log has it under this id.",
	})
}

// codeException tells clients and Go classes that a script has thrown.
const codeException = "uncaught_exception"

// rejectionOf returns an error response if err means that the handler did not run. Otherwise it
// returns nil.
func rejectionOf(err error) *actor.Error {
	if unknown, ok := errors.AsType[unknownMethodError](err); ok {
		return &actor.Error{Status: http.StatusNotFound, Code: "unknown_method", Message: string(unknown)}
	}
	switch {
	case errors.Is(err, ErrBusy), errors.Is(err, errHeaps):
		return &actor.Error{Status: http.StatusServiceUnavailable, Code: "overloaded", Message: "The script is overloaded. Try again later."}
	case errors.Is(err, actor.ErrBody):
		return &actor.Error{Status: http.StatusBadRequest, Code: "bad_body", Message: "The body of the request did not arrive. Send it again."}
	}
	return nil
}

// writeProblem writes an error that clients must not take for the script's own response.
func writeProblem(w http.ResponseWriter, from LogSource, e *actor.Error) {
	requestmeta.MarkProblem(w, e.Code)
	writeError(w, from, e)
}

// writeError writes an error in the node's JSON format.
func writeError(w http.ResponseWriter, from LogSource, e *actor.Error) {
	detail := map[string]string{"code": e.Code, "message": e.Message, "id": e.ID}
	if from.TraceID != "" {
		detail["trace_id"] = from.TraceID
	}
	body, _ := json.Marshal(map[string]any{"error": detail}) // cannot fail
	w.Header().Set("Content-Type", typeJSON)
	if e.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(e.Status)
	_, _ = w.Write(append(body, '\n'))
}
