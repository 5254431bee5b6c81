package outbound

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"
)

const (
	dialTimeout    = 10 * time.Second
	headerTimeout  = 30 * time.Second // from the end of the request to the response headers
	idleTimeout    = 90 * time.Second // for keep-alive connections
	maxHeaderBytes = 128 << 10
	maxRequests    = 1024
)

// ErrBlocked is wrapped by the error for a request to a blocked address. Nothing was sent.
var ErrBlocked = errors.New("outbound: address blocked")

// Config determines which addresses are reachable. The zero value allows only public addresses.
type Config struct {
	// Allow lists non-public networks that may be reached, such as 10.1.0.0/16.
	Allow []netip.Prefix
	// IsSelf reports whether an address is one of the node's own listeners, which are blocked
	// regardless of Allow. It may be nil.
	IsSelf func(netip.AddrPort) bool
	// Dial, if not nil, replaces the machine's network with a simulated one. No address is then blocked.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// RequestUsage and SocketUsage, if not nil, are told how many slots are needed with each new request or
	// WebSocket. If that is more than capacity, it is refused.
	RequestUsage, SocketUsage func(used, capacity int64)
}

// Transport is an [http.RoundTripper] that blocks non-public addresses. It is safe for concurrent
// use.
type Transport struct {
	config    Config
	transport *http.Transport
	inFlight  chan struct{}
	sockets   chan struct{}
}

// New returns a Transport. It ignores proxy settings in the environment. Call CloseIdleConnections
// when it is no longer needed.
func New(config Config) *Transport {
	t := &Transport{config: config, inFlight: make(chan struct{}, maxRequests), sockets: make(chan struct{}, maxSockets)}
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 30 * time.Second, ControlContext: t.checkAddress}
	t.transport = &http.Transport{
		DialContext:            dialer.DialContext,
		TLSHandshakeTimeout:    dialTimeout,
		ResponseHeaderTimeout:  headerTimeout,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes,
		MaxIdleConns:           256,
		MaxIdleConnsPerHost:    16,
		ForceAttemptHTTP2:      true,
		DisableCompression:     true, // the caller decodes Content-Encoding
	}
	if config.Dial != nil {
		t.transport.DialContext = config.Dial
	}
	return t
}

// RoundTrip sends a request. It fails immediately if 1,024 requests are already waiting for
// response headers. If a WebSocket handshake succeeds, the response's body is a [WebSocket].
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !acquire(t.inFlight, t.config.RequestUsage) {
		return nil, fmt.Errorf("outbound: this node already has %d requests waiting for a response: try again later", maxRequests)
	}
	defer func() { <-t.inFlight }()
	if IsUpgrade(r) {
		return t.upgrade(r)
	}
	return t.transport.RoundTrip(r)
}

// acquire takes one of the slots, unless all are taken.
func acquire(slots chan struct{}, report func(used, capacity int64)) (ok bool) {
	used := cap(slots) + 1
	select {
	case slots <- struct{}{}:
		used, ok = len(slots), true
	default:
	}
	if report != nil {
		report(int64(used), int64(cap(slots)))
	}
	return ok
}

// CloseIdleConnections closes idle keep-alive connections.
func (t *Transport) CloseIdleConnections() { t.transport.CloseIdleConnections() }

// checkAddress runs for each connection after name resolution and before connecting.
func (t *Transport) checkAddress(_ context.Context, _, address string, _ syscall.RawConn) error {
	target, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrBlocked, address, err)
	}
	target = netip.AddrPortFrom(target.Addr().Unmap().WithZone(""), target.Port())
	if t.config.IsSelf != nil && t.config.IsSelf(target) {
		return fmt.Errorf("%w: %s is this node", ErrBlocked, target)
	}
	for _, network := range t.config.Allow {
		if network.Contains(target.Addr()) {
			return nil
		}
	}
	if !isPublic(target.Addr()) {
		return fmt.Errorf("%w: %s is not a public address: to permit it, add its network to --js-fetch-allow",
			ErrBlocked, target.Addr())
	}
	return nil
}

// isPublic reports whether a is on the public internet. For a NAT64 or 6to4 address, the embedded
// IPv4 address must be public too.
func isPublic(a netip.Addr) bool {
	if !a.IsGlobalUnicast() || a.IsPrivate() {
		return false
	}
	for _, network := range reservedNetworks() {
		if network.Contains(a) {
			return false
		}
	}
	if inner, ok := embeddedIPv4(a); ok {
		return isPublic(inner)
	}
	return true
}

// reservedNetworks returns the non-public networks that package netip does not classify as private.
// Most are from IANA's special-purpose address registries.
func reservedNetworks() []netip.Prefix {
	return []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"),        // this network
		netip.MustParsePrefix("100.64.0.0/10"),    // carrier-grade NAT; Alibaba Cloud metadata
		netip.MustParsePrefix("192.0.0.0/24"),     // protocol assignments; Oracle Cloud metadata
		netip.MustParsePrefix("192.0.2.0/24"),     // documentation
		netip.MustParsePrefix("192.88.99.0/24"),   // 6to4 relays, deprecated
		netip.MustParsePrefix("198.18.0.0/15"),    // benchmarks
		netip.MustParsePrefix("198.51.100.0/24"),  // documentation
		netip.MustParsePrefix("203.0.113.0/24"),   // documentation
		netip.MustParsePrefix("240.0.0.0/4"),      // reserved
		netip.MustParsePrefix("168.63.129.16/32"), // Azure host services
		netip.MustParsePrefix("::/96"),            // IPv4-compatible, deprecated
		netip.MustParsePrefix("64:ff9b:1::/48"),   // local-use NAT64
		netip.MustParsePrefix("100::/64"),         // discard-only
		netip.MustParsePrefix("2001::/23"),        // protocol assignments, including Teredo
		netip.MustParsePrefix("2001:db8::/32"),    // documentation
		netip.MustParsePrefix("3fff::/20"),        // documentation
		netip.MustParsePrefix("5f00::/16"),        // segment routing
		netip.MustParsePrefix("fec0::/10"),        // site-local, deprecated
	}
}

// embeddedIPv4 returns the IPv4 address within a NAT64 or 6to4 address.
func embeddedIPv4(a netip.Addr) (netip.Addr, bool) {
	b := a.As16()
	switch {
	case netip.MustParsePrefix("64:ff9b::/96").Contains(a): // NAT64
		return netip.AddrFrom4([4]byte(b[12:])), true
	case netip.MustParsePrefix("2002::/16").Contains(a): // 6to4
		return netip.AddrFrom4([4]byte(b[2:6])), true
	}
	return netip.Addr{}, false
}
