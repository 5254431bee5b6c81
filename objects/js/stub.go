package js

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// workCall names a call among the kinds of work.
const workCall = "a call of an object"

// fetchMethod is the name under which stubs call fetch, so that the object knows that it is no client and may be told what was
// thrown. A scheme other than http follows after a colon.
const fetchMethod = "fetch"

// fetchScheme reports whether a method is fetch, and returns the scheme of the request's URL.
func fetchScheme(method string) (scheme string, ok bool) {
	if method == fetchMethod {
		return "http", true
	}
	return strings.CutPrefix(method, fetchMethod+":")
}

// stub is what stands behind a DurableObjectStub. It is used in turns of its owner only.
type stub struct {
	vm     *vm
	owner  party
	target known
	native bool  // the class is written in Go
	broken error // of a call that was lost: later ones fail, too, so that none takes effect behind a gap
}

// newStub takes the number of a class and a name or else an ID, and returns a DurableObjectStub.
func (v *vm) newStub(args arguments) (engine.Value, error) {
	target, err := v.reach(args)
	if err != nil {
		return engine.Undefined(), err
	}
	s := &stub{vm: v, owner: v.turn.party, target: target, native: v.script.targets[args.at(0).Int()].native}
	return v.classes.stub.New(v.js.Handle(s, s.invoke), args.at(0), args.at(1).Dup(), args.at(2).Dup())
}

// invoke takes a method and an array of arguments, or undefined and the arguments of fetch. It returns a promise.
func (s *stub) invoke(_ engine.Value, list []engine.Value) (engine.Value, error) {
	v, args := s.vm, arguments(list)
	if v.turn == nil || v.turn.party != s.owner {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: foreign}
	}
	var r *http.Request
	var err error
	read, name := v.result, fetchMethod
	if !args.at(0).IsUndefined() {
		name = args.at(0).Text()
	}
	switch {
	case args.at(0).IsUndefined():
		r, err = v.fetchRequest(args.at(1), args.at(2))
	case s.native:
		r, err = v.typedRequest(name, args.at(1))
		read = v.typedResult
	default:
		r, err = v.rpcRequest(name, args.at(1))
	}
	if err != nil {
		return engine.Undefined(), err
	}
	if c, ok := s.owner.(*invocation); ok && c.keyed != nil {
		c.keyed.assignKey(s.target.ID(), name, r)
	}
	return s.start(r, read)
}

// start starts a call and returns the promise of what read makes of its answer. The request's context aborts it.
func (s *stub) start(r *http.Request, read func(answer) (engine.Value, error)) (engine.Value, error) {
	v := s.vm
	promise, resolve, reject := v.js.Promise()
	settle := func(a answer) {
		defer resolve.Free()
		defer reject.Free()
		if a.ended != nil {
			return
		}
		function := resolve
		value, ok := s.outcome(r.Context(), a, read)
		if !ok {
			function = reject
		}
		_, _ = function.Call(engine.Undefined(), value) // it returns and throws nothing
		value.Free()
	}
	if s.broken != nil {
		_ = r.Body.Close() // it is not sent
		settle(answer{err: s.broken})
	} else if err := s.owner.call(v.turn.ctx, s.target, r, settle); err != nil {
		free([]engine.Value{promise, resolve, reject})
		return engine.Undefined(), hostError(err)
	}
	return promise, nil
}

// outcome returns what a call's promise is fulfilled with, or else rejected.
func (s *stub) outcome(signal context.Context, a answer, read func(answer) (engine.Value, error)) (value engine.Value, ok bool) {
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

// callError returns the error of a call without an answer, with the properties by which programs decide whether to try again.
func (v *vm) callError(err error) engine.Value {
	message := err.Error()
	if _, reason, ok := strings.Cut(message, actor.ErrAborted.Error()+": "); ok { // from another node it has that one's name before
		message = reason
	}
	value := v.js.Error("Error", message)
	_, failed := errors.AsType[*actor.FaultError](err)
	switch {
	case failed, errors.Is(err, actor.ErrAborted), errors.Is(err, actor.ErrHandlerTimeout), errors.Is(err, actor.ErrEnded):
		value.Set("durableObjectReset", engine.Bool(true))
	case errors.Is(err, actor.ErrOutcomeUnknown): // it may have run
	case errors.Is(err, actor.ErrOverloaded):
		value.Set("overloaded", engine.Bool(true))
	case errors.Is(err, actor.ErrRefused), errors.Is(err, actor.ErrNotOwner),
		errors.Is(err, actor.ErrStorageFull), errors.Is(err, actor.ErrClosing):
		value.Set("retryable", engine.Bool(true))
	}
	return value
}

// fetchRequest returns the request that the arguments of a fetch describe. Its context ends when their signal is aborted.
func (v *vm) fetchRequest(input, init engine.Value) (*http.Request, error) {
	outgoing, err := v.web.ReadRequest(input, init)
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
	r, err := http.NewRequestWithContext(actor.WithRPC(outgoing.Context, method), outgoing.Method, outgoing.URL, body)
	if err != nil {
		return nil, engine.TypeError("Invalid request: %v", err)
	}
	r.Header = outgoing.Header
	if passed, ok := body.(*clientBody); ok {
		r.ContentLength = passed.length
	}
	return r, nil
}

// call implements party. The call leaves when the writes before it are durable, in the order of its stub.
func (o *object) call(ctx context.Context, target known, r *http.Request, settle func(answer)) error {
	work, err := o.begin(ctx, workCall)
	if err != nil {
		return err
	}
	if err := o.sending.flush(o); err != nil {
		work.Drop()
		return err
	}
	socket, call, err := startCall(ctx, target.(*actor.Stub), r) //nolint:errcheck // objects resolve to nothing else
	if err != nil {
		work.Drop()
		return err
	}
	if signal := r.Context(); signal.Done() != nil {
		context.AfterFunc(signal, call.Cancel)
	}
	call.Notify(func(response *http.Response, err error) {
		a := readAnswer(work.Context(), r, response, err)
		if socket != nil && err == nil {
			a.socket = &dialled{owner: o, live: socket, protocol: response.Header.Get(headerProtocol), state: stateOpen}
		}
		work.Resume(a.to(settle))
	})
	return nil
}

// startCall starts a call, and returns the socket for which it asks, if it does.
func startCall(ctx context.Context, stub *actor.Stub, r *http.Request) (*actor.ClientSocket, *actor.Call, error) {
	if r.Method == http.MethodGet && strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return stub.StartDial(ctx, r)
	}
	call, err := stub.Start(ctx, r)
	return nil, call, err
}
