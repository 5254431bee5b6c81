//go:build !linux

package players

import (
	"context"
	"errors"
	"time"
)

var errNeedsLinux = errors.New("simulated players need Linux")

// Pool exists only on Linux.
type Pool struct{}

// Player exists only on Linux.
type Player struct{}

// SplitCPUs fails on this system.
func SplitCPUs() (server int, others []int, err error) { return 0, nil, errNeedsLinux }

// NewPool fails on this system.
func NewPool(Protocol, []int) (*Pool, error) { return nil, errNeedsLinux }

// Join fails on this system.
func (*Pool) Join(context.Context, string) (*Player, error) { return nil, errNeedsLinux }

// Leave does nothing.
func (*Pool) Leave(*Player) {}

// Sample returns an empty sample.
func (*Pool) Sample(time.Duration) Sample { return Sample{} }

// Close does nothing.
func (*Pool) Close() {}
