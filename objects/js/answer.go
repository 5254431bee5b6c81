package js

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// headerResult marks a response to a stub that carries an RPC result or an exception. The runtime
// removes it from responses that programs create.
const headerResult = "Js-Result"

// Values of headerResult.
const (
	resultValue     = "value"     // an rpcPayload
	resultException = "exception" // a remoteError, as JSON
)

// callResult is the result of an object call.
type callResult struct {
	response *http.Response
	body     web.Body
	payload  *rpcPayload // set instead of body for RPC
	socket   web.Socket  // for status 101; nil if the socket belongs to the Worker's client
	err      error       // set if there is no response
	ended    error       // set if the calling tenant has ended
}

// readCallResult reads as much of the response to r as JavaScript needs to continue. A remaining
// stream is closed when life ends.
func readCallResult(life context.Context, r *http.Request, response *http.Response, err error) callResult {
	a := callResult{response: response, err: err}
	if err != nil {
		return a
	}
	switch kind := response.Header.Get(headerResult); {
	case kind == resultValue:
		if a.payload, a.err = readPayload(response.Body); a.err == nil && a.payload.streams() {
			a.payload.stream = closeWithContext(life, response.Body)
			return a
		}
	case slices.Contains([]int{http.StatusSwitchingProtocols, http.StatusNoContent, http.StatusResetContent, http.StatusNotModified},
		response.StatusCode):
		_, _ = response.Body.Read(make([]byte, 1)) // wait for the end of the call, which Close would cancel
	case response.ContentLength >= 0: // fully buffered
		a.body.Bytes = make([]byte, response.ContentLength)
		_, a.err = io.ReadFull(response.Body, a.body.Bytes)
	case kind == resultException || r.Host == methodHost:
		a.body.Bytes, a.err = io.ReadAll(io.LimitReader(response.Body, maxRPC))
	default:
		a.body.Stream = closeWithContext(life, response.Body)
		return a
	}
	_ = response.Body.Close()
	return a
}

// completion returns a function for web.Work.Resume that passes the result to settle.
func (a callResult) completion(settle func(callResult)) func(ended error) {
	return func(ended error) {
		a.ended = ended
		settle(a)
	}
}

// contextBody is a body that is closed when a context ends.
type contextBody struct {
	io.ReadCloser

	unbind func() bool
}

func closeWithContext(ctx context.Context, body io.ReadCloser) io.ReadCloser {
	return &contextBody{body, context.AfterFunc(ctx, func() { _ = body.Close() })}
}

// Close implements io.Closer.
func (b *contextBody) Close() error {
	b.unbind()
	return b.ReadCloser.Close()
}

// result converts the response to a fetch or an RPC into a JavaScript value.
func (v *vm) result(a callResult) (engine.Value, error) {
	header := a.response.Header
	switch header.Get(headerResult) {
	case resultValue:
		return v.unpack(a.payload)
	case resultException:
		thrown := new(remoteError)
		if err := json.Unmarshal(a.body.Bytes, thrown); err != nil {
			return engine.Undefined(), fmt.Errorf("js: decode remote exception: %w", err)
		}
		return engine.Undefined(), thrown
	}
	response := &web.Response{Status: a.response.StatusCode, Header: header, Body: a.body, Encoded: header["Content-Encoding"] != nil}
	if response.Status == http.StatusSwitchingProtocols {
		var err error
		if response.Socket, err = v.web.NewSocket(cmp.Or[web.Socket](a.socket, &clientEnd{})); err != nil {
			return engine.Undefined(), err
		}
		defer response.Socket.Free()
	}
	return v.web.NewResponse(response)
}

// remoteError is an exception on its way to a stub. The stack trace is not sent.
type remoteError struct {
	Name       string `json:"name"`
	Message    string `json:"message"`
	Code       string `json:"code,omitempty"`       // of an actor.Error
	Overloaded bool   `json:"overloaded,omitempty"` // the handler did not run
}

// Error implements error.
func (e *remoteError) Error() string { return e.Name + ": " + e.Message }

func (e *remoteError) value(vm *engine.VM) engine.Value {
	value := vm.Error(cmp.Or(e.Name, "Error"), e.Message)
	if e.Overloaded {
		value.Set("overloaded", engine.Bool(true))
		return value
	}
	value.Set("remote", engine.Bool(true))
	if e.Code != "" {
		value.Set("code", vm.String(e.Code))
	}
	return value
}

// failStub responds to a stub with the exception of a handler.
func (o *object) failStub(w http.ResponseWriter, method string, err error) {
	thrown := thrownOf(err)
	remote := remoteError{Name: thrown.Name, Message: thrown.Message, Overloaded: errors.Is(err, ErrBusy)}
	status := http.StatusServiceUnavailable // which releases an idempotency key
	if !remote.Overloaded {
		status = http.StatusInternalServerError
		o.class.script.report(o.origin(), method, err)
	}
	body, _ := json.Marshal(remote) // strings and a bool
	w.Header().Set(headerResult, resultException)
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
