package requestmeta

import (
	"context"
	"net/http"
	"net/url"
)

// HeaderRPC carries the method name of an RPC.
const HeaderRPC = "Holdfast-Rpc"

type rpcKey struct{}

// WithRPC marks requests with the returned context as RPCs of the named method. Caller and callee
// agree on the body's encoding. Stubs and holdfast.Object transmit the name; clients cannot.
func WithRPC(ctx context.Context, method string) context.Context {
	return context.WithValue(ctx, rpcKey{}, method)
}

// RPCOf returns the RPC method of a request, or "" for an ordinary request.
func RPCOf(r *http.Request) string {
	method, err := url.PathUnescape(r.Header.Get(HeaderRPC))
	if err != nil {
		return ""
	}
	return method
}

// CleanCallHeader deletes the reserved headers of an outgoing call, and then sets HeaderRPC if the
// caller's context names a method.
func CleanCallHeader(h http.Header, caller context.Context) { //nolint:revive // the context is a value here
	DropReservedHeaders(h)
	if method, ok := caller.Value(rpcKey{}).(string); ok && method != "" {
		h.Set(HeaderRPC, url.PathEscape(method))
	}
}
