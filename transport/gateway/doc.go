// Package gateway terminates clients' WebSocket connections. It is not a stable API.
//
// A [Gateway] passes client messages to a [Dispatcher], in order and with backpressure, and writes
// the objects' frames to their clients. See ../DESIGN.md.
package gateway
