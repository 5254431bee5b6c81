//go:build !linux

package gateway

import (
	"errors"
	"syscall"
)

// readPoller is never used, because rawConnOf returns nil.
type readPoller struct{}

func (*readPoller) add(*socketReader, syscall.RawConn) (int, error) { return 0, errors.ErrUnsupported }

func (*readPoller) remove(*socketReader, int) {}

func (*readPoller) close() {}
