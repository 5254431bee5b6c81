package cmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func newDecommissionCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decommission NODE",
		Short: "Move all data away from a node, which then leaves the cluster",
		Long: `Move all replicas away from a node, which then leaves the cluster for good. It serves
clients until then, and after that it may be stopped and its data directory deleted.

It is refused where fewer than three nodes would be left, because the loss of one of
two can stop or lose shards; --force does it nevertheless. A node that has left comes
back with an empty data directory only.`,
		Example: `  holdfast decommission node-3 --wait
  holdfast recommission node-3                 # as long as it has not left`,
		Args: oneNode,
	}
	force := cmd.Flags().Bool("force", false, "also if fewer than three nodes are left")
	wait := cmd.Flags().Bool("wait", false, "return when the node has left, and tell how far it is")
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		d, err := node.decommission(ctx, placement.NodeID(args[0]), *force)
		if err != nil {
			return err
		}
		if *wait {
			w := farewell{drainWatcher: node.watch()}
			if !node.JSON {
				w.tell = s.Stdout
			}
			left, err := w.wait(ctx, []placement.NodeID{d.Node})
			if err != nil {
				return err
			}
			d = left[0]
		}
		return writeDeparture(node, d)
	})
}

func newRecommissionCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recommission NODE",
		Short: "Take a decommission back that is not over yet",
		Args:  oneNode,
	}
	return operatorCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		d, err := node.recommission(ctx, placement.NodeID(args[0]))
		if err != nil {
			return err
		}
		return writeDeparture(node, d)
	})
}

func (c *adminClient) decommission(ctx context.Context, node placement.NodeID, force bool) (d admin.DecommissionStatus, err error) {
	path := fmt.Sprintf("/nodes/%s/decommission?force=%t", url.PathEscape(string(node)), force)
	return d, c.Call(ctx, http.MethodPost, path, &d)
}

func (c *adminClient) recommission(ctx context.Context, node placement.NodeID) (d admin.DecommissionStatus, err error) {
	return d, c.Call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(string(node))+"/recommission", &d)
}

// nodeName is what a node can be called.
var nodeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// oneNode wants the name of a node, and refuses anything else as a mistake of usage.
func oneNode(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.Usage(fmt.Errorf("%s wants the name of one node: 'holdfast members' lists them", cmd.Name()))
	}
	if !nodeName.MatchString(args[0]) {
		return command.Usage(fmt.Errorf("%q is no name of a node: 'holdfast members' lists them", args[0]))
	}
	return nil
}

func writeDeparture(node *adminClient, d admin.DecommissionStatus) error {
	switch d.State {
	case "left":
		return node.Printf(d, "%s has left the cluster. It may be stopped, and its data deleted.\n", d.Node)
	case "leaving":
		return node.Printf(d, "%s is leaving: %d replicas are left on it. 'holdfast members' tells how far it is.\n", d.Node, d.Replicas)
	default:
		return node.Printf(d, "%s is in the cluster again, with %d replicas.\n", d.Node, d.Replicas)
	}
}
