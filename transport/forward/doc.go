// Package forward routes requests to the owners of their objects. It is not a stable API.
//
// A [Router] runs a request locally or forwards it in one hop, and retries it only if it certainly
// did not run. A [Client] sends forwarded requests and a [Server] receives them. DESIGN.md explains
// why the package has its own HTTP client.
package forward
