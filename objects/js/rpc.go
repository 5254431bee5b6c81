package js

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// methodHost is the host in the URL of an RPC. RFC 2606 reserves the .invalid domain, so the name
// cannot clash with a real host that a script fetches.
const methodHost = "method.invalid"

func errReservedMethod(method string) error {
	return engine.TypeError("'%s' is a reserved method and cannot be called over RPC.", method)
}

// rpcRequest builds the request that calls a JavaScript method. If args is undefined, the request
// reads a property instead. The caller must pass targets to stub.startWithTargets.
func (v *vm) rpcRequest(method string, args engine.Value, role payloadRole) (r *http.Request, targets engine.Value, err error) {
	if _, fetches := fetchScheme(method); fetches || method == "" {
		return nil, targets, errReservedMethod(method)
	}
	p, err := v.packAs(args, role)
	if err != nil {
		return nil, targets, err
	}
	var body io.Reader = bytes.NewReader(p.head)
	if p.stream != nil {
		if method == targetControl {
			v.discard(p)
			return nil, targets, errCallbackStream()
		}
		body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(body, p.stream), p.stream}
	}
	r, err = http.NewRequestWithContext(requestmeta.WithRPC(context.Background(), method), http.MethodPost, "http://"+methodHost+"/", body)
	if err != nil {
		v.discard(p)
		return nil, targets, err
	}
	if _, worker := v.turn.turnOwner.(*workerRequest); worker && !p.targets.IsUndefined() {
		r.Header.Set(headerCallbacks, rand.Text())
	}
	return r, p.targets, nil
}

// serveRPC serves a request built by rpcRequest.
func (o *object) serveRPC(caller context.Context, w http.ResponseWriter, r *http.Request, method string) error {
	args, err := o.readArguments(r)
	if err != nil {
		return err
	}
	var head []byte
	var stream io.ReadCloser
	unpack := func() (engine.Value, error) { return o.vm.unpack(args) }
	err = o.callMethod(r.Context(), method, unpack, func(value engine.Value) (streams bool, err error) {
		p, err := o.vm.packAs(value, asResult)
		if caller.Err() != nil { // nobody will receive the targets and release them
			o.vm.discardTargets(p.targets)
		}
		p.targets.Free()
		head, stream = p.head, p.stream
		return stream != nil, err
	})
	if err != nil {
		return err
	}
	w.Header().Set(headerResult, resultValue)
	_, _ = w.Write(head)
	if stream != nil {
		o.endStream(copyStream(caller, w, stream, o.yielding(r.Context())))
	}
	return nil
}

// readArguments reads the payload of an RPC with the input gate closed. Otherwise the stub's next
// call could overtake a call with a large payload.
func (o *object) readArguments(r *http.Request) (*rpcPayload, error) {
	whole, body, err := host.BodyOf(r)
	if err != nil {
		return nil, err
	}
	if body == nil {
		body = io.NopCloser(bytes.NewReader(whole))
	}
	args, err := readPayload(body)
	if err != nil {
		return nil, err
	}
	if args.callbacks = r.Header.Get(headerCallbacks); args.streams() {
		args.stream = body
	}
	return args, nil
}

// callMethod calls an RPC method. args creates the array of arguments, and consume reads the
// result.
func (o *object) callMethod(ctx context.Context, method string, args func() (engine.Value, error), consume resultConsumer) error {
	return o.handle(ctx, method, func(settled handlerDoneFunc) error {
		list, err := args()
		if err != nil {
			return err
		}
		defer list.Free()
		if strings.HasPrefix(method, targetPrefix) {
			return o.vm.call(o.vm.targets.serveTarget, engine.Undefined(), []engine.Value{list}, settled)
		}
		name := o.vm.js.String(method)
		defer name.Free()
		return o.vm.call(o.vm.classes.rpc, engine.Undefined(), []engine.Value{o.this, name, list}, settled)
	}, consume)
}

// Calls between Go and JavaScript use the format of Go's typed methods: one argument and one
// result, as JSON.

const typeJSON = "application/json"

// typedRequest builds the request that calls a method of a Go class.
func (v *vm) typedRequest(method string, args engine.Value) (*http.Request, error) {
	if args.IsUndefined() {
		return nil, engine.TypeError("A class in Go has no properties: call %s() as a method.", method)
	}
	list, err := items(args)
	defer free(list)
	if err != nil {
		return nil, err
	}
	if len(list) > 1 {
		return nil, engine.TypeError("A method in Go takes one argument, and %s() got %d: put them into an object.", method, len(list))
	}
	body, err := v.toJSON(arguments(list).at(0))
	if err != nil {
		return nil, err
	}
	address := "http://" + methodHost + "/" + url.PathEscape(method)
	return http.NewRequestWithContext(context.Background(), http.MethodPost, address, strings.NewReader(body))
}

// typedResult decodes the response of a Go method.
func (v *vm) typedResult(a callResult) (engine.Value, error) {
	if a.response.StatusCode == http.StatusOK {
		return v.parseJSON(string(a.body.Bytes))
	}
	var remote struct {
		Error *remoteError `json:"error"`
	}
	if json.Unmarshal(a.body.Bytes, &remote) != nil || remote.Error == nil {
		remote.Error = &remoteError{Message: fmt.Sprintf("Status %d: check that the class has this method.", a.response.StatusCode)}
	}
	remote.Error.ofRuntime = a.response.Header.Get(requestmeta.HeaderProblem) != ""
	return engine.Undefined(), remote.Error
}

// serveTyped serves a call made by actor.Invoke.
func (o *object) serveTyped(w http.ResponseWriter, r *http.Request, method string) {
	var reply string
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRPC))
	if err == nil {
		err = o.callMethod(r.Context(), method, o.jsonArguments(method, body), func(value engine.Value) (streams bool, err error) {
			reply, err = o.vm.toJSON(value)
			return false, err
		})
	}
	if err == nil {
		w.Header().Set("Content-Type", typeJSON)
		_, _ = io.WriteString(w, reply)
		return
	}
	from := o.origin().in(tracing.SpanOf(r.Context()))
	if rejection := rejectionOf(err); rejection != nil {
		writeProblem(w, from, rejection)
		return
	}
	// An exception is how a JavaScript method refuses a call, so it is not marked as a problem.
	failure := o.class.script.report(from, method, err)
	writeError(w, from, &actor.Error{Status: http.StatusInternalServerError, Code: codeException, Message: failure.Message, ID: failure.ID})
}

// jsonArguments returns the args function of callMethod for a method with one JSON argument.
func (o *object) jsonArguments(method string, argument []byte) func() (engine.Value, error) {
	return func() (engine.Value, error) {
		if err := o.checkMethod(method); err != nil {
			return engine.Undefined(), err
		}
		return o.vm.parseJSON("[" + string(argument) + "]")
	}
}

// unknownMethodError is the reason why an object has no callable method of some name.
type unknownMethodError string

// Error implements error.
func (e unknownMethodError) Error() string { return string(e) }

// checkMethod returns an unknownMethodError unless a stub may call the method. It runs in a turn.
func (o *object) checkMethod(method string) error {
	name := o.vm.js.String(method)
	defer name.Free()
	member, err := o.vm.classes.memberOf.Call(engine.Undefined(), o.this, name)
	member.Free()
	if exception, ok := errors.AsType[*engine.Exception](err); ok {
		return unknownMethodError(exception.Message)
	}
	return err
}

// toJSON encodes a value, and rejects types that JSON would silently lose, such as Map.
func (v *vm) toJSON(value engine.Value) (string, error) {
	text, err := v.classes.toJSON.Call(engine.Undefined(), value)
	defer text.Free()
	return text.Text(), err
}

func (v *vm) parseJSON(text string) (engine.Value, error) {
	argument := v.js.String(text)
	defer argument.Free()
	return v.classes.parseJSON.Call(engine.Undefined(), argument)
}
