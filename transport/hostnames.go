package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// hostNames are the names under which a server serves clients. A page can make its
// own name mean any address, also 127.0.0.1 or one in a private network, and is
// then of the same origin as what answers there (DNS rebinding). Only the name in
// Host gives it away.
type hostNames struct {
	any    bool
	exact  map[string]struct{}
	within []string // ".example.com"
}

// newHostNames takes names as in --public-host: "example.com", "*.example.com" for all
// below it, or "*".
func newHostNames(names []string) (h hostNames, _ error) {
	var errs []error
	h.exact = make(map[string]struct{}, len(names))
	for _, name := range names {
		if name == "*" {
			h.any = true
			continue
		}
		plain := strings.ToLower(name)
		domain, wild := strings.CutPrefix(plain, "*.")
		if _, err := netip.ParseAddr(plain); err != nil && !isDomain(domain) {
			errs = append(errs, fmt.Errorf("transport: host %q: want a name without scheme and port as in app.example.com, one for "+
				"all below it as in *.example.com, an IP address, or *", name))
		}
		if wild {
			h.within = append(h.within, "."+domain)
		} else {
			h.exact[plain] = struct{}{}
		}
	}
	return h, errors.Join(errs...)
}

// serve reports whether a listener serves requests for hostPort. A request without a
// host comes from no browser, and a listener that is not TCP is of this process.
func (h *hostNames) serve(hostPort string, listener net.Addr) bool {
	tcp, network := listener.(*net.TCPAddr)
	if h.any || !network || hostPort == "" || connlimit.IsLocalHost(hostPort) {
		return true
	}
	host := canonicalHost(hostPort)
	if _, ok := h.exact[host]; ok {
		return true
	}
	for _, domain := range h.within {
		if strings.HasSuffix(host, domain) {
			return true
		}
	}
	return !tcp.IP.IsLoopback() && isPrivateName(host)
}

// isPrivateName reports whether no stranger can have the name: it is an address, has
// one label only, or is in a domain that is given to nobody in the public DNS. Kubernetes
// has its services under svc and cluster.local.
func isPrivateName(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") {
		return true
	}
	for _, domain := range [...]string{".local", ".internal", ".home.arpa", ".svc"} {
		if strings.HasSuffix(host, domain) {
			return true
		}
	}
	return false
}

// canonicalHost returns the host of a Host header in the one form in which hosts are
// compared.
func canonicalHost(hostPort string) string {
	host := hostPort
	if h, _, err := net.SplitHostPort(hostPort); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// isDomain reports whether s can stand in a Host header as a name.
func isDomain(s string) bool {
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return true
}
