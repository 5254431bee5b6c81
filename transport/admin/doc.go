// Package admin serves a node's admin listener: health checks, metrics, operations and profiles. It
// is not a stable API.
//
// Health checks and metrics need no authentication. Everything else requires the admin token, or a
// loopback listener if there is no token.
package admin
