package javascript

import (
	"net"
	"net/http"
	"slices"
	"strings"
)

// routes select the requests that a Worker gets. An empty list matches all requests.
type routes []routePattern

// routePattern is a Wrangler route, such as example.com/chat/* or *.example.com/*.
type routePattern struct {
	host, path string
}

func newRoutes(patterns []string) routes {
	all := make(routes, len(patterns))
	for i, p := range patterns {
		host, path, found := strings.Cut(p, "/")
		all[i] = routePattern{host: strings.ToLower(host), path: "/" + path}
		if !found { // a custom domain
			all[i].path = "/*"
		}
	}
	return all
}

// match returns the length of the longest matching route, 0 if there are no routes, or -1 if none
// matches.
func (all routes) match(r *http.Request) int {
	if len(all) == 0 {
		return 0
	}
	host := strings.ToLower(r.Host)
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	longest := -1
	for _, p := range all {
		if p.matchHost(host) && p.matchPath(r.URL.EscapedPath()) {
			longest = max(longest, len(p.host)+len(p.path))
		}
	}
	return longest
}

// matchHost follows Cloudflare: *example.com matches the domain and its subdomains, *.example.com
// only the subdomains.
func (p routePattern) matchHost(host string) bool {
	suffix, wild := strings.CutPrefix(p.host, "*")
	if !wild {
		return host == p.host
	}
	return strings.HasSuffix(host, suffix) && (suffix == "" || suffix[0] == '.' || host == suffix || strings.HasSuffix(host, "."+suffix))
}

func (p routePattern) matchPath(path string) bool {
	if prefix, wild := strings.CutSuffix(p.path, "*"); wild {
		return strings.HasPrefix(path, prefix)
	}
	return path == p.path
}

// routeReservation holds the routes and classes of a project that failed to load, so that no other
// project gets its requests. Whether the project has a Worker is unknown.
type routeReservation struct {
	routes  routes
	classes []string
}

// covers reports whether the request may belong to the project, given that another project matches
// it with a route of that length.
func (c routeReservation) covers(r *http.Request, length int) bool {
	own := c.routes.match(r)
	return own > length || own == length && own > 0 || slices.Contains(c.classes, objectClass(r.URL.EscapedPath()))
}
