// Package gateways tracks the gateways through which a node's objects reach their WebSocket clients.
//
// A gateway is connected, missing or dead. The sockets of a missing gateway stay open. Frames sent
// to a missing gateway are dropped, but retained frames are resent when it reconnects. The sockets
// of a dead gateway are closed. Sockets with a resumable session first get a grace period.
package gateways
