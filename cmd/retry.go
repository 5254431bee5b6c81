package cmd

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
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
		if !loadclient.Pause(ctx, interval) {
			return fmt.Errorf("timed out; last attempt: %w", last)
		}
	}
}
