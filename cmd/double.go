package cmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/adminapi"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

const splitPollInterval = 500 * time.Millisecond

func newDoubleCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "double",
		Short: "Split every shard in two while the cluster serves",
		Long: `Split every shard in two, one shard at a time, while the cluster serves. No data is copied. For the
objects of a shard, a split is like a handover: requests wait briefly and sockets stay open.

The splits continue after any crash, and 'holdfast status' shows their progress. They cannot be
undone. Nothing changes if the cluster is unhealthy or has 1,024 shards.`,
		Example: `  holdfast shards double
  holdfast shards double --to 128 --wait 10m`,
		Args: command.NoArgs,
	}
	to := cmd.Flags().Int("to", 0, "double until there are this many shards; repeating the command then changes nothing")
	wait := cmd.Flags().Duration("wait", 0, "wait up to this long until all shards are split")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		path := "/shards/double"
		if cmd.Flags().Changed("to") {
			if placement.ValidateShards(*to) != nil {
				return command.Usage(fmt.Errorf("--to is %d: want a power of two up to %d", *to, placement.MaxShards))
			}
			path += fmt.Sprint("?to=", *to)
		}
		var g adminapi.ShardGrowth
		if err := node.Call(ctx, http.MethodPost, path, &g); err != nil {
			return err
		}
		for deadline := time.Now().Add(*wait); *wait > 0 && g.Shards < g.WantedShards; {
			if time.Now().After(deadline) || !retry.Sleep(ctx, splitPollInterval) {
				return fmt.Errorf("stopped waiting at %d of %d shards; the splits continue, see 'holdfast status'", g.Shards, g.WantedShards)
			}
			if o, err := node.Overview(ctx); err == nil { // the node may be restarting
				g.Shards = len(o.Shards)
			}
		}
		return node.Print(g, func(w io.Writer) error {
			if g.Shards >= g.WantedShards {
				return writeSections(w, fmt.Sprintf("The cluster has %d shards.\n", g.Shards))
			}
			return writeSections(w, fmt.Sprintf("Splitting %d shards into %d. Run 'holdfast status' to follow the progress.\n",
				g.Shards, g.WantedShards))
		})
	})
}
