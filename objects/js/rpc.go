package js

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// methodHost is the host in the URL of an RPC. RFC 2606 reserves the domain, so it cannot collide
// with a fetch.
const methodHost = "method.invalid"

// rpcRequest builds the request that calls a JavaScript method. Without arguments it reads a
// property.
func (v *vm) rpcRequest(method string, args engine.Value) (*http.Request, error) {
	if _, fetches := fetchScheme(method); fetches || method == "" {
		return nil, engine.TypeError("'%s' is a reserved method and cannot be called over RPC.", method)
	}
	head, stream, err := v.pack(args)
	if err != nil {
		return nil, err
	}
	var body io.Reader = bytes.NewReader(head)
	if stream != nil {
		body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(body, stream), stream}
	}
	return http.NewRequestWithContext(actor.WithRPC(context.Background(), method), http.MethodPost, "http://"+methodHost+"/", body)
}

// serveRPC serves a request built by rpcRequest.
func (o *object) serveRPC(caller context.Context, w http.ResponseWriter, r *http.Request, method string) error {
	args, err := o.readArguments(r)
	if err != nil {
		return err
	}
	var head []byte
	var stream io.ReadCloser
	err = o.callMethod(r.Context(), method, func() (engine.Value, error) { return o.vm.unpack(args) }, func(value engine.Value) (err error) {
		head, stream, err = o.vm.pack(value)
		return err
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

// readArguments reads the payload of an RPC. The input gate stays closed meanwhile, so that the
// stub's next call cannot overtake a large one.
func (o *object) readArguments(r *http.Request) (*rpcPayload, error) {
	whole, body, err := actor.BodyOf(r)
	if err != nil {
		return nil, err
	}
	if body == nil {
		body = io.NopCloser(bytes.NewReader(whole))
	}
	args, err := readPayload(body)
	if err == nil && args.streams() {
		args.stream = body
	}
	return args, err
}

// callMethod calls an RPC method. args creates the array of arguments, and consume reads the
// result.
func (o *object) callMethod(ctx context.Context, method string, args func() (engine.Value, error), consume func(engine.Value) error) error {
	return o.handle(ctx, method, func(settled settleFunc) error {
		list, err := args()
		if err != nil {
			return err
		}
		defer list.Free()
		name := o.vm.js.String(method)
		defer name.Free()
		return o.vm.call(o.vm.classes.rpc, engine.Undefined(), []engine.Value{o.this, name, list}, settled)
	}, consume)
}
