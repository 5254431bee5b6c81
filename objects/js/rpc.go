package js

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// methodHost stands in the URL of a call by name. The standard reserves its domain, so no fetch means it.
const methodHost = "method.invalid"

// rpcRequest returns the call of a method of a class in JavaScript. Without arguments it reads a property.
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

// serveRPC answers such a call.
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
	_, _ = w.Write(head) // it fails only if the caller has gone
	if stream != nil {
		o.endStream(copyStream(caller, w, stream, o.outside(r.Context())))
	}
	return nil
}

// readArguments reads the parcel of a call. The gate stays closed while a long one arrives, so that the stub's next call does
// not pass it; the caller had all but the stream at hand when it began.
func (o *object) readArguments(r *http.Request) (*parcel, error) {
	whole, body, err := actor.BodyOf(r)
	if err != nil {
		return nil, err
	}
	if body == nil {
		body = io.NopCloser(bytes.NewReader(whole))
	}
	args, err := readParcel(body)
	if err == nil && args.streams() {
		args.stream = body
	}
	return args, err
}

// callMethod calls a method that is open to other objects. args makes the array of its arguments, and take reads its result.
func (o *object) callMethod(ctx context.Context, method string, args func() (engine.Value, error), take func(engine.Value) error) error {
	return o.handle(ctx, method, func(settled settled) error {
		list, err := args()
		if err != nil {
			return err
		}
		defer list.Free()
		name := o.vm.js.String(method)
		defer name.Free()
		return o.vm.call(o.vm.classes.rpc, engine.Undefined(), []engine.Value{o.this, name, list}, settled)
	}, take)
}
