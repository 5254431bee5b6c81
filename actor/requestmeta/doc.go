// Package requestmeta carries request metadata that clients must not be able to forge: reserved
// headers, the RPC method and the client IP. It is not a stable API.
package requestmeta
