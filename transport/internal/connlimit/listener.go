package connlimit

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// IsLocalHost reports whether a Host header names localhost or a loopback address.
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

type listenerKey struct{}

// WithListener stores the listener's address in ctx.
func WithListener(ctx context.Context, address net.Addr) context.Context {
	return context.WithValue(ctx, listenerKey{}, address)
}

// ListenerOf returns the address stored by WithListener, or else the connection's local address.
func ListenerOf(ctx context.Context) net.Addr {
	if address, ok := ctx.Value(listenerKey{}).(net.Addr); ok {
		return address
	}
	address, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return address
}
