package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// ServerConfig configures the public listener. Zero values select the defaults.
type ServerConfig struct {
	// HeaderBytes limits the request line and headers (status 431). Default 64 KiB.
	HeaderBytes int
	// BodyBytes limits a request body, including a streamed one (status 413). Default 1 GiB.
	BodyBytes int64
	// Connections limits open connections, including WebSockets. Excess connections get a 503, or
	// are simply closed during a flood. It should be below the open file limit. Default 65,536.
	Connections int
	// Requests limits requests in flight, excluding WebSockets. Excess requests get a 503. Requests
	// whose body is still arriving may use at most a quarter of the limit. Default 16,384.
	Requests int
	// Rates limits each client.
	Rates RateLimits
	// TrustedProxies lists the IP addresses and CIDR ranges of reverse proxies that report the
	// client IP in X-Forwarded-For or Forwarded. By default these headers are ignored.
	TrustedProxies []string
	// TrustedHeaders lists the headers that the trusted proxies set or remove. Handlers see them only in
	// requests from those proxies, and never see the other headers of proxies, such as CF-*.
	TrustedHeaders []string
	// TrustedBackends lists the IP addresses and CIDR ranges of clients that may use direct routing;
	// see HeaderDirect. Clients with an API key are also trusted, and so is loopback if Auth is nil.
	TrustedBackends []string
	// TLS, if not nil, makes the listener serve HTTPS. It must not offer HTTP/2.
	TLS *tls.Config

	// HeaderTimeout limits the TLS handshake, and the time to read the request headers. Default 10 s.
	HeaderTimeout time.Duration
	// IdleTimeout limits how long a connection waits for its next request. Default 2 min.
	IdleTimeout time.Duration
	// BodyStall limits how long a read of the body may wait for data (status 408). Default 30 s.
	BodyStall time.Duration
	// WriteStall is how long a client may take to read 64 KiB before its connection is closed.
	// Default 30 s.
	WriteStall time.Duration
	// DrainWait is how long idle connections stay open after StartDrain. Default 2 s.
	DrainWait time.Duration

	// Hosts lists the allowed Host names: "example.com", "*.example.com" or "*". Loopback names are
	// always allowed. A non-loopback listener also allows IP addresses and private names.
	Hosts []string
	// Origins lists the other web origins, such as "https://app.example.com", whose pages may call
	// objects and open WebSockets. "*" allows all.
	Origins []string
	// Index is the content of / and /objects.
	Index IndexPageContent
	// Route, if set, is called for each request. It returns the handler for the request, or
	// nil to let the server route the request by its path; see also [Worker] and [Rejection]. The handler receives requests from all
	// origins and is responsible for CORS. It can pass a WebSocket request on to an object; see
	// [gateway.Gateway.ServeRouted]. Idempotency keys do not apply to the handler, so it
	// never gets a client library's retry of a request whose outcome is unknown.
	Route func(r *http.Request) http.Handler
	// Routes, if set, serves the requests that match one of its patterns, unless Route takes them or their path
	// is the server's own. It is like a handler of Route, but the server checks origins and implements CORS.
	Routes *http.ServeMux
	// Middleware, if set, wraps the server's handler. It gets normalized requests before all limits and
	// checks, and must not hijack connections.
	Middleware func(http.Handler) http.Handler
	// Auth authenticates and authorizes clients. If it is nil, every client may call every object.
	Auth *auth.Service
	// Classes looks up on other nodes the classes that this node lacks. It is nil on a single node.
	Classes ClassFinder
	// OwnerURL returns the URL of an object's owner for direct routing, or "". It may be nil.
	OwnerURL func(object actor.ID) string
	// Locate returns the names of this node and of an object's owner, for sequenced WebSocket clients.
	// It may be nil. Only trusted backends learn the names, unless DiscloseNodes is set.
	Locate        gateway.Locator
	DiscloseNodes bool
	// Admission decides when a request may run. If nil, all requests run at once.
	Admission *admission.Queue

	Events MetricHooks
	Tracer *tracing.Tracer // nil disables tracing

	// Budget is the node's memory budget. If nil, the server creates its own.
	Budget *membudget.Budget
}

// ClassFinder finds classes that this node does not have. peers.ClassDirectory implements it.
type ClassFinder interface {
	// Find returns the ID source of a class. It returns actor.ErrUnknownClass only if no running
	// node has the class.
	Find(ctx context.Context, class string) (record.IDSource, error)
}

// Validate fills in defaults and reports all invalid fields.
func (c *ServerConfig) Validate() error {
	c.Events = c.Events.withDefaults()
	connlimit.DefaultBudget(&c.Budget)
	_, proxies := parseTrustedProxies(c.TrustedProxies)
	_, backends := parseNetworks("trusted backend", c.TrustedBackends)
	_, headers := parseTrustedHeaders(c)
	_, policy := newBrowserPolicy(c)
	return errors.Join(
		proxies, backends, headers, policy,
		connlimit.Default(&c.HeaderBytes, 64<<10, "HeaderBytes"),
		connlimit.Default(&c.BodyBytes, 1<<30, "BodyBytes"),
		connlimit.Default(&c.Connections, 65536, "Connections"),
		connlimit.Default(&c.Requests, 16384, "Requests"),
		connlimit.Default(&c.HeaderTimeout, 10*time.Second, "HeaderTimeout"),
		connlimit.Default(&c.IdleTimeout, 2*time.Minute, "IdleTimeout"),
		connlimit.Default(&c.BodyStall, 30*time.Second, "BodyStall"),
		connlimit.Default(&c.WriteStall, 30*time.Second, "WriteStall"),
		connlimit.Default(&c.DrainWait, 2*time.Second, "DrainWait"),
	)
}

// MetricHooks are optional hooks for metrics. They must not block.
type MetricHooks struct {
	ConnOpened   func()
	ConnClosed   func()
	ConnRejected func()           // the connection limit was reached
	Requests     func(change int) // requests in flight changed by +1 or -1
	// RateLimited reports a rejection, or a delayed message. limit is one of RateLimitNames.
	RateLimited func(limit string)
	// RequestDone reports a finished request. To limit label cardinality, class is empty for an
	// unknown class. status is 101 for a WebSocket and 0 for an aborted response. code is one of
	// problem.Codes, or empty if the object responded.
	RequestDone func(class string, status int, code string, took time.Duration)
}

func (e MetricHooks) withDefaults() MetricHooks {
	nothing := func() {}
	if e.ConnOpened == nil {
		e.ConnOpened = nothing
	}
	if e.ConnClosed == nil {
		e.ConnClosed = nothing
	}
	if e.ConnRejected == nil {
		e.ConnRejected = nothing
	}
	if e.Requests == nil {
		e.Requests = func(int) {}
	}
	if e.RateLimited == nil {
		e.RateLimited = func(string) {}
	}
	if e.RequestDone == nil {
		e.RequestDone = func(string, int, string, time.Duration) {}
	}
	return e
}
