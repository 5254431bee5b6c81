// Package relay carries WebSocket traffic between a client's gateway and the object's owner. It is
// not a stable API.
//
// Sockets survive a failover: the relay resends unacknowledged messages to the new owner, which
// replays retained frames. DESIGN.md describes the protocol.
package relay
