// Package requestmeta carries what the runtime asserts about a request and clients must not forge:
// reserved headers, the RPC method and the client IP. It is not a stable API.
package requestmeta
