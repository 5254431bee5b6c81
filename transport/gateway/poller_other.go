//go:build !linux

package gateway

import (
	"errors"

	"github.com/holdfast-dev/holdfast/transport/internal/rawsocket"
)

// readPoller is never used, because no connection lends its descriptor.
type readPoller struct{}

func (*readPoller) add(*socket, *rawsocket.Handle) (int, error) { return 0, errors.ErrUnsupported }

func (*readPoller) remove(*socket, int) {}

func (*readPoller) close() {}
