//go:build !linux

package transport

import "net"

// limitSendBuffer is implemented only on Linux.
func boundUnsent(net.Conn) {}
