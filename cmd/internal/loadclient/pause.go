package loadclient

import (
	"context"
	"time"
)

// Pause sleeps for the given duration. It returns false if ctx is done.
func Pause(ctx context.Context, length time.Duration) bool {
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
