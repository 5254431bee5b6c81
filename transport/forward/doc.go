// Package forward routes requests to the owners of their objects. It is not a stable API.
//
// A [Router] runs a request locally or forwards it to the owner, and retries it only if it certainly
// did not run. A [Client] sends forwarded requests over one multiplexed link per peer, and a [Server]
// receives them. DESIGN.md describes the protocol.
package forward
