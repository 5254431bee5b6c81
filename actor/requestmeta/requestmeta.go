package requestmeta

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

type clientKey struct{}

// WithClientIP returns a context that carries the client's address. The public listener sets it,
// and the peer listener restores it for forwarded requests.
func WithClientIP(ctx context.Context, client netip.Addr) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// ClientIP returns the address to which per-client limits apply: an IPv4 address, or the /64 prefix
// of an IPv6 address. It is zero for object calls and unknown clients.
func ClientIP(ctx context.Context) netip.Addr {
	client, _ := ctx.Value(clientKey{}).(netip.Addr)
	return client
}

// IdentityKey is the context key of actor.IdentityOf. The runtime's own contexts answer to it.
type IdentityKey struct{}

// reservedPrefix starts the names of headers that only nodes may set.
const reservedPrefix = "Holdfast-"

// IsReservedHeader reports whether clients and classes are forbidden to set a header or trailer.
func IsReservedHeader(name string) bool {
	name = strings.TrimPrefix(name, http.TrailerPrefix)
	return len(name) >= len(reservedPrefix) && strings.EqualFold(name[:len(reservedPrefix)], reservedPrefix)
}

// ScriptPrefix starts the names of the headers that the JavaScript runtime adds to calls between objects.
// Unlike reserved headers, they pass through stubs.
const ScriptPrefix = "Js-"

// IsRuntimeHeader reports whether the runtime believes a request header, which a client therefore must
// not be able to set. name is in canonical form.
func IsRuntimeHeader(name string) bool {
	return IsReservedHeader(name) || strings.HasPrefix(name, ScriptPrefix)
}

// DropReservedHeaders deletes all reserved headers from h.
func DropReservedHeaders(h http.Header) {
	for name := range h {
		if IsReservedHeader(name) {
			delete(h, name)
		}
	}
}

// HeaderRPC carries the method name of an RPC.
const HeaderRPC = "Holdfast-Rpc"

type rpcKey struct{}

// WithRPC returns a context that marks a request as an RPC of the named method. The body's encoding is
// up to caller and callee. Only stubs and holdfast.Object can send a method name; clients cannot.
func WithRPC(ctx context.Context, method string) context.Context {
	return context.WithValue(ctx, rpcKey{}, method)
}

// RPCMethod returns the method that WithRPC has put into ctx, or "".
func RPCMethod(ctx context.Context) string {
	method, _ := ctx.Value(rpcKey{}).(string)
	return method
}

// RPCOf returns the RPC method of a request, or "" for an ordinary request.
func RPCOf(r *http.Request) string {
	method, err := url.PathUnescape(r.Header.Get(HeaderRPC))
	if err != nil {
		return ""
	}
	return method
}

// FollowUpPrefix starts the RPC methods that continue an earlier call. They refer to the memory of the
// activation that served that call, so a reload does not hold them back for the next activation.
const FollowUpPrefix = "#"

// IsFollowUp reports whether r is an RPC whose method starts with FollowUpPrefix.
func IsFollowUp(r *http.Request) bool {
	const escapedPrefix = "%23"
	method := r.Header[HeaderRPC]
	return len(method) > 0 && strings.HasPrefix(method[0], escapedPrefix)
}

// HeaderIdempotencyKey carries the idempotency key of a client's request. On a call it is an ordinary header.
const HeaderIdempotencyKey = "Idempotency-Key"

// HeaderCallKey carries the idempotency key of a call, and overrides HeaderIdempotencyKey even if it is empty.
const HeaderCallKey = "Holdfast-Call-Key"

type callKeyKey struct{}

// WithCallKey implements actor.WithIdempotencyKey.
func WithCallKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, callKeyKey{}, key)
}

// CallKey returns the key that WithCallKey has put into ctx, or "".
func CallKey(ctx context.Context) string {
	key, _ := ctx.Value(callKeyKey{}).(string)
	return key
}

type repeatableKey struct{}

// WithRepeatable implements actor.Repeatable.
func WithRepeatable(ctx context.Context) context.Context {
	return context.WithValue(ctx, repeatableKey{}, true)
}

// IsRepeatable reports whether ctx comes from WithRepeatable.
func IsRepeatable(ctx context.Context) bool { return ctx.Value(repeatableKey{}) != nil }

// CallKeyOf returns the key in HeaderCallKey, and whether r has that header.
func CallKeyOf(r *http.Request) (key string, ok bool) {
	values := r.Header[HeaderCallKey]
	if len(values) == 0 {
		return "", false
	}
	key, _ = url.PathUnescape(values[0]) // only CleanCallHeader sets it
	return key, true
}

// CleanCallHeader deletes the reserved headers of an outgoing call, and then sets those that carry its
// RPC method and idempotency key. ctx is the caller's context, and request that of the call's request.
func CleanCallHeader(ctx, request context.Context, h http.Header) {
	DropReservedHeaders(h)
	if method := RPCMethod(request); method != "" {
		h.Set(HeaderRPC, url.PathEscape(method))
	}
	if key := cmp.Or(CallKey(request), CallKey(ctx)); key != "" || h[HeaderIdempotencyKey] != nil {
		h.Set(HeaderCallKey, url.PathEscape(key))
	}
}

// HeaderDelivery marks a request that carries durable calls. The host answers it, and no class sees it.
const HeaderDelivery = "Holdfast-Delivery"

// IsDelivery reports whether r has HeaderDelivery.
func IsDelivery(r *http.Request) bool { return r.Header[HeaderDelivery] != nil }

// HeaderChannel marks the handshake of a gateway's upstream socket, and holds the escaped name of the
// channel. The host answers it, and no class sees it.
const HeaderChannel = "Holdfast-Channel"

// HeaderProblem holds the code of an error response that comes from the runtime, not from a class.
const HeaderProblem = "Holdfast-Problem"

// ObjectWriter is the response writer that an object gets.
type ObjectWriter interface {
	// MarkProblem adds HeaderProblem to the response. It must be called before WriteHeader.
	MarkProblem(code string)
	// RetractUpgradeError discards the response if the handler has had no effect and has failed because
	// the request is not a WebSocket upgrade. It reports whether it has done so.
	RetractUpgradeError() bool
}

// MarkProblem marks the response that is about to be written as an error of the runtime.
func MarkProblem(w http.ResponseWriter, code string) {
	if object, ok := w.(ObjectWriter); ok {
		object.MarkProblem(code)
	} else {
		w.Header().Set(HeaderProblem, code)
	}
}
