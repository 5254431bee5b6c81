//go:build !linux

package rawsocket

import "net"

// Wrap returns c.
func Wrap(c net.Conn) net.Conn { return c }

// TryWrite writes nothing, because the handle is never valid.
func (*Handle) TryWrite([]byte) int { return 0 }

// TryRead returns net.ErrClosed, because the handle is never valid.
func (*Handle) TryRead([]byte) (int, error) { return 0, net.ErrClosed }
