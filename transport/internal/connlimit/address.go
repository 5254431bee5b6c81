package connlimit

import (
	"net"
	"net/netip"
	"strings"
)

// ClientAddress returns the address by which a client is counted, see actor.ClientOf.
func ClientAddress(ip netip.Addr) netip.Addr {
	ip = ip.Unmap().WithZone("")
	if !ip.Is6() {
		return ip
	}
	const network = 64
	prefix, _ := ip.Prefix(network) // a valid length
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

// ParseAddress reads an address as it stands in headers and in Request.RemoteAddr,
// with a port or without.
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

// PeerOf returns the address of a connection's other end, "" if it has none.
func PeerOf(conn net.Conn) string {
	if a := conn.RemoteAddr(); a != nil {
		return a.String()
	}
	return ""
}
