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

// headerResult says what the answer to a stub has in its body; without it that is the body of a response. The runtime takes it
// out of what programs answer.
const headerResult = "Js-Result"

// What the answer to a stub has.
const (
	resultValue     = "value"     // a parcel
	resultException = "exception" // a remoteError, as JSON
)

// answer is what a call of an object comes to.
type answer struct {
	response *http.Response
	body     web.Body   // of response
	parcel   *parcel    // in place of body
	socket   web.Socket // of a response with status 101; nil: it is that of a Worker's client
	err      error      // there is no response
	ended    error      // nobody waits for it any more
}

// readAnswer reads as much of the response to r as JavaScript needs to go on. The rest is given up when life ends.
func readAnswer(life context.Context, r *http.Request, response *http.Response, err error) answer {
	a := answer{response: response, err: err}
	if err != nil {
		return a
	}
	switch kind := response.Header.Get(headerResult); {
	case kind == resultValue:
		if a.parcel, a.err = readParcel(response.Body); a.err == nil && a.parcel.streams() {
			a.parcel.stream = boundTo(life, response.Body)
			return a
		}
	case slices.Contains([]int{http.StatusSwitchingProtocols, http.StatusNoContent, http.StatusResetContent, http.StatusNotModified},
		response.StatusCode):
		_, _ = response.Body.Read(make([]byte, 1)) // it waits for the end of the call, which Close would cut short
	case response.ContentLength >= 0: // it is all here
		a.body.Bytes = make([]byte, response.ContentLength)
		_, a.err = io.ReadFull(response.Body, a.body.Bytes)
	case kind == resultException || r.Host == methodHost:
		a.body.Bytes, a.err = io.ReadAll(io.LimitReader(response.Body, maxRPC))
	default:
		a.body.Stream = boundTo(life, response.Body)
		return a
	}
	_ = response.Body.Close() // all that counts was read
	return a
}

// to returns the end of the call's work, which gives the answer to settle.
func (a answer) to(settle func(answer)) func(ended error) {
	return func(ended error) {
		a.ended = ended
		settle(a)
	}
}

// boundBody is a body that is closed when a context ends, unless its reader has done so.
type boundBody struct {
	io.ReadCloser

	unbind func() bool
}

func boundTo(ctx context.Context, body io.ReadCloser) io.ReadCloser {
	return &boundBody{body, context.AfterFunc(ctx, func() { _ = body.Close() })}
}

// Close implements io.Closer.
func (b *boundBody) Close() error {
	b.unbind()
	return b.ReadCloser.Close()
}

// result returns what fetch or a method in JavaScript has answered.
func (v *vm) result(a answer) (engine.Value, error) {
	header := a.response.Header
	switch header.Get(headerResult) {
	case resultValue:
		return v.unpack(a.parcel)
	case resultException:
		thrown := new(remoteError)
		if err := json.Unmarshal(a.body.Bytes, thrown); err != nil {
			return engine.Undefined(), fmt.Errorf("js: read the error of an object: %w", err)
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

// remoteError is what a stub is told of an error of its object. The stack stays with the object.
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

// failStub answers a stub with what a handler has thrown.
func (o *object) failStub(w http.ResponseWriter, method string, err error) {
	thrown := thrownOf(err)
	told := remoteError{Name: thrown.Name, Message: thrown.Message, Overloaded: errors.Is(err, ErrBusy)}
	status := http.StatusServiceUnavailable // which releases an idempotency key
	if !told.Overloaded {
		status = http.StatusInternalServerError
		o.class.script.report(o.origin(), method, err)
	}
	body, _ := json.Marshal(told) // strings and a bool
	w.Header().Set(headerResult, resultException)
	w.WriteHeader(status)
	_, _ = w.Write(body) // it fails only if the caller has gone
}
