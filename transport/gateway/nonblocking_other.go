//go:build !linux

package gateway

import (
	"errors"
	"net"
	"syscall"
)

// rawConnOf returns nil, so that every socket is read and written through its net.Conn.
func rawConnOf(net.Conn) syscall.RawConn { return nil }

type directReader struct{ socket syscall.RawConn }

// read is never called, because socket is nil.
func (*directReader) read([]byte, bool) (int, error) { return 0, errors.ErrUnsupported }

type nonblockingWriter struct{}

func newNonblockingWriter() *nonblockingWriter { return nil }

func (*nonblockingWriter) write(syscall.RawConn, []byte) int { return 0 }
