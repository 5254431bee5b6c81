package cmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func newDrainCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Hand a node's shards over, before it is stopped",
		Long: `Hand all shards that the node owns over to others, and return when that is done. From
then on the node is not ready and owns nothing, but still passes clients' calls on.
Its replicas stay: no data moves. It is undone by a restart of the node.

SIGTERM does the same by itself; this is for who wants to look before the stop.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("drain takes no name, and got %q: the node that it asks is drained, so name "+
					"another by its address, with --admin", args[0]))
			}
			return nil
		},
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		var d admin.DrainStatus
		if err := node.Call(ctx, http.MethodPost, "/drain", &d); err != nil {
			return err
		}
		return node.Printf(d, "The node at %s is drained: it owns %d shards. It may be stopped.\n", node.Address, d.Owned)
	})
}
