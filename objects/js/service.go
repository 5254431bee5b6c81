package js

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
	"github.com/holdfast-dev/holdfast/objects/js/outbound"
)

// A ServiceResolver finds the scripts that service bindings call.
type ServiceResolver interface {
	// Service returns the running version of a script, and the resolver for its object calls. The
	// script stays open until release is called. If it does not run on this node, script is nil.
	// Service must not block.
	Service(name string) (script *Script, objects ObjectResolver, release func())
}

// bindServices adds the service bindings to env.
func (v *vm) bindServices() error {
	for i := range v.script.bundle.Services {
		service := &v.script.bundle.Services[i]
		invoke := v.js.Function(service.Binding, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			promise, err := v.callService(service, args)
			return promise, hostError(err)
		})
		binding, err := v.classes.service.Call(engine.Undefined(), invoke)
		invoke.Free()
		if err != nil {
			return fmt.Errorf("js: the binding %s: %w", service.Binding, err)
		}
		v.env.Set(service.Binding, binding)
	}
	return nil
}

// serviceCall is one call through a service binding. The callee runs on the caller's node, as a
// Worker request.
type serviceCall struct {
	caller  *vm
	binding *bundle.Service
	method  string
	chain   *serviceChain // of the callee

	handshake record.Handshake // nil unless the call is a WebSocket upgrade
}

// callService starts a call and returns a promise. It takes the arguments of stub.invoke.
func (v *vm) callService(binding *bundle.Service, args arguments) (engine.Value, error) {
	t := v.turn
	if t == nil || t.turnOwner == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	chain, err := t.extendServiceChain(binding.Binding)
	if err != nil {
		return engine.Undefined(), err
	}
	call := &serviceCall{caller: v, binding: binding, method: fetchMethod, chain: chain}
	var r *http.Request
	var targets engine.Value
	if args.at(0).IsUndefined() {
		r, err = v.fetchRequest(args.at(1))
	} else {
		call.method = args.at(0).Text()
		r, targets, err = v.rpcRequest(call.method, args.at(1), asArguments)
	}
	if err != nil {
		return engine.Undefined(), err
	}
	s := &stub{vm: v, owner: t.turnOwner, service: call}
	return s.startWithTargets(r, v.result, targets)
}

// serviceUnavailableError rejects a call to a script that the node does not run.
type serviceUnavailableError struct{ script string }

// Error implements error.
func (e serviceUnavailableError) Error() string {
	return fmt.Sprintf("The service %q is not running on this node. Deploy a project with that name.", e.script)
}

// Is reports that the call has not run.
func (e serviceUnavailableError) Is(target error) bool { return target == actor.ErrRejected }

// send runs the call once the caller's writes have committed, and passes the result to settle in a
// later turn. It is called in a turn.
func (c *serviceCall) send(r *http.Request, settle func(callResult)) error {
	t, services := c.caller.turn, c.caller.script.options.Services
	work, err := t.turnOwner.begin(t.ctx)
	if err != nil {
		return err
	}
	if outbound.IsUpgrade(r) {
		handshake := &serviceHandshake{caller: work.Context()}
		c.handshake, settle = handshake, handshake.completion(c.caller, settle)
	}
	lifetime := actor.WithIdentity(tracing.WithSpan(work.Context(), t.span()), t.scope.identity())
	if o, ok := t.turnOwner.(*object); ok {
		lifetime = o.state.WithCallChain(lifetime, t.ctx)
	}
	reply := func(response *http.Response, err error) {
		work.Resume(readCallResult(lifetime, r, response, err).completion(settle))
	}
	work.AfterCommit(func(err error) {
		if err == nil && services != nil {
			if script, objects, release := services.Service(c.binding.Script); script != nil {
				if script.spawn(func() { defer release(); c.serve(lifetime, script, objects, r, reply) }) {
					return
				}
				release()
			}
		}
		_ = r.Body.Close()
		reply(nil, cmp.Or[error](err, serviceUnavailableError{c.binding.Script}))
	})
	return nil
}

// spawn runs f on a goroutine that Close waits for. It reports false if the script is closed.
func (s *Script) spawn(f func()) bool {
	s.closeMu.Lock()
	defer s.closeMu.Unlock()
	if !s.noSpawn {
		s.background.Go(f)
	}
	return !s.noSpawn
}

// serve runs the callee and calls reply once. It returns when the response has been read, or the
// caller has aborted the call or ended.
func (c *serviceCall) serve(
	lifetime context.Context, s *Script, objects ObjectResolver, r *http.Request, reply func(*http.Response, error),
) {
	caller, finish := context.WithCancelCause(lifetime)
	defer finish(web.ErrResponded)
	defer context.AfterFunc(r.Context(), func() { finish(actor.ErrCallerLeft) })()
	span := tracing.SpanOf(lifetime).Worker(s.bundle.Script, s.options.Version)
	defer span.End(nil)
	if span.Sampled() {
		lifetime = tracing.WithSpan(lifetime, span)
	}
	callee, err := s.newWorkerRequest(lifetime, objects)
	if err != nil {
		_ = r.Body.Close()
		reply(nil, fmt.Errorf("%w: %w", actor.ErrOverloaded, err))
		return
	}
	context.AfterFunc(callee.ctx, func() { _ = r.Body.Close() })
	callee.service, callee.own.chain = c, c.chain
	defer func() {
		finish(web.ErrResponded)
		callee.linger(waitUntilTimeout, !errors.Is(context.Cause(caller), web.ErrResponded))
	}()

	w := responseBuffer{header: make(http.Header), status: http.StatusOK}
	var stream io.ReadCloser
	if c.method == fetchMethod {
		stream, err = c.serveFetch(caller, callee, &w, r)
	} else {
		stream, err = c.serveRPC(caller, callee, &w, r)
	}
	span.Fail(err)
	switch {
	case err != nil && caller.Err() != nil:
		reply(nil, fmt.Errorf("%w: the call was canceled", actor.ErrOutcomeUnknown))
		return
	case err != nil:
		s.failStub(&w, callee.origin(), c.method, err)
	}
	response := &http.Response{StatusCode: w.status, Header: w.header, ContentLength: int64(w.body.Len()), Body: io.NopCloser(&w.body)}
	if stream == nil {
		reply(response, nil)
		return
	}
	response.ContentLength, response.Body = -1, serviceBody{io.MultiReader(&w.body, stream), finish}
	reply(response, nil)
	<-caller.Done()
	_ = stream.Close()
}

// serviceBody is a streamed response. It ends the call when it is closed or has been read.
type serviceBody struct {
	reader io.Reader
	finish context.CancelCauseFunc
}

// Read implements io.Reader.
func (b serviceBody) Read(p []byte) (int, error) {
	n, err := b.reader.Read(p)
	if err != nil {
		b.finish(web.ErrResponded)
	}
	return n, err
}

// Close implements io.Closer.
func (b serviceBody) Close() error {
	b.finish(actor.ErrCallerLeft)
	return nil
}

// dispatch calls a function of entrypoints.js with the entrypoint, its env and ctx, and args.
func (c *serviceCall) dispatch(v *vm, function, about engine.Value, settled handlerDoneFunc, args ...engine.Value) error {
	own := []engine.Value{v.js.String(cmp.Or(c.binding.Entrypoint, "default")), v.js.String(cmp.Or(string(c.binding.Props), "{}"))}
	defer free(own)
	return v.call(function, engine.Undefined(), append([]engine.Value{v.exports, own[0], own[1], v.env, about}, args...), settled)
}

// serveFetch writes the response of the entrypoint's fetch handler to w, but returns a streamed body.
func (c *serviceCall) serveFetch(caller context.Context, callee *workerRequest, w *responseBuffer, r *http.Request) (io.ReadCloser, error) {
	v := callee.vm
	body := web.Body{Stream: r.Body}
	if r.GetBody != nil || r.Body == http.NoBody { // the body is in memory
		whole, _ := io.ReadAll(r.Body)
		body = web.Body{Bytes: whole}
	}
	var response *web.Response
	err := callee.handle(caller.Done(), fetchMethod, func(about engine.Value, settled handlerDoneFunc) error {
		request, err := v.web.NewRequest(&web.Request{
			Method: r.Method, URL: r.URL.String(), Host: r.Host, Header: r.Header, Body: body, Context: caller,
		})
		if err != nil {
			return err
		}
		defer request.Free()
		return c.dispatch(v, v.classes.serviceFetch, about, settled, request)
	}, func(value engine.Value) (err error) {
		response, err = callee.readResponse(value)
		return err
	})
	if err != nil {
		return nil, err
	}
	stream := response.Body.Stream
	response.Body.Stream = nil
	return stream, writeResponse(caller, w, r, response, nil)
}

// serveRPC writes the result of a method to w, and returns the stream that follows it, if any.
func (c *serviceCall) serveRPC(caller context.Context, callee *workerRequest, w *responseBuffer, r *http.Request) (io.ReadCloser, error) {
	v := callee.vm
	var head []byte
	var stream io.ReadCloser
	args, unread := readPayload(r.Body)
	err := callee.handle(caller.Done(), c.method, func(about engine.Value, settled handlerDoneFunc) error {
		if unread != nil {
			return unread
		}
		if args.streams() {
			args.stream = r.Body
		}
		list, err := v.unpack(args)
		if err != nil {
			return err
		}
		name := v.js.String(c.method)
		defer free([]engine.Value{name, list})
		return c.dispatch(v, v.classes.serviceRPC, about, settled, name, list)
	}, func(value engine.Value) (err error) {
		head, stream, err = v.pack(value)
		return err
	})
	if err != nil {
		return nil, err
	}
	w.Header().Set(headerResult, resultValue)
	_, _ = w.Write(head)
	return stream, nil
}
