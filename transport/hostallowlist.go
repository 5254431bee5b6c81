package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// hostAllowlist protects against DNS rebinding. An attacker can point a domain at a private
// address, which makes the attacker's page same-origin with this server. The attack can be detected
// only from the Host header.
type hostAllowlist struct {
	any      bool
	exact    map[string]struct{}
	suffixes []string // ".example.com"
}

// newHostAllowlist parses --public-host values: "example.com", "*.example.com" or "*".
func newHostAllowlist(names []string) (h hostAllowlist, _ error) {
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
			errs = append(errs, fmt.Errorf("transport: host %q: want a name without scheme and port (app.example.com), "+
				"a wildcard (*.example.com), an IP address, or *", name))
		}
		if wild {
			h.suffixes = append(h.suffixes, "."+domain)
		} else {
			h.exact[plain] = struct{}{}
		}
	}
	return h, errors.Join(errs...)
}

// allows reports whether a listener accepts the Host header hostPort. An empty host is safe,
// because browsers always send a host. Non-TCP listeners are in-process and allow any host.
func (h *hostAllowlist) allows(hostPort string, listener net.Addr) bool {
	tcp, network := listener.(*net.TCPAddr)
	if h.any || !network || hostPort == "" || connlimit.IsLocalHost(hostPort) {
		return true
	}
	host := canonicalHost(hostPort)
	if _, ok := h.exact[host]; ok {
		return true
	}
	for _, domain := range h.suffixes {
		if strings.HasSuffix(host, domain) {
			return true
		}
	}
	return !tcp.IP.IsLoopback() && isPrivateName(host)
}

// isPrivateName reports whether host cannot be registered in the public DNS. That includes IP
// addresses, single labels and Kubernetes service names.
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

func canonicalHost(hostPort string) string {
	host := hostPort
	if h, _, err := net.SplitHostPort(hostPort); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// isDomain reports whether s is a valid lowercase domain name.
func isDomain(s string) bool {
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return true
}
