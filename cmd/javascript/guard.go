package javascript

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast"
)

// ownAddresses returns a predicate for the addresses of this machine that fetch must not reach: the
// node's listeners, and all ports of a non-loopback interface outside of allow, which may have a
// public address.
func ownAddresses(config *holdfast.Config, allow []netip.Prefix) func(netip.AddrPort) bool {
	listeners := []string{config.HTTPAddr, config.AdminAddr}
	if c := config.Cluster; c != nil {
		listeners = append(listeners, c.PeerAddr, c.GossipAddr)
	}
	return func(target netip.AddrPort) bool {
		port := ":" + strconv.Itoa(int(target.Port()))
		own := slices.ContainsFunc(listeners, func(address string) bool { return strings.HasSuffix(address, port) })
		allowed := slices.ContainsFunc(allow, func(network netip.Prefix) bool { return network.Contains(target.Addr()) })
		return (own || !allowed && !target.Addr().IsLoopback()) && isLocal(target.Addr())
	}
}

// isLocal reports whether ip belongs to this machine.
func isLocal(ip netip.Addr) bool {
	interfaces, _ := net.InterfaceAddrs() // on failure, private networks are still blocked
	return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(interfaces, func(address net.Addr) bool {
		network, ok := address.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
