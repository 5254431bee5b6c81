// Package transport implements a node's public HTTP server. It is not a stable API.
//
// A [Server] limits and validates requests, maps their paths to objects, and passes them to a
// [Dispatcher]. It hands WebSocket connections to a [gateway.Gateway]. Shut the server down before
// the object runtime, which produces the last responses and frames.
//
// DESIGN.md describes the subpackages, the limits and the failure cases.
package transport
