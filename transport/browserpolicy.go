package transport

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/rs/cors"

	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// browserPolicy checks a request's host and origin before any object is activated. It
// prevents cross-site request forgery, in which another site's page sends requests with a visitor's
// cookies or from inside the visitor's private network.
type browserPolicy struct {
	hosts   hostAllowlist
	origins map[string]struct{} // trusted origins
	all     bool                // every origin is trusted
	csrf    *http.CrossOriginProtection
	cors    *cors.Cors // nil if no other origin is trusted
}

// corsMaxAge is how many seconds a browser may cache a preflight. This is Chromium's maximum.
const corsMaxAge = 7200

func newBrowserPolicy(cfg *ServerConfig) (*browserPolicy, error) {
	hosts, err := newHostAllowlist(cfg.Hosts)
	d := &browserPolicy{hosts: hosts, origins: make(map[string]struct{}), csrf: http.NewCrossOriginProtection()}
	errs := []error{err}
	var origins []string
	for _, origin := range cfg.Origins {
		if origin == "*" {
			d.all = true
			continue
		}
		origin, err := canonicalOrigin(origin)
		if err == nil {
			err = d.csrf.AddTrustedOrigin(origin)
		}
		errs = append(errs, err)
		d.origins[origin] = struct{}{}
		origins = append(origins, origin)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if d.all {
		origins = []string{"*"}
	}
	if len(origins) > 0 {
		d.cors = cors.New(cors.Options{
			AllowedOrigins: origins,
			AllowedMethods: []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"},
			AllowedHeaders: []string{"*"},
			// With credentials, browsers do not treat * as a wildcard.
			ExposedHeaders: []string{"*", "Retry-After", "Idempotency-Replayed", problem.Header, problem.HeaderSource, problem.HeaderTime},
			// Listed origins may send cookies, for example to an authenticating proxy.
			AllowCredentials:    !d.all,
			AllowPrivateNetwork: true,
			MaxAge:              corsMaxAge,
		})
	}
	return d, nil
}

// checkHost rejects a host name that an attacker may have pointed at this node.
func (p *browserPolicy) checkHost(r *http.Request) error {
	listener := connlimit.ListenerOf(r.Context())
	if !p.hosts.allows(r.Host, listener) {
		return problem.ErrHost
	}
	return nil
}

// checkOrigin rejects a cross-origin request to an object. It does not apply to handlers of ServerConfig.Route.
func (p *browserPolicy) checkOrigin(r *http.Request) error {
	if !p.all && !p.originAllowed(r) {
		return problem.ErrOrigin
	}
	return nil
}

// originAllowed reports whether a request is same-origin, from a trusted origin, or not from a
// browser. It also allows a user to follow a link from an untrusted site. Such a site may not send
// writes, embed a resource or open a WebSocket.
func (p *browserPolicy) originAllowed(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if _, ok := p.origins[strings.ToLower(origin)]; ok {
		return true
	}
	if p.csrf.Check(r) != nil {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return true // this header is more reliable than Host, which a proxy may rewrite
	case "cross-site":
		return isNavigation(r) || origin == "" && p.refersToTrusted(r)
	}
	return origin == "" || isOwnOrigin(r, origin)
}

// cookieAllowed is like originAllowed, but also excludes resources that an untrusted sibling domain
// embeds, because SameSite does not keep cookies out of those requests.
func (p *browserPolicy) cookieAllowed(r *http.Request) bool {
	embedded := r.Header.Get("Sec-Fetch-Site") == "same-site" && r.Header.Get("Origin") == "" && !isNavigation(r)
	return p.originAllowed(r) && (!embedded || p.refersToTrusted(r))
}

func isNavigation(r *http.Request) bool {
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// refersToTrusted reports whether the Referer is a trusted origin. Requests for embedded resources
// have no Origin header, and a page cannot forge its Referer.
func (p *browserPolicy) refersToTrusted(r *http.Request) bool {
	u, err := url.Parse(r.Referer())
	if err != nil {
		return false
	}
	_, ok := p.origins[u.Scheme+"://"+u.Host]
	return ok
}

// isOwnOrigin reports whether origin is this server. Schemes are compared only if the connection
// uses TLS or a proxy has set X-Forwarded-Proto.
func isOwnOrigin(r *http.Request, origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return false
	}
	if host, ok := normalizeHost(u.Host); !ok || host != r.Host {
		return false
	}
	scheme := forwardedScheme(r)
	if scheme == "" && r.TLS != nil {
		scheme = "https"
	}
	return scheme == "" || strings.EqualFold(u.Scheme, scheme)
}

// forwardedScheme returns X-Forwarded-Proto, or "". A foreign page cannot set this header.
func forwardedScheme(r *http.Request) string {
	scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",")
	return strings.TrimSpace(scheme)
}

// canonicalOrigin returns origin in the format that browsers send.
func canonicalOrigin(origin string) (string, error) {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme == "" || u.Host == "" || u.User != nil ||
		u.Path != "" || u.RawQuery != "" || u.Fragment != "" || strings.Contains(origin, "*") {
		return "", fmt.Errorf("transport: origin %q: want scheme and host as in https://app.example.com, or *", origin)
	}
	host := strings.ToLower(u.Host)
	switch u.Scheme {
	case "http":
		host = strings.TrimSuffix(host, ":80")
	case "https":
		host = strings.TrimSuffix(host, ":443")
	}
	return u.Scheme + "://" + host, nil
}

// isPreflight reports whether r is a CORS preflight, which the server handles without an object.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// setHeaders adds nosniff and the CORS headers to a response. An object may expose more headers,
// but only the operator decides which origins are allowed.
func (p *browserPolicy) setHeaders(h http.Header, r *http.Request) {
	h.Set("X-Content-Type-Options", "nosniff")
	if p.cors == nil {
		return
	}
	exposed := h.Values("Access-Control-Expose-Headers")
	h.Del("Access-Control-Expose-Headers")
	h.Del("Access-Control-Allow-Origin")
	h.Del("Access-Control-Allow-Credentials")
	p.cors.HandlerFunc(headerOnlyWriter(h), r)
	for _, names := range exposed {
		h.Add("Access-Control-Expose-Headers", names)
	}
}

type headerOnlyWriter http.Header

func (h headerOnlyWriter) Header() http.Header       { return http.Header(h) }
func (headerOnlyWriter) Write(p []byte) (int, error) { return len(p), nil }
func (headerOnlyWriter) WriteHeader(int)             {}
