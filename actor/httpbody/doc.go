// Package httpbody carries the bodies of requests and responses between callers and handlers, within
// the node's memory budget. It is not a stable API.
//
// A request body is either a [Buffer], which is complete before the handler starts, or a [Pump], which
// streams it. A response travels through a [Pipe].
package httpbody
