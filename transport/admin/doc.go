// Package admin serves a node's admin listener: health checks, metrics, operations and profiles. It
// is not a stable API.
//
// Health checks and metrics need no authentication. Operations and profiles require the admin
// token. If no token is configured, they are served only if the listener is bound to loopback.
package admin
