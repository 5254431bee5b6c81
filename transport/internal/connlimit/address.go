package connlimit

import (
	"net"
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
