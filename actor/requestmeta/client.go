package requestmeta

import (
	"context"
	"net/netip"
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
