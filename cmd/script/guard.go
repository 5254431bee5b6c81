package script

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast"
)

// ownAddresses returns what tells whether an address is the node's own, which fetch must not reach: on this machine its ports,
// and any other port of an interface whose network is not allowed, since that may be a public one.
func ownAddresses(config *holdfast.Config, allow []netip.Prefix) func(netip.AddrPort) bool {
	listening := []string{config.HTTPAddr, config.AdminAddr}
	if c := config.Cluster; c != nil {
		listening = append(listening, c.PeerAddr, c.GossipAddr)
	}
	return func(target netip.AddrPort) bool {
		port := ":" + strconv.Itoa(int(target.Port()))
		own := slices.ContainsFunc(listening, func(address string) bool { return strings.HasSuffix(address, port) })
		allowed := slices.ContainsFunc(allow, func(network netip.Prefix) bool { return network.Contains(target.Addr()) })
		return (own || !allowed && !target.Addr().IsLoopback()) && isLocal(target.Addr())
	}
}

// isLocal reports whether an address leads to this machine.
func isLocal(ip netip.Addr) bool {
	interfaces, _ := net.InterfaceAddrs() // where they cannot be listed, the guard of private networks remains
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(interfaces, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
