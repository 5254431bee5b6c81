package transport

import (
	"cmp"
	"net/http"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// authorizeObject checks a request for an object. It runs before the class is looked up, so a denial
// does not reveal whether the class exists.
func (c *clientRequest) authorizeObject(r *http.Request, rt parsedRoute) (*http.Request, error) {
	resource := auth.Resource{Class: rt.class, Path: rt.rest}
	if rt.kind == routeNamed {
		resource.Name = rt.object
	}
	r, err := c.authorize(r, resource)
	if err == nil && c.server.cfg.Auth != nil {
		c.server.cfg.Auth.RemoveCredentials(r.Header)
	}
	return r, err
}

// authorizeWorker checks a request that a middleware has claimed. The request keeps its credentials,
// which the handler may want to verify itself.
func (c *clientRequest) authorizeWorker(r *http.Request) (*http.Request, error) {
	return c.authorize(r, auth.Resource{Worker: true, Path: r.URL.EscapedPath()})
}

// authorize authenticates r, and checks the rules and the client's rate limits. It returns r with the
// client's identity and the request's span in its context.
func (c *clientRequest) authorize(r *http.Request, resource auth.Resource) (*http.Request, error) {
	s := c.server
	if s.cfg.Auth == nil {
		return c.limitRate(c.startTrace(r))
	}
	upgrade := websocket.IsWebSocketUpgrade(r)
	if resource.Method = r.Method; upgrade {
		resource.Method = auth.MethodWebSocket
	} else if r.Method == auth.MethodWebSocket {
		return nil, actor.ErrForbidden // it would match the rules for handshakes
	}
	grant, denied := s.cfg.Auth.Authorize(r, resource, s.policy.cookieAllowed)
	c.apiKey = grant != nil && grant.IsAPIKey()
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
	r, err := c.limitRate(r.WithContext(ctx)) // denied requests count too, which slows the guessing of names
	if err = cmp.Or(err, denied); err != nil {
		return nil, err
	}
	return r, nil
}
