package js

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// fetchMethod is the RPC method name used for stub.fetch. It tells the object that the caller is a
// stub, which may see exceptions. A URL scheme other than http is appended, as in "fetch:https".
const fetchMethod = "fetch"

// fetchScheme reports whether a method is fetch, and returns the scheme of the request's URL.
func fetchScheme(method string) (scheme string, ok bool) {
	if method == fetchMethod {
		return "http", true
	}
	return strings.CutPrefix(method, fetchMethod+":")
}

// stub implements a DurableObjectStub. Only the object or Worker request that created it may use
// it.
type stub struct {
	vm     *vm
	owner  turnOwner
	target callee
	key    string // the idempotency key of its calls; may be empty
	native bool   // the class is written in Go
	broken error  // set when a call gets no response; later calls then fail, so that none takes effect out of order

	service *serviceCall // if not nil, the stub makes this one call and has no target
}

// newStub returns a DurableObjectStub. Its arguments are a class number, an object name or ID, and
// optionally an idempotency key.
func (v *vm) newStub(args arguments) (engine.Value, error) {
	target, err := v.resolve(args)
	if err != nil {
		return engine.Undefined(), err
	}
	s := &stub{vm: v, owner: v.turn.turnOwner, target: target, native: v.script.targets[args.at(0).Int()].native}
	if !args.at(3).IsUndefined() {
		s.key = args.at(3).Text()
	}
	return v.classes.stub.New(v.js.Handle(s, s.invoke), args.at(0), args.at(1).Dup(), args.at(2).Dup())
}

// invoke starts a call and returns a promise. For an RPC, it takes the method name and an array of
// arguments. For a fetch, it takes undefined, a Request and the number of redirects that led to it. For
// a call to a target, it takes a number instead of the name; see targetMethod.
func (s *stub) invoke(_ engine.Value, list []engine.Value) (engine.Value, error) {
	v, args := s.vm, arguments(list)
	if v.turn == nil || v.turn.turnOwner != s.owner {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: foreignIOMessage}
	}
	var r *http.Request
	var err error
	read, name := v.result, fetchMethod
	if !args.at(0).IsUndefined() {
		name = args.at(0).Text()
	}
	var targets engine.Value
	switch {
	case args.at(0).Type() == engine.TypeNumber:
		name = targetMethod(args.at(0).Int())
		r, targets, err = v.rpcRequest(name, args.at(1), asObjectArguments)
	case args.at(0).IsUndefined():
		r, err = v.fetchRequest(args.at(1))
	case s.native:
		r, err = v.typedRequest(name, args.at(1))
		read = v.typedResult
	case strings.HasPrefix(name, targetPrefix):
		err = errReservedMethod(name)
	default:
		r, targets, err = v.rpcRequest(name, args.at(1), asObjectArguments)
	}
	if err != nil {
		return engine.Undefined(), err
	}
	v.script.runtime.serviceCounters.send(v.turn.scope.chain, r)
	if s.key != "" && args.at(0).Type() != engine.TypeNumber {
		key := s.key
		if args.at(0).IsUndefined() && args.at(2).Int() > 0 { // the request that follows a redirect is another call
			key += "#" + args.at(2).Text()
		}
		r = r.WithContext(actor.WithIdempotencyKey(r.Context(), key))
	}
	return s.startWithTargets(r, read, targets)
}

// start sends r and returns a promise. The function read converts the call's result to the
// promise's value. The request's context cancels the call.
func (s *stub) start(r *http.Request, read func(callResult) (engine.Value, error)) (engine.Value, error) {
	v := s.vm
	promise, resolver := v.js.Promise()
	settle := func(a callResult) {
		if a.ended != nil {
			resolver.Free()
		} else if value, ok := s.outcome(r.Context(), a, read); ok {
			resolver.Resolve(value)
		} else {
			resolver.Reject(value)
		}
	}
	if s.broken != nil {
		_ = r.Body.Close()
		settle(callResult{err: s.broken})
	} else if err := s.send(r, settle); err != nil {
		promise.Free()
		resolver.Free()
		return engine.Undefined(), hostError(err)
	}
	return promise, nil
}

func (s *stub) send(r *http.Request, settle func(callResult)) error {
	if s.service != nil {
		return s.service.send(r, settle)
	}
	return s.owner.call(s.vm.turn.ctx, s.target, r, settle)
}

// outcome returns the value that settles a call's promise. If ok is false, the promise is rejected.
func (s *stub) outcome(signal context.Context, a callResult, read func(callResult) (engine.Value, error)) (value engine.Value, ok bool) {
	switch {
	case a.err != nil && signal.Err() != nil:
		return s.vm.js.ErrorOf(context.Cause(signal)), false
	case a.err != nil:
		if !errors.Is(a.err, actor.ErrOverloaded) {
			s.broken = a.err
		}
		return s.vm.callError(a.err), false
	}
	value, err := read(a)
	if remote, ok := errors.AsType[*remoteError](err); ok {
		return remote.value(s.vm.js), false
	}
	if err != nil {
		return s.vm.js.ErrorOf(err), false
	}
	return value, true
}

// callError returns the exception for a call that got no response. The exception's properties tell
// the program whether to retry.
func (v *vm) callError(err error) engine.Value {
	message := err.Error()
	if _, reason, ok := strings.Cut(message, actor.ErrAborted.Error()+": "); ok { // an error from another node has an extra prefix
		message = reason
	}
	value := v.js.Error("Error", message)
	_, failed := errors.AsType[*actor.FaultError](err)
	switch {
	case failed, errors.Is(err, actor.ErrAborted), errors.Is(err, actor.ErrHandlerTimeout), errors.Is(err, actor.ErrEnded):
		value.Set("durableObjectReset", engine.Bool(true))
	case errors.Is(err, actor.ErrOutcomeUnknown): // the call may have run, so it is not marked as retryable
	case errors.Is(err, actor.ErrOverloaded):
		value.Set("overloaded", engine.Bool(true))
	case errors.Is(err, actor.ErrRejected), errors.Is(err, actor.ErrNotOwner),
		errors.Is(err, actor.ErrStorageFull), errors.Is(err, actor.ErrClosing):
		value.Set("retryable", engine.Bool(true))
	}
	for code, keyErr := range map[string]error{
		"idempotency_in_progress": actor.ErrKeyInProgress, "idempotency_key_reused": actor.ErrKeyReused,
		"partially_applied": actor.ErrPartiallyApplied, "already_completed": actor.ErrResponseNotStored,
		"too_many_idempotency_keys": actor.ErrTooManyIdempotencyKeys,
	} {
		if errors.Is(err, keyErr) {
			value.Set("code", v.js.String(code))
		}
	}
	return value
}

// fetchRequest converts a Request. Aborting its AbortSignal cancels the result's context.
func (v *vm) fetchRequest(request engine.Value) (*http.Request, error) {
	outgoing, err := v.web.ReadRequest(request, engine.Undefined())
	if err != nil {
		return nil, err
	}
	var body io.Reader = http.NoBody
	if outgoing.Body.Stream != nil {
		body = outgoing.Body.Stream
	} else if len(outgoing.Body.Bytes) > 0 {
		body = bytes.NewReader(outgoing.Body.Bytes)
	}
	method := fetchMethod
	if scheme, _, _ := strings.Cut(outgoing.URL, ":"); scheme != "http" {
		method += ":" + scheme
	}
	r, err := http.NewRequestWithContext(requestmeta.WithRPC(outgoing.Context, method), outgoing.Method, outgoing.URL, body)
	if err != nil {
		return nil, engine.TypeError("Invalid request: %v", err)
	}
	r.Header = outgoing.Header
	if passed, ok := body.(*sizedRequestBody); ok {
		r.ContentLength = passed.length
	}
	return r, nil
}

// call implements turnOwner. The call is sent after the turn's writes commit. Calls on one stub
// keep their order.
func (o *object) call(ctx context.Context, target callee, r *http.Request, settle func(callResult)) error {
	work, err := o.begin(ctx)
	if err != nil {
		return err
	}
	caller := actor.WithIdentity(tracing.WithSpan(ctx, o.vm.turn.span()), o.vm.turn.scope.identity())
	start := func() error {
		socket, call, err := startCall(caller, target.(actor.Stub), r) //nolint:errcheck // objects resolve to nothing else
		if err != nil {
			return err
		}
		if signal := r.Context(); signal.Done() != nil {
			context.AfterFunc(signal, call.Cancel)
		}
		call.Notify(func(response *http.Response, err error) {
			a := readCallResult(work.Context(), r, response, err)
			if socket != nil && err == nil {
				a.socket = &stubSocket{owner: o, live: socket, protocol: response.Header.Get(headerProtocol), state: stateOpen}
			}
			work.Resume(a.completion(settle))
		})
		return nil
	}
	err = o.afterTransaction(start, func(err error) {
		_ = r.Body.Close()
		work.Resume(callResult{err: err}.completion(settle))
	})
	if err != nil {
		work.Cancel()
	}
	return err
}

// startCall starts a call. For a WebSocket upgrade it also returns the socket.
func startCall(ctx context.Context, stub actor.Stub, r *http.Request) (actor.ClientSocket, actor.Call, error) {
	if outbound.IsUpgrade(r) {
		return stub.StartDial(ctx, r)
	}
	call, err := stub.Start(ctx, r)
	return nil, call, err
}

// ObjectResolver resolves the objects that a Worker calls.
type ObjectResolver interface {
	// Object looks up an object by name or, if name is empty, by ID (64 hexadecimal digits). If
	// both are empty, it returns a new unique object. class is the name registered with the node.
	// Object fails for an unknown class and for an invalid name or ID.
	Object(class, name, id string) (ObjectHandle, error)
}

// ObjectHandle is a Worker's handle to an object.
type ObjectHandle interface {
	callee

	// Start starts a call without waiting for it. Unless Start fails, done is called once, on
	// another goroutine. Calls through one handle arrive in the order in which they were started.
	Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error
}

// callee is the target of an object call.
type callee interface{ ID() actor.ID }

// resolve implements turnOwner.
func (o *object) resolve(class, name, id string) (callee, error) {
	var stub actor.Stub
	switch {
	case name != "":
		stub = o.state.Object(class, name)
	case id != "":
		stub = o.state.ObjectByID(class, id)
	default:
		stub = o.state.NewObject(class)
	}
	return stub, stub.Err()
}

// resolve looks up an object for stubs.js, given a class number and an optional name or ID.
func (v *vm) resolve(args arguments) (callee, error) {
	if v.turn == nil || v.turn.turnOwner == nil {
		return nil, &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	// A script can reach the constructor of a namespace, and pass it any value.
	class := args.at(0)
	if class.Type() != engine.TypeNumber || class.Int() < 0 || class.Int() >= int64(len(v.script.targets)) {
		return nil, engine.TypeError("Illegal invocation: use a namespace from env.")
	}
	var name, id string
	switch {
	case !args.at(1).IsUndefined():
		if name = args.at(1).Text(); name == "" {
			return nil, actor.ErrBadName
		}
	case !args.at(2).IsUndefined():
		if id = args.at(2).Text(); id == "" {
			return nil, actor.ErrBadID
		}
	}
	return v.turn.turnOwner.resolve(v.script.targets[class.Int()].name, name, id)
}

// idOf takes the arguments of resolve and returns the object's ID in hexadecimal.
func (v *vm) idOf(args arguments) (engine.Value, error) {
	object, err := v.resolve(args)
	if err != nil {
		return engine.Undefined(), err
	}
	return v.js.String(object.ID().String()), nil
}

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
	request  *http.Request
	response *http.Response
	body     web.Body
	payload  *rpcPayload // set instead of body for RPC
	socket   web.Socket  // set for status 101
	err      error       // set if there is no response
	ended    error       // set if the calling turn owner has ended
}

// readCallResult reads the part of a response that is not streamed to JavaScript. Any streamed part
// is closed when the given context is canceled.
func readCallResult(lifetime context.Context, r *http.Request, response *http.Response, err error) callResult {
	a := callResult{request: r, response: response, err: err}
	if err != nil {
		return a
	}
	switch kind := response.Header.Get(headerResult); {
	case kind == resultValue:
		if a.payload, a.err = readPayload(response.Body); a.err == nil && a.payload.streams() {
			a.payload.stream = closeWithContext(lifetime, response.Body)
			return a
		}
	case r.Method == http.MethodHead && kind == "":
		if response.ContentLength >= 0 { // as below; a stream might never end
			_, _ = response.Body.Read(make([]byte, 1))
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
		a.body.Stream = closeWithContext(lifetime, response.Body)
		return a
	}
	_ = response.Body.Close()
	return a
}

// completion returns a function for web.AsyncOp.Resume that passes the result to settle.
func (a callResult) completion(settle func(callResult)) func(ended error) {
	return func(ended error) {
		a.ended = ended
		settle(a)
	}
}

type closeOnCancelBody struct {
	io.ReadCloser

	unbind func() bool
}

func closeWithContext(ctx context.Context, body io.ReadCloser) io.ReadCloser {
	return &closeOnCancelBody{body, context.AfterFunc(ctx, func() { _ = body.Close() })}
}

// Close implements io.Closer.
func (b *closeOnCancelBody) Close() error {
	b.unbind()
	return b.ReadCloser.Close()
}

// result converts an object's response into a Response for a fetch, or a return value for an RPC.
func (v *vm) result(a callResult) (engine.Value, error) {
	header := a.response.Header
	switch header.Get(headerResult) {
	case resultValue:
		return v.unpackResult(a.payload)
	case resultException:
		thrown := new(remoteError)
		if err := json.Unmarshal(a.body.Bytes, thrown); err != nil {
			return engine.Undefined(), fmt.Errorf("js: decode remote exception: %w", err)
		}
		return engine.Undefined(), thrown
	}
	response := &web.Response{
		Status: a.response.StatusCode, URL: a.request.URL.String(), Header: header, Body: a.body, Encoded: header["Content-Encoding"] != nil,
	}
	if response.Status == http.StatusSwitchingProtocols && a.socket != nil {
		var err error
		if response.Socket, err = v.web.NewSocket(a.socket); err != nil {
			return engine.Undefined(), err
		}
		defer response.Socket.Free()
	}
	return v.web.NewResponse(response)
}

// failStub responds to a stub with the exception of a handler.
func (s *Script) failStub(w http.ResponseWriter, from LogSource, method string, err error) {
	remote := remoteErrorOf(thrownOf(err))
	remote.Overloaded = errors.Is(err, ErrBusy)
	status := http.StatusServiceUnavailable // a 503 releases the idempotency key, so that a retry runs the handler
	if !remote.Overloaded {
		status = http.StatusInternalServerError
		s.report(from, method, err)
	}
	body, _ := json.Marshal(remote) // cannot fail
	w.Header().Set(headerResult, resultException)
	w.WriteHeader(status)
	_, _ = w.Write(body)
}
