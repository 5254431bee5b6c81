package cmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

type adminClient = command.AdminClient

func adminCommand(s IOStreams, cmd *cobra.Command, run func(ctx context.Context, node *adminClient, args []string) error) *cobra.Command {
	return command.Admin(command.Streams(s), cmd, run)
}

// retryTransient calls attempt until it succeeds, fails permanently, or ctx is done.
func retryTransient(ctx context.Context, interval time.Duration, transient func(error) bool, attempt func() error) error {
	var last error
	for {
		err := attempt()
		if err == nil || !transient(err) {
			return err
		}
		if last == nil || ctx.Err() == nil { // if ctx interrupted this attempt, keep the previous error
			last = err
		}
		if !retry.Sleep(ctx, interval) {
			return fmt.Errorf("timed out; last attempt: %w", last)
		}
	}
}
