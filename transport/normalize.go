package transport

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/internal/urlpath"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// normalize gives the host, target and upgrade of r their one spelling, on which rules, routers and
// handlers agree whichever parser they use. It rejects a request that has none. It changes r's header,
// and copies r before any other change. With an error it returns r.
//
// Dot segments stay, because ".." is a valid name or key. A path that has one matches no prefix in a rule
// or a Worker's route.
func normalize(r *http.Request) (*http.Request, error) {
	switch r.Method {
	case http.MethodConnect, http.MethodTrace, "TRACK":
		return r, problem.ErrTunnel
	}
	host, ok := normalizeHost(r.Host)
	if !ok {
		return r, problem.ErrBadHost
	}
	u, err := normalizeTarget(r.URL)
	if err != nil {
		return r, err
	}
	if err := normalizeUpgrade(r); err != nil {
		return r, err
	}
	if u != r.URL || host != r.Host {
		r = r.WithContext(r.Context())
		r.Host, r.URL, r.RequestURI = host, u, u.RequestURI()
	}
	return r, nil
}

// normalizeHost returns a lowercase domain without a final dot, or an IP address in its standard form,
// with the port if there is one. The host may be empty, as in HTTP/1.0.
func normalizeHost(hostPort string) (_ string, ok bool) {
	name, port := hostPort, ""
	if i := strings.LastIndexByte(hostPort, ':'); i > strings.LastIndexByte(hostPort, ']') {
		name, port = hostPort[:i], hostPort[i:]
		if number, err := strconv.ParseUint(port[1:], 10, 16); err != nil || number == 0 || port[1] == '0' {
			return "", false
		}
	}
	normal := strings.TrimSuffix(strings.ToLower(name), ".")
	switch {
	case strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]"):
		ip, err := netip.ParseAddr(name[1 : len(name)-1])
		normal, ok = "["+ip.String()+"]", err == nil && ip.Is6() && ip.Zone() == ""
	case endsInNumber(normal): // URL parsers read such a name as an IPv4 address, in many notations
		ok = !strings.Contains(normal, ":") && net.ParseIP(normal) != nil
	default:
		ok = isDomain(normal) || hostPort == ""
	}
	if normal == name {
		return hostPort, ok
	}
	return normal + port, ok
}

// endsInNumber follows the WHATWG URL Standard, section 3.5. name is in lower case.
func endsInNumber(name string) bool {
	label := name[strings.LastIndexByte(name, '.')+1:]
	if digits, hex := strings.CutPrefix(label, "0x"); hex {
		return strings.Trim(digits, "0123456789abcdef") == ""
	}
	return label != "" && strings.Trim(label, "0123456789") == ""
}

// normalizeTarget returns a URL with only a normal path and a query. That is u itself if u is one.
func normalizeTarget(u *url.URL) (*url.URL, error) {
	// For an absolute URL, net/http has taken the request's host from it (RFC 9112, section 3.2.2).
	absolute := (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
	sent := u.RawPath // EscapedPath would decode %2F if the path also has a byte that needs an escape
	if decoded, err := url.PathUnescape(sent); err != nil || decoded != u.Path {
		sent = u.EscapedPath()
	}
	if absolute && sent == "" {
		sent = "/"
	}
	path, ok := urlpath.Normalize(sent)
	switch {
	case !ok || !strings.HasPrefix(path, "/") || u.Scheme+u.Host != "" && !absolute || strings.Contains(sent+u.RawQuery, "#"):
		return nil, problem.ErrBadTarget
	case path != sent && !strings.HasPrefix(sent, classPrefix(path)): // so that a proxy's rules need to match only one spelling
		return nil, problem.ErrBadTarget
	case !absolute && path == u.EscapedPath():
		return u, nil
	}
	return withPath(u, path), nil
}

// withPath returns a URL with a normal path and the query of u.
func withPath(u *url.URL, path string) *url.URL {
	next := &url.URL{RawQuery: u.RawQuery, ForceQuery: u.ForceQuery}
	if next.Path, _ = url.PathUnescape(path); next.EscapedPath() != path { // a normal path always decodes
		next.RawPath = path
	}
	return next
}

// normalizeUpgrade leaves the headers of a WebSocket handshake only on a request that is one. Handlers
// usually compare Upgrade with "websocket", and ignore Connection.
func normalizeUpgrade(r *http.Request) error {
	h := r.Header
	switch {
	case h["Upgrade"] == nil:
	case websocket.IsWebSocketUpgrade(r) && r.Method == http.MethodGet:
		h["Upgrade"], h["Connection"] = []string{"websocket"}, []string{"Upgrade"}
		return nil
	case strings.Contains(strings.ToLower(strings.Join(h["Upgrade"], ",")), "websocket"):
		return problem.ErrHandshake
	}
	delete(h, "Upgrade")
	delete(h, "Sec-Websocket-Protocol") // it may hold a token
	return nil
}
