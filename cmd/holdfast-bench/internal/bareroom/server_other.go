//go:build !linux

package bareroom

import (
	"errors"
	"net/http"
)

// Server exists only on Linux.
type Server struct{ http.Handler }

// NewServer fails on this system.
func NewServer() (*Server, error) { return nil, errors.New("the baseline game server needs Linux") }

// Close does nothing.
func (*Server) Close() {}
