//go:build !linux

package transport

import "net"

// limitSendBuffer is implemented only on Linux.
func limitSendBuffer(net.Conn) {}
