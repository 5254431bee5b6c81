package js

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
	"github.com/holdfast-dev/holdfast/objects/js/internal/web"
)

// foreignIOMessage is thrown when an object uses another object's storage, socket or stub. Objects
// in one VM can share such values through module variables.
const foreignIOMessage = "Cannot perform I/O on behalf of a different Durable Object. I/O objects (such as streams, request/response " +
	"bodies, and others) created in the context of one Durable Object cannot be accessed from a different Durable Object in the " +
	"same isolate. This is a limitation of Cloudflare Workers which allows us to improve overall performance."

// globalScopeMessage is thrown when the script starts I/O while the module is evaluated.
const globalScopeMessage = "Disallowed operation called within global scope. " +
	"Asynchronous I/O (ex: fetch() or connect()), setting a timeout, " +
	"and generating random values are not allowed within global scope. To fix this error, perform this operation within a handler."

// objectHostFunction is a Go function that prelude.js calls for an object. JavaScript passes the
// object's ID as the first argument, and args holds the remaining arguments.
type objectHostFunction func(o *object, args arguments) (engine.Value, error)

// arguments is an argument list whose missing entries read as undefined.
type arguments []engine.Value

func (a arguments) at(i int) engine.Value {
	if i < len(a) {
		return a[i]
	}
	return engine.Undefined()
}

// hostFunctions returns the JavaScript object through which prelude.js calls Go.
func (v *vm) hostFunctions() engine.Value {
	functions := v.web.Helpers()
	for _, group := range []map[string]objectHostFunction{
		storageFunctions(), sqlFunctions(), exclusiveFunctions(), gateFunctions(), socketFunctions(), targetObjectFunctions(),
		durableCallFunctions(), channelFunctions(),
	} {
		for name, f := range group {
			functions.Set(name, v.js.Function(name, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
				o, err := v.running(arguments(args).at(0))
				if err == nil && name != "unblock" { // a critical section must always be able to end
					err = v.turn.scope.checkTransaction()
				}
				if err != nil {
					return engine.Undefined(), err
				}
				value, err := f(o, args[1:])
				return value, hostError(err)
			}))
		}
	}
	others := map[string]func(args arguments) (engine.Value, error){
		"hold": v.waitUntil, "stub": v.newStub, "id": v.idOf, "file": v.fetchAsset, "writeFailed": v.writeFailed,
		"identity": v.currentIdentity, "fileAt": v.assetAt,
		"flags": func(arguments) (engine.Value, error) {
			return v.js.String(strings.Join(v.script.bundle.Flags, " ")), nil
		},
		"opaque": func(args arguments) (engine.Value, error) {
			v.js.MarkOpaque(args.at(0), args.at(1).Text())
			return engine.Undefined(), nil
		},
	}
	maps.Copy(others, v.targetFunctions())
	for name, f := range others {
		functions.Set(name, v.js.Function(name, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			value, err := f(args)
			return value, hostError(err)
		}))
	}
	return functions
}

// running returns the object that owns the current turn. It fails if number is not that object's
// ID.
func (v *vm) running(number engine.Value) (*object, error) {
	if v.turn == nil || v.turn.turnOwner == nil {
		return nil, &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	if o, ok := v.turn.turnOwner.(*object); ok && o.usage.turnOwnerID == number.Int() {
		return o, nil
	}
	return nil, &engine.Error{Name: "Error", Message: foreignIOMessage}
}

// promised wraps the result of f in a fulfilled promise.
func promised(f objectHostFunction) objectHostFunction {
	return func(o *object, args arguments) (engine.Value, error) {
		value, err := f(o, args)
		if err != nil {
			return engine.Undefined(), err
		}
		return o.vm.js.Resolved(value), nil
	}
}

func items(array engine.Value) ([]engine.Value, error) {
	length, err := array.Get("length")
	if err != nil {
		return nil, err
	}
	list := make([]engine.Value, length.Int())
	for i := range list {
		if list[i], err = array.Index(i); err != nil {
			return list, err
		}
	}
	return list, nil
}

// hostError converts an error of package actor to a JavaScript exception. If the activation has
// ended, the returned error aborts the turn, because the script can no longer have any effect.
func hostError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrEnded), errors.Is(err, actor.ErrNotInHandler):
		return engine.Abort(err)
	case errors.Is(err, actor.ErrBatchTooLarge): // a script that caught this error would commit only part of the turn's writes
		return engine.Abort(err)
	case errors.Is(err, actor.ErrKey):
		return engine.RangeError("Keys cannot be empty, larger than %d bytes, or have lone surrogates.", actor.MaxKeyBytes)
	case errors.Is(err, actor.ErrValueTooLarge), errors.Is(err, engine.ErrTooLarge):
		return engine.RangeError("Values cannot be larger than %d bytes.", actor.MaxValueBytes)
	case errors.Is(err, actor.ErrBadID):
		return engine.TypeError("Invalid Durable Object ID: must be 64 hex digits generated by this namespace")
	case errors.Is(err, actor.ErrBadName):
		return engine.TypeError("An object name must be 1 to %d bytes long.", actor.MaxNameBytes)
	case errors.Is(err, actor.ErrUnknownClass):
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("The node does not have the class of this binding: %v", err)}
	}
	return err
}

// webAPIHost implements web.Host by delegating to the running object or Worker request.
type webAPIHost struct{ vm *vm }

// Begin implements web.Host.
func (h webAPIHost) Begin() (web.AsyncOp, error) {
	t := h.vm.turn
	if t == nil || t.turnOwner == nil {
		return nil, &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	return t.turnOwner.begin(t.ctx)
}

// BeginTimer implements web.Host.
func (h webAPIHost) BeginTimer(options web.TimerOptions) (web.AsyncOp, error) {
	work, err := h.beginTimer(options)
	if err == nil && options.Repeats {
		return loopOperation{work, h.vm}, nil
	}
	return work, err
}

// loopOperation is the wait for a run of an interval, or for a message of an unmanagedSocket. Each counts
// as a new handler. A game loop would otherwise use up the limits of the handler that has started it.
type loopOperation struct {
	web.AsyncOp

	vm *vm
}

// Resume implements web.AsyncOp.
func (l loopOperation) Resume(finish func(ended error)) {
	l.AsyncOp.Resume(func(ended error) {
		if ended == nil {
			usage := l.vm.turn.usage
			usage.reset(usage.event)
		}
		finish(ended)
	})
}

func (h webAPIHost) beginTimer(options web.TimerOptions) (web.AsyncOp, error) {
	if t := h.vm.turn; t != nil {
		if o, ok := t.turnOwner.(*object); ok {
			return o.beginWith(t.ctx, func(ctx context.Context) (*host.PendingOperation, error) {
				return o.state.PendingTimer(ctx, host.TimerOptions(options))
			})
		}
		if c, ok := t.turnOwner.(*workerRequest); ok {
			return c.beginTimer(t.ctx)
		}
	}
	return h.Begin()
}

// AfterCommit implements web.Host. An object's stream chunks are collected and pass the output gate
// together at the end of the turn.
func (h webAPIHost) AfterCommit(f func(err error)) {
	if t := h.vm.turn; t != nil {
		if _, gated := t.turnOwner.(*object); gated {
			t.emitted = append(t.emitted, streamChunk{t.scope, f})
			return
		}
	}
	f(nil)
}

// Log implements web.Host.
func (h webAPIHost) Log(level slog.Level, text string) {
	if t := h.vm.turn; t != nil && t.mayLog() {
		t.log().Log(t.ctx, level, text) //nolint:sloglint // the text is the program's
	}
}

// ReportError implements web.Host.
func (h webAPIHost) ReportError(exception engine.Value) {
	if t := h.vm.turn; t != nil && t.mayLog() {
		h.vm.script.report(t.origin(), "error", thrown(exception))
	}
}

// Flag implements web.Host.
func (h webAPIHost) Flag(name string) bool { return h.vm.script.bundle.HasFlag(name) }

// Now implements web.Host.
func (h webAPIHost) Now() time.Time { return time.Now() }

// Fetch implements web.Host.
func (h webAPIHost) Fetch() http.RoundTripper {
	account := h.vm.turn.usage
	if account.fetches == nil {
		account.fetches = &fetchLimiter{transport: h.vm.script.runtime.cfg.Fetch, slots: make(chan struct{}, maxConcurrentFetches)}
	}
	return h.vm.turn.span().Transport(account.fetches)
}

// fetchAsset serves a request to the assets binding from the bundle's static files.
func (v *vm) fetchAsset(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.turnOwner == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	r, err := v.fetchRequest(args.at(0))
	if err != nil {
		return engine.Undefined(), err
	}
	defer r.Body.Close()
	w := responseBuffer{header: make(http.Header), status: http.StatusOK}
	v.script.files.ServeHTTP(&w, r)
	return v.web.NewResponse(&web.Response{Status: w.status, URL: r.URL.String(), Header: w.header, Body: web.Body{Bytes: w.body.Bytes()}})
}

// assetAt returns a Response with the static file at exactly the given path, or null.
func (v *vm) assetAt(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.turnOwner == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	f, ok := v.script.files.File(args.at(0).Text())
	if !ok {
		return engine.Null(), nil
	}
	header := http.Header{"Content-Type": {f.Type}}
	return v.web.NewResponse(&web.Response{Status: http.StatusOK, Header: header, Body: web.Body{Bytes: bytes.Clone(f.Body)}})
}

// responseBuffer is an http.ResponseWriter that collects the response in memory.
type responseBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (k *responseBuffer) Header() http.Header { return k.header }

// WriteHeader implements http.ResponseWriter.
func (k *responseBuffer) WriteHeader(status int) { k.status = status }

// Write implements http.ResponseWriter.
func (k *responseBuffer) Write(p []byte) (int, error) { return k.body.Write(p) }
