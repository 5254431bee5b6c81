package web

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Request is an HTTP request passed to or from JavaScript.
type Request struct {
	Method string
	URL    string
	Host   string      // of an incoming request; net/http keeps it out of Header
	Header http.Header // shared with JavaScript; must not be modified
	Body   Body
	// Context corresponds to request.signal and may be nil. For an incoming request, canceling the
	// context aborts the signal unless the cause is ErrResponded. For an outgoing request, aborting
	// the signal cancels the context.
	Context context.Context
}

// ErrResponded is the cause for canceling a request's context after its response is complete.
var ErrResponded = errors.New("web: response complete")

// NewRequest returns a Request object with immutable headers. An empty body becomes null.
func (a *API) NewRequest(r *Request) (engine.Value, error) {
	body := r.Body
	if len(body.Bytes) == 0 {
		body.Bytes = nil
	}
	origin := a.vm.Handle(r.Header, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
		switch {
		case len(args) == 0 && r.Host != "" && r.Header["Host"] == nil:
			return a.vm.String(strings.TrimSuffix("host\n"+r.Host+"\n"+headerText(r.Header), "\n")), nil
		case len(args) == 0:
			return a.vm.String(headerText(r.Header)), nil
		case r.Context == nil:
			return engine.Undefined(), nil
		}
		return engine.Undefined(), a.abortOnCancel(r.Context, args[0].Dup())
	})
	return a.request.New(a.bodyHandle(body), origin.Dup(), a.vm.String(r.Method), a.vm.String(r.URL), origin)
}

// abortOnCancel calls abort if ctx is canceled before the response is complete. It takes ownership
// of abort.
func (a *API) abortOnCancel(ctx context.Context, abort engine.Value) error {
	work, err := a.host.Begin()
	if err != nil {
		abort.Free()
		return err
	}
	context.AfterFunc(ctx, func() {
		work.Resume(func(ended error) {
			defer abort.Free()
			if ended == nil && !errors.Is(context.Cause(ctx), ErrResponded) {
				result, _ := abort.Call(engine.Undefined()) // the prelude reports exceptions of listeners
				result.Free()
			}
		})
	})
	return nil
}

// ReadRequest evaluates new Request(input, init), converts the result to Go and consumes its body.
func (a *API) ReadRequest(input, init engine.Value) (*Request, error) {
	if init.IsUndefined() {
		if r := a.readRequestFast(input); r != nil {
			return r, nil
		}
	}
	fields, err := a.fields("readRequest", 5, input.Dup(), init.Dup())
	if err != nil {
		return nil, err
	}
	defer free(fields...)
	body, err := a.bodyOf(fields[3])
	if err != nil {
		return nil, err
	}
	ctx, err := a.contextOf(context.Background(), fields[4])
	if err != nil {
		return nil, err
	}
	header := headerOf(fields[2].Text())
	delete(header, "Host") // the URL determines it, and a retry through another node must have the same headers
	return &Request{Method: fields[0].Text(), URL: fields[1].Text(), Header: header, Body: body, Context: ctx}, nil
}

// contextOf returns a context that is canceled when signal aborts, or parent if signal is
// undefined.
func (a *API) contextOf(parent context.Context, signal engine.Value) (context.Context, error) {
	if signal.IsUndefined() {
		return parent, nil
	}
	ctx, cancel := context.WithCancelCause(parent)
	action := a.vm.Function("abort", 0, func(engine.Value, []engine.Value) (engine.Value, error) {
		cancel(&engine.Error{Name: "AbortError", Message: "The operation was aborted"})
		return engine.Undefined(), nil
	})
	unregister, err := a.call("onAbort", signal.Dup(), action)
	unregister.Free()
	return ctx, err
}

// Response is an HTTP response passed to or from JavaScript.
type Response struct {
	Status     int
	StatusText string
	URL        string
	Header     http.Header
	Body       Body
	// Socket is a WebSocket object or undefined. NewResponse borrows it; the caller of ReadResponse
	// owns it.
	Socket engine.Value
	// Encoded reports that the body is already compressed as its Content-Encoding header says, and
	// must not be compressed again.
	Encoded bool
}

// NewResponse returns a Response object with immutable headers.
func (a *API) NewResponse(r *Response) (engine.Value, error) {
	if r.StatusText == "" && !r.Encoded && r.Socket.IsUndefined() {
		headers := a.vm.Handle(r.Header, func(engine.Value, []engine.Value) (engine.Value, error) {
			return a.vm.String(headerText(r.Header)), nil
		})
		return a.response.New(a.bodyHandle(r.Body), headers, engine.Number(float64(r.Status)), a.vm.String(r.URL))
	}
	return a.call("responseOf", a.vm.Array(
		engine.Number(float64(r.Status)), a.vm.String(r.StatusText), a.vm.String(r.URL), a.vm.String(headerText(r.Header)), a.bodyHandle(r.Body),
		r.Socket.Dup(), engine.Bool(r.Encoded)))
}

// ReadResponse converts a Response object and consumes its body. Errors are JavaScript TypeErrors.
func (a *API) ReadResponse(v engine.Value) (*Response, error) {
	if r := a.readResponseFast(v); r != nil {
		return r, nil
	}
	fields, err := a.fields("readResponse", 6, v.Dup())
	if err != nil {
		return nil, err
	}
	defer free(fields...)
	body, err := a.bodyOf(fields[3])
	if err != nil {
		return nil, err
	}
	return &Response{
		Status: int(fields[0].Int()), StatusText: fields[1].Text(), Header: headerOf(fields[2].Text()), Body: body, Socket: fields[4].Dup(),
		Encoded: !fields[5].Truthy(),
	}, nil
}

// fields calls a function of the prelude and returns the n items of its result.
func (a *API) fields(name string, n int, args ...engine.Value) ([]engine.Value, error) {
	result, err := a.call(name, args...)
	if err != nil {
		return nil, err
	}
	defer result.Free()
	if result.IsUndefined() {
		return nil, engine.TypeError("Incorrect type for Promise: the Promise did not resolve to 'Response'.")
	}
	fields := make([]engine.Value, n)
	for i := range fields {
		if fields[i], err = result.Index(i); err != nil {
			free(fields...)
			return nil, err
		}
	}
	return fields, nil
}

// headerText serializes headers for the prelude. Each takes two lines: lower-case name, then value.
// As in workerd, values are UTF-8. One that is not is read as Latin-1.
func headerText(h http.Header) string {
	var b strings.Builder
	for name, values := range h {
		for _, value := range values {
			if b.Len() > 0 {
				b.WriteByte('\n')
			}
			b.WriteString(strings.ToLower(name))
			b.WriteByte('\n')
			if !utf8.ValidString(value) {
				value = fromLatin1([]byte(value))
			}
			b.WriteString(value)
		}
	}
	return b.String()
}

// headerOf parses the output of headerText.
func headerOf(text string) http.Header {
	h := http.Header{}
	for text != "" {
		var name, value string
		name, text, _ = strings.Cut(text, "\n")
		value, text, _ = strings.Cut(text, "\n")
		h.Add(name, value)
	}
	return h
}

// NewHeaders returns a mutable Headers object.
func (a *API) NewHeaders(h http.Header) (engine.Value, error) {
	return a.call("headersOf", a.vm.String(headerText(h)), engine.Bool(false))
}

// ReadHeaders converts a Headers object to Go. It returns a TypeError if v is not a Headers object.
func (a *API) ReadHeaders(v engine.Value) (http.Header, error) {
	text, err := a.call("headerText", v.Dup())
	defer text.Free()
	if err != nil {
		return nil, err
	}
	if text.IsUndefined() {
		return nil, engine.TypeError("The value is not a Headers object.")
	}
	return headerOf(text.Text()), nil
}
