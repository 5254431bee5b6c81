package connlimit

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// ClientAddress returns the key for per-client limits: the IPv4 address or the IPv6 /64 prefix.
func ClientAddress(ip netip.Addr) netip.Addr {
	ip = ip.Unmap().WithZone("")
	if !ip.Is6() {
		return ip
	}
	const network = 64
	prefix, _ := ip.Prefix(network) // cannot fail
	return prefix.Addr()
}

// AddressOf returns the IP address of one end of a connection, or the zero value if
// it has none.
func AddressOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return ParseAddress(a.String())
}

// ParseAddress parses an IP address with an optional port. It returns the zero value on failure.
func ParseAddress(text string) netip.Addr {
	text = strings.TrimSpace(text)
	if both, err := netip.ParseAddrPort(text); err == nil {
		return both.Addr().Unmap()
	}
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil {
		return netip.Addr{}
	}
	return ip.Unmap()
}

// RemoteAddr returns the connection's remote address, or "".
func RemoteAddr(conn net.Conn) string {
	if a := conn.RemoteAddr(); a != nil {
		return a.String()
	}
	return ""
}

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

type listenerContextKey struct{}

// WithListener stores the listener's address in ctx.
func WithListener(ctx context.Context, address net.Addr) context.Context {
	return context.WithValue(ctx, listenerContextKey{}, address)
}

// ListenerOf returns the address stored by WithListener, or else the connection's local address.
func ListenerOf(ctx context.Context) net.Addr {
	if address, ok := ctx.Value(listenerContextKey{}).(net.Addr); ok {
		return address
	}
	address, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return address
}
