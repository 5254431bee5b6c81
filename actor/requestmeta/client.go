package requestmeta

import (
	"context"
	"net/netip"
)

type clientKey struct{}

// WithClientIP notes for whom a call is made, see ClientOf. The door does so for
// each call, and so does a node that runs calls for another one.
func WithClientIP(ctx context.Context, client netip.Addr) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// ClientIP returns the address of the client that made a call: an IPv4 address, or
// the first 64 bits of an IPv6 one, since a client that has one of those has them all. It
// is what bounds for each client go by. It is the zero value if it is not known, and
// for calls of objects.
func ClientIP(ctx context.Context) netip.Addr {
	client, _ := ctx.Value(clientKey{}).(netip.Addr)
	return client
}
