package cmd

import (
	"context"
	"fmt"
	"time"
)

// retry calls attempt until it succeeds, fails permanently, or ctx is done.
func retry(ctx context.Context, interval time.Duration, transient func(error) bool, attempt func() error) error {
	var last error
	for {
		err := attempt()
		if err == nil || !transient(err) {
			return err
		}
		if last == nil || ctx.Err() == nil { // the error of an interrupted attempt is less informative
			last = err
		}
		if sleep(ctx, interval) != nil {
			return fmt.Errorf("timed out; last attempt: %w", last)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
