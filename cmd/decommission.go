package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func newDecommissionCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decommission NODE",
		Short: "Move all replicas off a node and remove it from the cluster",
		Long: `Rebalance all replicas off a node and remove it from the cluster permanently. The node
serves clients until it has left. You can then stop it and delete its data directory.

Without --force, the command is rejected if fewer than three nodes would remain, because a
single failure could then lose quorum or data. A decommissioned node can rejoin only with an
empty data directory.`,
		Example: `  holdfast decommission node-3 --wait
  holdfast recommission node-3                 # cancel before it has left`,
		Args: requireNodeName,
	}
	force := cmd.Flags().Bool("force", false, "proceed even if fewer than three nodes would remain")
	wait := cmd.Flags().Bool("wait", false, "print progress and wait until the node has left")
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		d, err := decommission(ctx, node, placement.NodeID(args[0]), *force)
		if err != nil {
			return err
		}
		if *wait {
			w := decommissionWaiter{clusterPoller: newClusterPoller(node)}
			if !node.JSON {
				w.progress = s.Stdout
			}
			left, err := w.wait(ctx, []placement.NodeID{d.Node})
			if err != nil {
				return err
			}
			d = left[0]
		}
		return printDecommissionStatus(node, d)
	})
}

func newRecommissionCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recommission NODE",
		Short: "Cancel a decommission in progress",
		Args:  requireNodeName,
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, args []string) error {
		d, err := recommission(ctx, node, placement.NodeID(args[0]))
		if err != nil {
			return err
		}
		return printDecommissionStatus(node, d)
	})
}

func decommission(ctx context.Context, c *adminClient, node placement.NodeID, force bool) (d admin.DecommissionStatus, err error) {
	path := fmt.Sprintf("/nodes/%s/decommission?force=%t", url.PathEscape(string(node)), force)
	return d, c.Call(ctx, http.MethodPost, path, &d)
}

func recommission(ctx context.Context, c *adminClient, node placement.NodeID) (d admin.DecommissionStatus, err error) {
	return d, c.Call(ctx, http.MethodPost, "/nodes/"+url.PathEscape(string(node))+"/recommission", &d)
}

var nodeNamePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

func requireNodeName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.Usage(fmt.Errorf("%s requires the name of one node; see 'holdfast members'", cmd.Name()))
	}
	if !nodeNamePattern.MatchString(args[0]) {
		return command.Usage(fmt.Errorf("invalid node name %q; see 'holdfast members'", args[0]))
	}
	return nil
}

func printDecommissionStatus(node *adminClient, d admin.DecommissionStatus) error {
	switch d.State {
	case "left":
		return node.Printf(d, "%s has left the cluster. You can stop it and delete its data.\n", d.Node)
	case "leaving":
		return node.Printf(d, "%s is leaving: %d replicas remain. Run 'holdfast members' to see the progress.\n", d.Node, d.Replicas)
	default:
		return node.Printf(d, "%s is in the cluster again, with %d replicas.\n", d.Node, d.Replicas)
	}
}

type decommissionWaiter struct {
	clusterPoller

	progress io.Writer // may be nil
}

var (
	errRecommissioned  = errors.New("the decommission was canceled, and the node remains in the cluster")
	errWaitCanceled    = errors.New("stopped waiting; the decommission continues")
	errProgressUnknown = errors.New("the decommission continues, but its progress is unknown")
)

type leavingNode struct {
	admin.DecommissionStatus

	activeSince time.Time // when overviews began to show the node as not leaving; zero while it is leaving
}

// wait returns when all the given nodes have left or are no longer listed. An overview from a
// decommissioned node is stale, so wait trusts it only for the state of that node itself.
func (w decommissionWaiter) wait(ctx context.Context, nodes []placement.NodeID) ([]admin.DecommissionStatus, error) {
	all := make([]leavingNode, len(nodes))
	for i, node := range nodes {
		all[i].DecommissionStatus = admin.DecommissionStatus{Node: node, Replicas: -1} // -1 forces the first progress line
	}
	for {
		o, err := w.fetch(ctx)
		_, stale := errors.AsType[*staleViewError](err)
		switch {
		case ctx.Err() != nil:
			return nil, errWaitCanceled
		case err != nil && !stale:
			return nil, fmt.Errorf("%w: %w", errProgressUnknown, err)
		}
		done := true
		for i := range all {
			if !stale || all[i].Node == o.SeenBy {
				if err := w.update(&all[i], o); err != nil {
					return nil, err
				}
			}
			done = done && all[i].State == "left"
		}
		switch {
		case done:
			return statuses(all), nil
		case stale:
			return nil, fmt.Errorf("%w: %w", errProgressUnknown, err)
		case !retry.Sleep(ctx, w.interval):
			return nil, errWaitCanceled
		}
	}
}

// update records a node's state from o and prints any progress.
func (w decommissionWaiter) update(l *leavingNode, o cluster.Overview) error {
	before := l.DecommissionStatus
	l.DecommissionStatus = decommissionStatus(o, l.Node)
	if l.Node == o.SeenBy && checkCurrent(o) != nil {
		l.State = "left"
	}
	switch l.State {
	case "left":
		return nil
	case "leaving":
		l.activeSince = time.Time{}
	default: // either the decommission was canceled, or the responding node has not seen it yet
		if l.activeSince.IsZero() {
			l.activeSince = time.Now()
		}
		if time.Since(l.activeSince) >= w.staleTimeout {
			return fmt.Errorf("%s: %w", l.Node, errRecommissioned)
		}
		return nil
	}
	if l.Replicas == before.Replicas || w.progress == nil {
		return nil
	}
	_, err := fmt.Fprintf(w.progress, "%s is leaving: %d replicas remain\n", l.Node, l.Replicas)
	return err
}

func statuses(all []leavingNode) []admin.DecommissionStatus {
	list := make([]admin.DecommissionStatus, len(all))
	for i, l := range all {
		list[i] = l.DecommissionStatus
	}
	return list
}

func decommissionStatus(o cluster.Overview, name placement.NodeID) admin.DecommissionStatus {
	for _, n := range o.Nodes {
		if n.Name == name {
			return admin.DecommissionStatus{Node: name, State: n.State, Replicas: n.Replicas}
		}
	}
	return admin.DecommissionStatus{Node: name, State: "left"}
}

// clusterPoller fetches cluster overviews through an address that may be load-balanced, so each
// response can come from a different node.
type clusterPoller struct {
	overview     func(context.Context) (cluster.Overview, error)
	interval     time.Duration
	retryTimeout time.Duration // how long to keep retrying while the address is unreachable
	// staleTimeout is how long to keep polling while the responses may be stale.
	staleTimeout time.Duration
}

func newClusterPoller(c *adminClient) clusterPoller {
	return clusterPoller{overview: c.Overview, interval: time.Second, retryTimeout: 30 * time.Second, staleTimeout: 10 * time.Second}
}

// staleViewError reports that an overview came from a decommissioned node and may be out of date.
type staleViewError struct{ node placement.NodeID }

func (e *staleViewError) Error() string {
	return fmt.Sprintf("the responding node %s has left the cluster and its view is stale: use --admin to contact another node", e.node)
}

// fetch returns an overview from a current member, retrying transient errors. If only
// decommissioned nodes respond, it returns the last overview together with a staleViewError.
func (w clusterPoller) fetch(ctx context.Context) (cluster.Overview, error) {
	began := time.Now()
	for {
		o, err := w.overview(ctx)
		if err == nil {
			err = checkCurrent(o)
		}
		limit := w.retryTimeout
		if _, out := errors.AsType[*staleViewError](err); out {
			limit = w.staleTimeout
		}
		if err == nil || !isTransient(err) || time.Since(began) >= limit {
			return o, err
		}
		if !retry.Sleep(ctx, w.interval) {
			return o, context.Cause(ctx)
		}
	}
}

func checkCurrent(o cluster.Overview) error {
	if d := decommissionStatus(o, o.SeenBy); d.State == "left" || d.State == "leaving" && d.Replicas == 0 {
		return &staleViewError{o.SeenBy}
	}
	return nil
}

// isTransient reports whether a retry, possibly on another node, may succeed.
func isTransient(err error) bool {
	response, responded := errors.AsType[*adminclient.ResponseError](err)
	return !responded || response.Status == http.StatusServiceUnavailable
}
