package transport

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Worker is a handler of ServerConfig.Route that rules can name. Only a rule for all Workers covers
// any other handler.
type Worker struct {
	http.Handler

	Name string
}

// Rejection is a handler of ServerConfig.Route that needs no rule, because it only tells the
// client that the request cannot be served.
type Rejection struct{ http.Handler }

// workerName returns the name under which rules know a handler.
func workerName(handler http.Handler) string {
	worker, _ := handler.(Worker)
	return cmp.Or(worker.Name, "*")
}

// ResourceOf returns what the rules see of a request for a URL or path. The request is for the named
// Worker, or for an object if worker is empty. The method of a handshake is auth.MethodWebSocket. An
// error is the reason why a node rejects the request before it checks the rules.
func ResourceOf(method, target, worker string) (auth.Resource, error) {
	u, err := url.ParseRequestURI(target)
	if err == nil {
		u, err = normalizeTarget(u)
	}
	if err != nil {
		return auth.Resource{}, errors.Join(problem.ErrBadTarget, err)
	}
	resource := auth.Resource{Worker: worker, Path: u.EscapedPath()}
	if worker == "" {
		rt, err := parseRoute(resource.Path)
		if err != nil || rt.class == "" {
			return auth.Resource{}, cmp.Or(err, problem.ErrNoRoute)
		}
		resource = rt.resource()
	}
	resource.Method = method
	return resource, nil
}

// authorize authenticates r, and checks the rules and the client's rate limits. It returns r with the
// client's identity and the request's span in its context. For an object it runs before the class is
// looked up, so a denial does not reveal whether the class exists.
func (c *clientRequest) authorize(r *http.Request, resource auth.Resource) (*http.Request, error) {
	s := c.server
	upgrade := websocket.IsWebSocketUpgrade(r)
	if resource.Method = r.Method; upgrade {
		resource.Method = auth.MethodWebSocket
	}
	c.resource = resource
	switch {
	case s.cfg.Auth == nil:
		return c.limitClient(c.startTrace(r))
	case r.Method == auth.MethodWebSocket:
		return nil, actor.ErrForbidden // it would match the rules for handshakes
	}
	grant, denied := s.cfg.Auth.Authorize(r, resource, c.cookieAllowed)
	c.grant = grant
	if r = c.startTrace(r); grant == nil {
		return nil, denied
	}
	ctx := actor.WithIdentity(r.Context(), grant.Identity())
	if upgrade {
		size := 0 // a grant keeps the path and the claims, and the whole handshake for an Authenticator
		if client, ok := ctx.Value(connContextKey{}).(*clientConn); ok {
			size = client.headers.charged()
		}
		ctx = gateway.WithGrant(ctx, grant, size)
	}
	r, err := c.limitClient(r.WithContext(ctx))
	if err = cmp.Or(err, denied); err != nil {
		return nil, err
	}
	return r, nil
}

// identity returns the client, which is anonymous until it has been authenticated.
func (c *clientRequest) identity() actor.Identity {
	if c.grant == nil {
		return actor.Identity{}
	}
	return c.grant.Identity()
}

func (c *clientRequest) hasAPIKey() bool { return c.grant != nil && c.grant.IsAPIKey() }
