package transport

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/rs/cors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// doorman looks at a request before anything is looked up or woken for it. Objects
// ask nobody who they are, so it keeps out what a browser sends for pages of others:
// they would act with the user's place in the network, and with the user's cookies.
type doorman struct {
	hosts   hostNames
	origins map[string]struct{} // trusted ones
	all     bool                // every origin is trusted
	writes  *http.CrossOriginProtection
	shares  *cors.Cors // nil: no other origin is trusted
}

// corsMaxAge is how long browsers may remember a preflight, in seconds. They take no more.
const corsMaxAge = 7200

func newDoorman(cfg *ServerConfig) (*doorman, error) {
	hosts, err := newHostNames(cfg.Hosts)
	d := &doorman{hosts: hosts, origins: make(map[string]struct{}), writes: http.NewCrossOriginProtection()}
	errs := []error{err}
	var origins []string
	for _, origin := range cfg.Origins {
		if origin == "*" {
			d.all = true
			continue
		}
		origin, err := canonicalOrigin(origin)
		if err == nil {
			err = d.writes.AddTrustedOrigin(origin)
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
		d.shares = cors.New(cors.Options{
			AllowedOrigins: origins,
			AllowedMethods: []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"},
			AllowedHeaders: []string{"*"},
			ExposedHeaders: []string{"*", "Retry-After", "Idempotency-Replayed"}, // with credentials * is no wildcard
			// Named pages may use the cookies of what stands in front.
			AllowCredentials:    !d.all,
			AllowPrivateNetwork: true,
			MaxAge:              corsMaxAge,
		})
	}
	return d, nil
}

// admit returns why a request is refused. One that is let in has lost what only nodes
// may say.
func (d *doorman) admit(r *http.Request) error {
	switch r.Method {
	case http.MethodConnect, http.MethodTrace, "TRACK":
		return problem.ErrTunnel
	}
	listener := connlimit.ListenerOf(r.Context())
	if !d.hosts.serve(r.Host, listener) {
		return problem.ErrHost
	}
	actor.DropReservedHeaders(r.Header)
	actor.DropReservedHeaders(r.Trailer)
	return nil
}

// admitPage returns why a request for an object is refused because of the page that sent it. A
// program in front of the objects is not asked for: it knows by itself whose pages may call it.
func (d *doorman) admitPage(r *http.Request) error {
	if !d.all && !d.originAllowed(r) {
		return problem.ErrOrigin
	}
	return nil
}

// originAllowed reports whether a request comes from a page of this server, from one of
// a trusted origin, or from no page. A page of anybody else may only lead its user here,
// by a link: it may neither write nor have anything loaded or framed in silence, and
// it opens no socket.
func (d *doorman) originAllowed(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if _, ok := d.origins[strings.ToLower(origin)]; ok {
		return true
	}
	if d.writes.Check(r) != nil {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return true // the browser knows better than a comparison of hosts, which a proxy may have changed
	case "cross-site":
		wholePage := r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
		return wholePage || origin == "" && d.refersToTrusted(r)
	}
	return origin == "" || isOwnOrigin(r, origin)
}

// refersToTrusted reports whether a trusted page loads what it does not read, such as
// an image: that comes without Origin. No page can name another one as its referrer.
func (d *doorman) refersToTrusted(r *http.Request) bool {
	u, err := url.Parse(r.Referer())
	if err != nil {
		return false
	}
	_, ok := d.origins[u.Scheme+"://"+u.Host]
	return ok
}

// isOwnOrigin reports whether a page of that origin came from here. The scheme is
// compared if it is known: a proxy that ends TLS may not tell.
func isOwnOrigin(r *http.Request, origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || !strings.EqualFold(u.Host, r.Host) {
		return false
	}
	scheme := forwardedScheme(r)
	return scheme == "" || strings.EqualFold(u.Scheme, scheme)
}

// forwardedScheme returns the scheme that the client used, as a proxy tells it, or "".
// No page of another origin can have its browser send this header.
func forwardedScheme(r *http.Request) string {
	scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",")
	return strings.TrimSpace(scheme)
}

// canonicalOrigin returns an origin as browsers write it.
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

// isPreflight reports whether a browser asks what a page may send. The answer is the
// door's, which knows the trusted origins, and no object is woken for it.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// dress adds to the head of an answer what browsers have to know: that its type is no
// guess, and whether the page that asked may read it. The object may expose headers of
// its own; who reads them is for the operator to say.
func (d *doorman) dress(h http.Header, r *http.Request) {
	h.Set("X-Content-Type-Options", "nosniff")
	if d.shares == nil {
		return
	}
	exposed := h.Values("Access-Control-Expose-Headers")
	h.Del("Access-Control-Expose-Headers")
	h.Del("Access-Control-Allow-Origin")
	h.Del("Access-Control-Allow-Credentials")
	d.shares.HandlerFunc(headerWriter(h), r)
	for _, names := range exposed {
		h.Add("Access-Control-Expose-Headers", names)
	}
}

// headerWriter is a ResponseWriter that takes nothing but a header.
type headerWriter http.Header

func (h headerWriter) Header() http.Header       { return http.Header(h) }
func (headerWriter) Write(p []byte) (int, error) { return len(p), nil }
func (headerWriter) WriteHeader(int)             {}
