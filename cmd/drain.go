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
		Short: "Hand a node's shards over before stopping it",
		Long: `Hand all shards that the node owns over to its peers, and wait for completion. The node then
reports that it is not ready, but still forwards requests. It keeps its replicas, so no data
moves. Restart the node to return it to service.

SIGTERM drains a node automatically. Use this command to verify the handover before stopping.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return command.Usage(fmt.Errorf("drain takes no arguments, got %q: select the node to drain "+
					"with --admin", args[0]))
			}
			return nil
		},
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		var d admin.DrainStatus
		if err := node.Call(ctx, http.MethodPost, "/drain", &d); err != nil {
			return err
		}
		return node.Printf(d, "The node at %s is drained and owns %d shards. You can stop it.\n", node.Address, d.Owned)
	})
}
