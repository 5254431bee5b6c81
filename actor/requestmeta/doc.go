// Package requestmeta carries request metadata that clients must not be able to forge: reserved
// headers, the RPC method and idempotency key of a call, and the client IP. It is not a stable API.
package requestmeta
