package transport

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// networks is a set of IP addresses.
type networks []netip.Prefix

// parseNetworks parses IP addresses and CIDR ranges. setting names them in errors.
func parseNetworks(setting string, texts []string) (p networks, _ error) {
	var errs []error
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if ip, bad := netip.ParseAddr(text); bad == nil {
			network, err = netip.PrefixFrom(ip, ip.BitLen()), nil
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("transport: %s %q: want an IP address or a CIDR range such as 10.0.0.0/8", setting, text))
		}
		p = append(p, network.Masked())
	}
	return p, errors.Join(errs...)
}

func (p networks) contains(ip netip.Addr) bool {
	return slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(ip) })
}

// trustedProxies lists the reverse proxies that are trusted to report a client's IP address.
type trustedProxies struct{ networks }

func parseTrustedProxies(texts []string) (trustedProxies, error) {
	p, err := parseNetworks("trusted proxy", texts)
	return trustedProxies{p}, err
}

// containsPeer reports whether a connection from host:port is that of a trusted proxy.
func (p trustedProxies) containsPeer(address string) bool {
	return len(p.networks) > 0 && p.contains(connlimit.ParseAddress(address))
}

// clientIP returns the rightmost forwarded address that is not a trusted proxy, or the zero value.
// Addresses further left may be forged.
//
// X-Forwarded-For takes precedence, because most proxies set it and pass a client's Forwarded
// header through unchanged.
func (p trustedProxies) clientIP(h http.Header) netip.Addr {
	hops, read := h["X-Forwarded-For"], connlimit.ParseAddress
	if len(hops) == 0 {
		hops, read = h["Forwarded"], parseForwarded
	}
	for _, line := range slices.Backward(hops) {
		for rest, more := line, true; more; {
			hop := rest
			if at := strings.LastIndexByte(rest, ','); at >= 0 {
				hop, rest = rest[at+1:], rest[:at]
			} else {
				more = false
			}
			if ip := read(hop); !p.contains(ip) {
				return ip
			}
		}
	}
	return netip.Addr{}
}

// parseForwarded reads one hop of RFC 7239: for="[2001:db8::1]:4711";proto=https.
func parseForwarded(hop string) netip.Addr {
	for pair := range strings.SplitSeq(hop, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(pair), "=")
		if strings.EqualFold(name, "for") {
			return connlimit.ParseAddress(strings.Trim(value, `"`))
		}
	}
	return netip.Addr{}
}

// withClientIP attributes a request from a trusted proxy to the original client.
func (p trustedProxies) withClientIP(r *http.Request) *http.Request {
	if !p.containsPeer(r.RemoteAddr) {
		return r
	}
	ip := p.clientIP(r.Header)
	if !ip.IsValid() {
		return r
	}
	r = r.WithContext(requestmeta.WithClientIP(r.Context(), connlimit.ClientAddress(ip)))
	r.RemoteAddr = netip.AddrPortFrom(ip, 0).String() // the port is unknown
	return r
}
