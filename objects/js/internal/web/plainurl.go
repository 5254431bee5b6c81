package web

import (
	"net/netip"
	"strconv"
	"strings"
)

// splitURL is the fast path for HTTP URLs that are already normalized, as nearly all request URLs
// are. When in doubt it returns false, and the caller uses the much slower full parser.
func splitURL(text string) (urlParts, bool) {
	scheme, rest, _ := strings.Cut(text, "://")
	slash := strings.IndexByte(rest, '/')
	if scheme != "http" && scheme != "https" || slash < 0 {
		return urlParts{}, false
	}
	host, target := rest[:slash], rest[slash:]
	name, port, hasPort := strings.Cut(host, ":")
	path, _, _ := strings.Cut(target, "?")
	search := target[len(path):]
	if !isNormalHost(name) || hasPort && !isNormalPort(port) || search == "?" || !consistsOf(target, "/-._~!$&()*+,;=:@%?") ||
		strings.Contains(path, "/.") || strings.Contains(path, "/%2") {
		return urlParts{}, false
	}
	return urlParts{text, text[:len(scheme)+1], "", "", host, name, port, path, search, "", text[:len(text)-len(target)]}, true
}

func isNormalHost(name string) bool {
	last := name[strings.LastIndexByte(name, '.')+1:]
	if last == "" || last[0] <= '9' { // the URL Standard parses such a host as IPv4, in several notations
		address, err := netip.ParseAddr(name)
		return err == nil && address.Is4()
	}
	return consistsOf(name, "-.") && strings.ToLower(name) == name && !strings.Contains(name, "xn--")
}

func isNormalPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && port[0] != '0' && n != 80 && n != 443
}

// consistsOf reports whether s contains only ASCII letters, digits and the given punctuation.
func consistsOf(s, punctuation string) bool {
	for i := range len(s) {
		if c := s[i]; (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && strings.IndexByte(punctuation, c) < 0 {
			return false
		}
	}
	return true
}
