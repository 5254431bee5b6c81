// Package gateways tracks the gateways through which a node's objects reach their WebSocket clients.
//
// A gateway is connected, missing or dead. The sockets of a missing gateway stay open. Frames for it
// are dropped, and it receives the retained ones when it reconnects. The sockets of a dead gateway
// are closed, after a grace period if their clients can resume a session.
package gateways
