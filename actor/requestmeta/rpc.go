package requestmeta

import (
	"context"
	"net/http"
	"net/url"
)

// HeaderRPC has the method of a call by name, on its way to the object.
const HeaderRPC = "Holdfast-Rpc"

type rpcKey struct{}

// WithRPC returns a context whose requests call a method by its name. It is for hosts of classes
// whose objects speak a language of their own: what the bodies have is between the two of them.
// A Stub and an Object of package holdfast keep the name; no client can send one.
func WithRPC(ctx context.Context, method string) context.Context {
	return context.WithValue(ctx, rpcKey{}, method)
}

// RPCOf returns the method that a request calls by its name, as the object sees it; "" is an
// ordinary request.
func RPCOf(r *http.Request) string {
	method, err := url.PathUnescape(r.Header.Get(HeaderRPC))
	if err != nil {
		return ""
	}
	return method
}

// CleanCallHeader takes out of the header of a call what only nodes may say, but for the method
// that WithRPC has given to the caller's context.
func CleanCallHeader(h http.Header, caller context.Context) { //nolint:revive // the context is a value here
	DropReservedHeaders(h)
	if method, ok := caller.Value(rpcKey{}).(string); ok && method != "" {
		h.Set(HeaderRPC, url.PathEscape(method))
	}
}
