package retry

import (
	"context"
	"time"
)

// Backoff is an exponential backoff without jitter.
type Backoff struct {
	First, Max time.Duration
}

// After returns the pause after a number of consecutive failures: none after 0, First after 1, and twice
// as long after each further one, up to Max.
func (b Backoff) After(failures int) time.Duration {
	switch {
	case failures <= 0:
		return 0
	case b.First > b.Max>>(failures-1):
		return b.Max
	}
	return b.First << (failures - 1)
}

// Sleep waits for d or until ctx is done, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
