// Package envelope encodes the messages of a sequenced WebSocket connection, for the gateway and
// the Go client. docs/reference/client-protocol.md specifies the protocol.
package envelope
