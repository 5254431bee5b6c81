package cmd

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

func newTopCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top",
		Short: "List the busiest objects of the cluster",
		Long: `List the objects that have handled the most events in the last 10 to 20 s. Events are requests,
WebSocket messages, alarms, timers and starts. QUEUED is the number of events that wait in the
object's mailbox now.

Each node counts in constant memory. It always finds an object that has more than about 0.1% of its
events, and never overstates a rate.`,
		Example: `  holdfast top --limit 5
  watch holdfast top`,
		Args: command.NoArgs,
	}
	limit := cmd.Flags().Int("limit", inspect.DefaultTopSize, fmt.Sprintf("objects to show, at most %d", inspect.MaxTopSize))
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		var list inspect.TopList
		if err := node.Call(ctx, http.MethodGet, "/top?limit="+strconv.Itoa(*limit), &list); err != nil {
			return err
		}
		table := texttable.Table{{"CLASS", "NAME", "NODE", "EVENTS/S", "QUEUED"}}
		for _, o := range list.Objects {
			table.Add(o.Class, nameOrID(o.ObjectRef), o.Node, fmt.Sprintf("%.1f", o.Rate), o.Queued)
		}
		if err := node.Print(list, table.Write); err != nil || len(list.Unreachable) == 0 {
			return err
		}
		_, err := fmt.Fprintf(s.Stderr, "No response from %s.\n", strings.Join(list.Unreachable, ", "))
		return err
	})
}
