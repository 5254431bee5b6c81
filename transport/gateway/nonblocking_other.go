//go:build !linux

package gateway

import (
	"net"
	"syscall"
)

// rawConnOf returns nil, so that every socket is written by a goroutine of its own.
func rawConnOf(net.Conn) syscall.RawConn { return nil }

type nonblockingWriter struct{}

func newNonblockingWriter() *nonblockingWriter { return nil }

func (*nonblockingWriter) write(syscall.RawConn, []byte) int { return 0 }
