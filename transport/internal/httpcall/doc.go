// Package httpcall is a server's side of one HTTP call of an object: the body as it comes
// in, bounded in its silence, and the answer as it leaves. The server for clients and the
// one for other nodes share it.
package httpcall
