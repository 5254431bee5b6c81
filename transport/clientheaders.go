package transport

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// isProxyHeader reports whether applications believe a header because they expect a proxy or Cloudflare
// to have set it. name is in canonical form.
func isProxyHeader(name string) bool {
	switch name {
	case "Forwarded", "X-Real-Ip", "X-Client-Ip", "True-Client-Ip", // the client
		"X-Original-Url", "X-Rewrite-Url", "X-Http-Method", "X-Http-Method-Override", "X-Method-Override": // what rules have checked
		return true
	}
	return strings.HasPrefix(name, "X-Forwarded-") || strings.HasPrefix(name, "Cf-")
}

// parseTrustedHeaders returns the canonical forms of header names.
func parseTrustedHeaders(cfg *ServerConfig) (names []string, _ error) {
	var errs []error
	if len(cfg.TrustedHeaders) > 0 && len(cfg.TrustedProxies) == 0 {
		errs = append(errs, errors.New("transport: trusted headers require trusted proxies"))
	}
	for _, text := range cfg.TrustedHeaders {
		name := http.CanonicalHeaderKey(text)
		if !httpguts.ValidHeaderFieldName(name) || requestmeta.IsRuntimeHeader(name) {
			errs = append(errs, fmt.Errorf("transport: trusted header %q: want the name of a header that a proxy sets", text))
		}
		names = append(names, name)
	}
	return names, errors.Join(errs...)
}

// dropUntrustedHeaders removes the headers that the runtime or an application would believe although
// the client has chosen them. A proxy passes on whatever it does not set itself, so only the trusted
// headers of a trusted proxy are kept. X-Forwarded-Proto is then set if the client is known to use TLS.
func (c *clientRequest) dropUntrustedHeaders(r *http.Request) {
	s := c.server
	fromProxy := s.proxies.containsPeer(c.request.RemoteAddr)
	secure := r.TLS != nil || fromProxy && strings.EqualFold(forwardedScheme(r), "https")
	for name := range r.Header {
		drop := requestmeta.IsRuntimeHeader(name) || isProxyHeader(name)
		if slices.Contains(s.trustedHeaders, name) {
			drop = !fromProxy
		}
		if drop {
			delete(r.Header, name)
		}
	}
	requestmeta.DropReservedHeaders(r.Trailer)
	if secure {
		r.Header["X-Forwarded-Proto"] = []string{"https"}
	}
}
