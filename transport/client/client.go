package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Config configures a Client. Only Endpoints is required.
type Config struct {
	// Endpoints are the base URLs of nodes or load balancers, such as "http://127.0.0.1:8080". The
	// client uses the first, and moves to the next after a failure.
	Endpoints []string
	// Token returns a JWT or an API key. The client caches a JWT for 80 % of its lifetime, and asks
	// again after status 401 and before a socket reconnects. Calls of Token do not overlap.
	// For a guest, leave it nil and call [Client.SignInAsGuest].
	Token func(ctx context.Context) (string, error)

	// Timeout limits a call, including its retries. Default 30 s.
	Timeout time.Duration
	// AttemptTimeout limits one attempt of a call, and a socket's handshake. A socket also reconnects
	// if it gets no acknowledgement for this long. Default 10 s.
	AttemptTimeout time.Duration
	// MaxAttempts limits the attempts of a call. By default only Timeout does.
	MaxAttempts int

	// NoDirectRouting sends all calls to Endpoints. By default, a client that the cluster trusts as a
	// backend sends each call straight to the node that owns the object.
	NoDirectRouting bool
	// Transport makes the connections. Sockets use its DialContext, Proxy and TLSClientConfig. By
	// default the client has its own.
	Transport *http.Transport
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	cfg    Config
	routes *routeTable
	tokens atomic.Pointer[tokenCache] // replaced by SignInAsGuest

	clockOffset atomic.Int64 // milliseconds to add to the local time in generated keys
}

// New returns a client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if cfg.Timeout < 0 || cfg.AttemptTimeout < 0 || cfg.MaxAttempts < 0 {
		return nil, errors.New("client: Timeout, AttemptTimeout and MaxAttempts must not be negative")
	}
	cfg.Timeout, cfg.AttemptTimeout = cmp.Or(cfg.Timeout, 30*time.Second), cmp.Or(cfg.AttemptTimeout, 10*time.Second)
	if cfg.Transport == nil {
		cfg.Transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
			MaxIdleConnsPerHost: 256, IdleConnTimeout: 90 * time.Second,
		}
	}
	c := &Client{cfg: cfg, routes: newRouteTable()}
	var source tokenSource
	if cfg.Token != nil {
		source = func(ctx context.Context, _ string) (string, error) { return cfg.Token(ctx) }
	}
	c.tokens.Store(newTokenCache(source, false))
	if err := c.SetEndpoints(cfg.Endpoints); err != nil {
		return nil, err
	}
	return c, nil
}

// SetEndpoints replaces Config.Endpoints. Open sockets use the new list when they next reconnect.
func (c *Client) SetEndpoints(endpoints []string) error { return c.routes.setEndpoints(endpoints) }

// CloseIdleConnections closes the connections that no call or socket is using. A client holds no
// other resources, and remains usable.
func (c *Client) CloseIdleConnections() { c.cfg.Transport.CloseIdleConnections() }

// Object is a reference to one object. It implements [actor.Caller], so [actor.Invoke] calls its
// typed methods.
type Object struct {
	client *Client
	path   string // escaped
	noKeys bool
}

// Object returns the object with a name. It sends nothing.
func (c *Client) Object(class, name string) Object {
	return Object{client: c, path: "/objects/" + url.PathEscape(class) + "/" + url.PathEscape(name)}
}

// ObjectByID returns the object with an ID. It sends nothing.
func (c *Client) ObjectByID(class, id string) Object {
	return Object{client: c, path: "/ids/" + url.PathEscape(class) + "/" + url.PathEscape(id)}
}

// NewID returns the ID of a new object. The object's first write creates it. If the class is
// unknown, the error is an [*Error] with status 404.
func (c *Client) NewID(ctx context.Context, class string) (string, error) {
	request := &call{client: c, method: http.MethodPost, object: "/ids/" + url.PathEscape(class), header: http.Header{}, safe: true}
	response, err := request.run(ctx)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var created struct{ ID string }
	if err := json.NewDecoder(response.Body).Decode(&created); err != nil || created.ID == "" {
		// A Worker or a proxy has responded, for example because the node has no such class.
		return "", &Error{Status: response.StatusCode, Message: "the response has no ID of class " + class}
	}
	return created.ID, nil
}

// Do is like [Object.Do] for a path of the node, such as a route of a Go program or a Worker. Idempotency keys do
// not apply there, so a write whose outcome is unknown is reported and not repeated.
func (c *Client) Do(ctx context.Context, r *http.Request) (*http.Response, error) {
	return Object{client: c, noKeys: true}.Do(ctx, r)
}

// WithoutKeys returns a reference whose calls get no automatic idempotency key. Their bodies may exceed
// 1 MiB, but a write is then retried only after a rejection.
func (o Object) WithoutKeys() Object {
	o.noKeys = true
	return o
}

// backoff returns a random delay. Its upper limit doubles from 100 ms to 5 s.
func backoff(failures int) time.Duration {
	return rand.N(retry.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second}.After(failures))
}
