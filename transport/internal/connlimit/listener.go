package connlimit

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// IsLocalHost reports whether the host of a Host header is this machine.
func IsLocalHost(hostPort string) bool {
	host := hostPort
	if h, _, err := net.SplitHostPort(hostPort); err == nil {
		host = h
	}
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.IsLoopback()
}

// listenerKey is of the address that a request's connection was accepted on.
type listenerKey struct{}

// WithListener returns the context of requests that are accepted on that address.
func WithListener(ctx context.Context, address net.Addr) context.Context {
	return context.WithValue(ctx, listenerKey{}, address)
}

// ListenerOf returns the address that a request's connection was accepted on. A server
// that is not ours, and has ours as a handler, tells the connection's own end.
func ListenerOf(ctx context.Context) net.Addr {
	if address, ok := ctx.Value(listenerKey{}).(net.Addr); ok {
		return address
	}
	address, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return address
}
