//go:build !linux

package podfault

import (
	"context"
	"errors"
	"time"
)

// Kinds returns nil on this platform.
func Kinds() map[string]bool { return nil }

// Do returns an error on this platform.
func Do(context.Context, string, string, time.Duration) error {
	return errors.New("pod faults need Linux")
}
