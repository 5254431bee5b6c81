package transport

import (
	"net/http"
	"net/netip"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
)

// Headers of direct routing. A trusted backend sends HeaderDirect with any value. The response then
// names the public listener of the object's owner, to which the backend can send its next requests
// for that object. The URL is only a hint, because every node still serves every object.
//
// A client is a trusted backend if it has an API key or a trusted address. A user's token never makes
// it one.
const (
	HeaderDirect   = "Holdfast-Direct"
	HeaderOwnerURL = "Holdfast-Owner-Url"
)

// withLocator lets the client of a WebSocket request learn the names of nodes, if it may.
func (c *clientRequest) withLocator(r *http.Request) *http.Request {
	cfg := &c.server.cfg
	if cfg.Locate == nil || !websocket.IsWebSocketUpgrade(r) || !cfg.DiscloseNodes && !c.fromBackendAddress() {
		return r
	}
	return r.WithContext(gateway.WithLocator(r.Context(), cfg.Locate))
}

// fromBackendAddress reports whether the client has the address of a trusted backend. A node that
// authenticates its clients does not trust loopback by default, because a tunnel or sidecar can make
// every client appear there.
func (c *clientRequest) fromBackendAddress() bool {
	return c.address.IsLoopback() && c.server.cfg.Auth == nil || c.server.backends.contains(c.address)
}

func (c *clientRequest) isBackend() bool { return c.hasAPIKey() || c.fromBackendAddress() }

// knownClient returns the address of r's client. It returns the zero value if r comes through a proxy
// that is not trusted or names no client, because the proxy's address says nothing about the client.
// peer is the address of the connection.
func knownClient(r *http.Request, peer string) netip.Addr {
	if r.RemoteAddr == peer && proxied(r.Header) {
		return netip.Addr{}
	}
	return connlimit.ParseAddress(r.RemoteAddr)
}

// proxied reports whether a request has one of the headers that proxies add.
func proxied(h http.Header) bool {
	for _, name := range [...]string{"X-Forwarded-For", "Forwarded", "X-Real-Ip", "X-Forwarded-Proto", "X-Forwarded-Host", "Via"} {
		if h[name] != nil {
			return true
		}
	}
	return false
}
