package web

import (
	"net/netip"
	"strconv"
	"strings"
)

// plainURL splits an HTTP URL that is in its normal form already, as those of requests nearly always are. It reports false
// for all of which it is not sure: those are for the standard's parser, which is many times slower.
func plainURL(text string) (urlParts, bool) {
	scheme, rest, _ := strings.Cut(text, "://")
	slash := strings.IndexByte(rest, '/')
	if scheme != "http" && scheme != "https" || slash < 0 {
		return urlParts{}, false
	}
	host, target := rest[:slash], rest[slash:]
	name, port, hasPort := strings.Cut(host, ":")
	path, _, _ := strings.Cut(target, "?")
	search := target[len(path):]
	if !plainHost(name) || hasPort && !plainPort(port) || search == "?" || !consistsOf(target, "/-._~!$&()*+,;=:@%?") ||
		strings.Contains(path, "/.") || strings.Contains(path, "/%2") {
		return urlParts{}, false
	}
	return urlParts{text, text[:len(scheme)+1], "", "", host, name, port, path, search, "", text[:len(text)-len(target)]}, true
}

func plainHost(name string) bool {
	last := name[strings.LastIndexByte(name, '.')+1:]
	if last == "" || last[0] <= '9' { // the standard reads it as an address, in any of several notations
		address, err := netip.ParseAddr(name)
		return err == nil && address.Is4()
	}
	return consistsOf(name, "-.") && strings.ToLower(name) == name && !strings.Contains(name, "xn--")
}

func plainPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && port[0] != '0' && n != 80 && n != 443
}

// consistsOf reports whether s has only ASCII letters, digits and the given signs.
func consistsOf(s, signs string) bool {
	for i := range len(s) {
		if c := s[i]; (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && strings.IndexByte(signs, c) < 0 {
			return false
		}
	}
	return true
}
