package transport

import (
	"net/http"
	"net/netip"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// RateLimits limits what one client may ask of one node; see holdfast.RateLimits.
type RateLimits struct {
	Identity, Anonymous   ClientLimits
	AuthFailures, SignIns int
}

// ClientLimits are the limits of one client; see holdfast.ClientLimits.
type ClientLimits struct {
	Requests, Sockets, Messages int
}

func (c ClientLimits) resolve(defaults connlimit.Rates, useDefaults bool) connlimit.Rates {
	return connlimit.Rates{
		Requests: resolveLimit(c.Requests, defaults.Requests, useDefaults),
		Sockets:  resolveLimit(c.Sockets, defaults.Sockets, useDefaults),
		Messages: resolveLimit(c.Messages, defaults.Messages, useDefaults),
	}
}

// resolveLimit returns the limit in effect, or 0 if there is none.
func resolveLimit(configured, byDefault int, useDefault bool) int {
	if configured == 0 && useDefault {
		return byDefault
	}
	return max(configured, 0)
}

// isPublic reports whether an address is on the internet, as opposed to this machine or a private
// network.
func isPublic(address netip.Addr) bool {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10) // RFC 6598, which many Kubernetes clusters use for pods
	return address.IsGlobalUnicast() && !address.IsPrivate() && !shared.Contains(address)
}

// Names of the limits, for MetricHooks.RateLimited.
const (
	limitRequests     = "requests"
	limitSockets      = "sockets"
	limitMessages     = "messages"
	limitAuthFailures = "auth_failures"
	limitSignIns      = "sign_ins"
)

// RateLimitNames returns the names of all limits.
func RateLimitNames() []string {
	return []string{limitRequests, limitSockets, limitMessages, limitAuthFailures, limitSignIns}
}

// limitedClient returns the client against which a request counts: its identity, or else its address.
// A request with an expired or revoked token counts against the address, so that a stolen token cannot
// use up the limits of its former owner.
func (c *clientRequest) limitedClient(r *http.Request) connlimit.Client {
	id := c.identity()
	if c.server.cfg.Auth == nil {
		id = actor.IdentityOf(r.Context()) // set by the program's middleware
	}
	if id.Anonymous() {
		return connlimit.Client{Address: requestmeta.ClientIP(r.Context())}
	}
	return connlimit.Client{Issuer: id.Issuer, Subject: id.Subject}
}

func (c *clientRequest) limitsOf(client connlimit.Client) connlimit.Rates {
	s := c.server
	switch {
	case s.backends.contains(c.address):
	case client.Subject != "":
		defaults := connlimit.Rates{Requests: 500, Sockets: 256, Messages: 200}
		return s.cfg.Rates.Identity.resolve(defaults, s.cfg.Auth != nil && !c.hasAPIKey())
	case client.Address.IsValid():
		defaults := connlimit.Rates{Requests: 100, Sockets: 256, Messages: 500}
		return s.cfg.Rates.Anonymous.resolve(defaults, s.cfg.Auth != nil && isPublic(client.Address))
	}
	return connlimit.Rates{}
}

// count counts a request against its client's request rate, unless it has been counted.
func (c *clientRequest) count(r *http.Request) error {
	if c.counted {
		return nil
	}
	return c.countFor(c.limitedClient(r))
}

func (c *clientRequest) countFor(client connlimit.Client) error {
	if c.counted = true; !c.server.rates.AllowRequest(client, c.limitsOf(client)) {
		c.server.cfg.Events.RateLimited(limitRequests)
		return problem.ErrRateLimited
	}
	return nil
}

// defaultSignInRate, with its burst of 1,000, lets 4,000 guests behind one address sign in at one node within
// the client libraries' timeout of 30 s.
const defaultSignInRate = 100

// countSignIn counts a renewal as a request of its guest, so that any number of guests can stay signed in behind
// one address. Any other sign-in may create a guest, and counts against the address.
func (c *clientRequest) countSignIn(r *http.Request, in auth.SignIn) error {
	if in.Renewal {
		return c.countFor(connlimit.Client{Issuer: in.Guest.Issuer, Subject: in.Guest.Subject})
	}
	c.counted = true
	s, from := c.server, requestmeta.ClientIP(r.Context())
	limit := resolveLimit(s.cfg.Rates.SignIns, defaultSignInRate, isPublic(from))
	if !from.IsValid() || s.backends.contains(c.address) || s.signIns.AllowSignIn(connlimit.Client{Address: from}, limit) {
		return nil
	}
	s.cfg.Events.RateLimited(limitSignIns)
	return problem.ErrRateLimited
}

// limitClient counts a request. For a handshake, it also reserves c.socket and adds it to the request's
// context.
func (c *clientRequest) limitClient(r *http.Request) (*http.Request, error) {
	if err := c.count(r); err != nil || !websocket.IsWebSocketUpgrade(r) {
		return r, err
	}
	s, client := c.server, c.limitedClient(r)
	limits := c.limitsOf(client)
	if limits.Sockets == 0 && limits.Messages == 0 {
		return r, nil
	}
	c.socket = s.rates.OpenSocket(client, limits, host.SessionHint(r), func() { s.cfg.Events.RateLimited(limitMessages) })
	if c.socket == nil {
		s.cfg.Events.RateLimited(limitSockets)
		return nil, problem.ErrClientSockets
	}
	return r.WithContext(connlimit.WithSocketSlot(r.Context(), c.socket)), nil
}

// AuthThrottle enforces RateLimits.AuthFailures. It implements auth.Throttle.
type AuthThrottle struct {
	configured int
	limited    func(limit string)
	failures   connlimit.FailureLimiter
}

// NewAuthThrottle returns a throttle. limited is like MetricHooks.RateLimited.
func NewAuthThrottle(limits RateLimits, limited func(limit string)) *AuthThrottle {
	return &AuthThrottle{configured: limits.AuthFailures, limited: limited}
}

// Allow implements auth.Throttle.
func (t *AuthThrottle) Allow(client netip.Addr) error {
	if t.failures.Exceeded(client) {
		t.limited(limitAuthFailures)
		return problem.ErrAuthFailures
	}
	return nil
}

// Failed implements auth.Throttle.
func (t *AuthThrottle) Failed(client netip.Addr) {
	if limit := resolveLimit(t.configured, connlimit.DefaultFailureRate, isPublic(client)); limit > 0 && client.IsValid() {
		t.failures.Record(client, limit)
	}
}
