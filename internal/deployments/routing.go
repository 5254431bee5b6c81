package deployments

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// route returns the handler for a request on the public listener, or nil if the node should serve
// the request itself. The node serves Go classes, classes without a Worker, and requests that match
// no Worker's routes.
func (h *ScriptHost) route(r *http.Request) http.Handler {
	class := objectClass(r.URL.EscapedPath())
	if _, native := h.goClasses[class]; native {
		return nil
	}
	notReady := transport.Rejection{Handler: http.HandlerFunc(serveNotReady)}
	if !h.awaitReady(r.Context()) {
		return notReady
	}
	reserved := *h.reserved.Load() // read before calling match, or a project that becomes active in between would be missed
	now, length := h.match(r)
	failed := slices.IndexFunc(reserved, func(c routeReservation) bool { return c.covers(r, length) })
	switch {
	case class != "" && h.exposesClass(class) && idempotency.IsRetry(r) && h.recentlyRemovedWorker():
		return http.HandlerFunc(serveNotReady) // the node refuses to pass on a retry, so this handler does not run
	case class != "" && h.exposesClass(class):
		return nil
	case failed >= 0 && reserved[failed].broken:
		return transport.Rejection{Handler: http.HandlerFunc(serveBroken)}
	case failed >= 0:
		return notReady
	case length < 0:
		return nil
	}
	key, project := rolloutKey(r), now.release.bundle.Script
	handler := now.releaseFor(key).script.Files(r)
	if handler == nil {
		handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.serveWorker(w, r, project, key) })
	}
	return transport.Worker{Name: project, Handler: handler}
}

// exposesClass reports whether a project without a Worker has the class.
func (h *ScriptHost) exposesClass(class string) bool {
	return slices.ContainsFunc(*h.active.Load(), func(r runningReleases) bool {
		return r.release.exposesClasses() && slices.Contains(r.release.bundle.Classes(), class)
	})
}

// recentlyRemovedWorker reports whether the first attempt of a retried request may have gone through a
// Worker, in which case the object has no record of it.
func (h *ScriptHost) recentlyRemovedWorker() bool {
	at := h.workerRemoved.Load()
	return at != nil && time.Since(*at) < idempotency.RetryWindow
}

// awaitReady waits up to readyTimeout for the first projects to be activated.
func (h *ScriptHost) awaitReady(ctx context.Context) bool {
	if h.isReady() {
		return true
	}
	timeout := time.NewTimer(readyTimeout)
	defer timeout.Stop()
	select {
	case <-h.ready:
		return true
	case <-timeout.C:
	case <-ctx.Done():
	}
	return false
}

func serveNotReady(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Retry-After", "1")
	writeError(w, r, http.StatusServiceUnavailable, "starting", "This node has not loaded the script yet. The request did not run; retry it.")
}

func serveBroken(w http.ResponseWriter, r *http.Request) {
	writeError(w, r, http.StatusServiceUnavailable, "project_broken",
		"The deployed project cannot be loaded, and the request did not run. 'holdfast status' tells the operator why.")
}

func writeError(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(problem.Header, code)
	w.WriteHeader(status)
	detail := problem.Detail{Code: code, Message: message, TraceID: tracing.SpanOf(r.Context()).TraceID()}
	_, _ = w.Write(problem.Response{Error: detail}.JSON()) // the client may be gone
}

// match returns the project whose Worker has the longest route matching r. It also returns the
// route's length; see routePatterns.match.
func (h *ScriptHost) match(r *http.Request) (best runningReleases, length int) {
	length = -1
	for _, candidate := range *h.active.Load() {
		if n := candidate.release.routes.match(r); candidate.release.servesRequests() && n > length {
			best, length = candidate, n
		}
	}
	return best, length
}

// versionKeyHeader pins a client to one version during a gradual rollout.
const versionKeyHeader = "Cloudflare-Workers-Version-Key"

// rolloutKey returns the key that selects the version for a request.
func rolloutKey(r *http.Request) []byte {
	if key := r.Header.Get(versionKeyHeader); key != "" {
		return []byte(key)
	}
	return randomRolloutKey()
}

func randomRolloutKey() []byte { return binary.BigEndian.AppendUint64(nil, rand.Uint64()) }

// serveWorker serves a request that the rules have allowed for a project.
func (h *ScriptHost) serveWorker(w http.ResponseWriter, r *http.Request, project string, key []byte) {
	for {
		now, length := h.match(r)
		if length < 0 || now.release.bundle.Script != project { // a deployment has just changed the route
			serveNotReady(w, r)
			return
		}
		if now.releaseFor(key).serve(w, r, objectResolver{h.node}) {
			return
		}
	}
}

// serve passes a request to the Worker. It returns false if the release is closed.
func (r *loadedRelease) serve(w http.ResponseWriter, request *http.Request, objects js.ObjectResolver) bool {
	if !r.beginRequest() {
		return false
	}
	defer r.requests.Done()
	r.script.ServeWorker(w, request, objects)
	return true
}

// objectClass returns the class in an object's URL path, or "" for any other path.
func objectClass(path string) string {
	for _, prefix := range []string{"/objects/", "/ids/"} {
		if rest, ok := strings.CutPrefix(path, prefix); ok {
			class, _, _ := strings.Cut(rest, "/")
			return class
		}
	}
	return ""
}

// objectResolver gives Workers access to the cluster's objects.
type objectResolver struct{ node *holdfast.Node }

// Object implements js.ObjectResolver.
func (o objectResolver) Object(class, name, id string) (js.ObjectHandle, error) {
	var object *holdfast.Object
	switch {
	case name != "":
		object = o.node.Object(class, name)
	case id != "":
		object = o.node.ObjectByID(class, id)
	default:
		object = o.node.NewObject(class)
	}
	if err := object.Err(); err != nil {
		return nil, err
	}
	return object, nil
}

// routePatterns select the requests that a Worker gets. An empty list matches all requests.
type routePatterns []routePattern

// routePattern is a Wrangler route, such as example.com/chat/* or *.example.com/*.
type routePattern struct {
	host, path string
}

func newRoutes(patterns []string) routePatterns {
	all := make(routePatterns, len(patterns))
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
func (all routePatterns) match(r *http.Request) int {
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

// matchPath takes a normalized path. The Worker's URL parser would resolve a ".." segment, possibly to a
// path outside the route.
func (p routePattern) matchPath(path string) bool {
	if prefix, wild := strings.CutSuffix(p.path, "*"); wild {
		return strings.HasPrefix(path, prefix) && (prefix == "/" || !strings.Contains(path+"/", "/../"))
	}
	return path == p.path
}

// routeReservation holds the routes and classes of a project that failed to load, so that other
// projects do not receive its requests. A project is reached by route if it has a Worker, and by
// class otherwise. Without loading it, the node cannot tell which, so it reserves both.
type routeReservation struct {
	project string
	broken  bool // the project will not load until an operator acts
	private bool // no request belongs to the project
	routes  routePatterns
	classes []string
}

func newRouteReservation(project string, public *PublicRoutes, broken bool) routeReservation {
	c := routeReservation{project: project, broken: broken, private: public == nil}
	if public != nil {
		c.routes, c.classes = newRoutes(public.Routes), public.Classes
	}
	return c
}

// covers reports whether r may belong to the project that failed to load. length is the length of
// the best matching route among the running projects.
func (c routeReservation) covers(r *http.Request, length int) bool {
	if c.private {
		return false
	}
	own := c.routes.match(r)
	return own > length || own == length && own > 0 || slices.Contains(c.classes, objectClass(r.URL.EscapedPath()))
}

// runningReleases is the running code of a project: one release, or two with the same classes during a
// gradual rollout.
type runningReleases struct {
	release *loadedRelease
	stable  *loadedRelease // nil unless the rollout is gradual
	percent int            // percentage of keys that get the new release in a gradual rollout
}

// keepsWorkerIn reports whether the project has a Worker in next.
func (r runningReleases) keepsWorkerIn(next []runningReleases) bool {
	return slices.ContainsFunc(next, func(n runningReleases) bool {
		return n.release.bundle.Script == r.release.bundle.Script && n.release.servesRequests()
	})
}

// releaseFor selects the release for an object ID or a request key. Raising the percentage never
// moves a key back to the stable release.
func (r runningReleases) releaseFor(key []byte) *loadedRelease {
	if r.stable == nil {
		return r.release
	}
	h := fnv.New64a()
	_, _ = h.Write(key) // never fails
	if int(h.Sum64()%100) < r.percent {
		return r.release
	}
	return r.stable
}

// classes returns the project's classes by their qualified names.
func (r runningReleases) classes() map[string]actor.Class {
	classes := r.release.script.Classes()
	if r.stable == nil {
		return classes
	}
	for name, older := range r.stable.script.Classes() {
		newer := classes[name]
		either := newer
		either.HandlerTimeout = max(newer.HandlerTimeout, older.HandlerTimeout)
		either.PrivateTables = slices.Concat(newer.PrivateTables, older.PrivateTables)
		if older.Alias == "" { // the stable version relies on its Worker for access control, so do not expose the class
			either.Alias = ""
		}
		either.New = func(ctx context.Context, state actor.State) (http.Handler, error) {
			if id := state.ID(); r.releaseFor(id[:]) == r.stable {
				return older.New(ctx, state)
			}
			return newer.New(ctx, state)
		}
		classes[name] = either
	}
	return classes
}
