//go:build !linux

package netfault

import (
	"errors"
	"net/netip"
	"os/exec"
)

var errNotLinux = errors.New("network namespaces need Linux")

// Host is a placeholder, because this platform has no network namespaces.
type Host struct{ Address netip.Addr }

// JoinSelf returns an error.
func (n *Network) JoinSelf(netip.Addr) error { return errNotLinux }

// Join returns an error.
func (n *Network) Join(netip.Addr) (*Host, error) { return nil, errNotLinux }

// Start returns an error.
func (h *Host) Start(*exec.Cmd) error { return errNotLinux }

// Close does nothing.
func (h *Host) Close() error { return nil }

// Isolated returns false.
func Isolated() bool { return false }

// Isolate returns an error.
func Isolate() (code int, err error) { return 0, errNotLinux }
