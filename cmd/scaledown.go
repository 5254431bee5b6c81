package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/scaler"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

const maxReplicas = 1 << 20

func newScaleDownCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scale-down",
		Short: "Decommission the highest-numbered nodes before shrinking a StatefulSet",
		Long: `Decommission every node whose name is --prefix followed by an ordinal of --replicas or
higher, and wait until all have left. Their pods or machines can then be removed safely.

The nodes leave concurrently, so no data moves twice. Without --force, nothing changes if
fewer than three nodes would remain. If one decommission is rejected, the others are rolled
back. The command is idempotent, and decommissions continue after it times out.

--admin may be a load-balanced address that includes the leaving nodes.`,
		Example: `  holdfast scale-down --prefix holdfast- --replicas 3     # holdfast-3 and higher leave`,
		Args:    command.NoArgs,
	}
	prefix := cmd.Flags().String("prefix", "", "node name prefix that precedes the ordinal")
	replicas := cmd.Flags().Int("replicas", 0, "number of nodes to keep")
	force := cmd.Flags().Bool("force", false, "proceed even if fewer than three nodes would remain")
	timeout := cmd.Flags().Duration("timeout", 10*time.Minute, "how long to wait for the nodes to leave")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if err := errors.Join(
			command.CheckRange("replicas", *replicas, 1, maxReplicas),
			command.CheckRange("timeout", *timeout, time.Second, 24*time.Hour),
			validatePrefix(*prefix),
		); err != nil {
			return command.Usage(err)
		}
		return nil
	}
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		ctx, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		d := scaleDownCommand{
			clusterPoller: newClusterPoller(node), prefix: *prefix, replicas: *replicas, force: *force, progress: s.Stdout,
			decommission: func(ctx context.Context, id placement.NodeID, force bool) (admin.DecommissionStatus, error) {
				return decommission(ctx, node, id, force)
			},
			recommission: func(ctx context.Context, id placement.NodeID) (admin.DecommissionStatus, error) {
				return recommission(ctx, node, id)
			},
		}
		if node.JSON {
			d.progress = io.Discard
		}
		left, err := d.run(ctx)
		if err != nil || !node.JSON {
			return err
		}
		return command.WriteJSON(s.Stdout, scaleDownResult{Nodes: left})
	})
}

// scaleDownResult is the JSON output of the scale-down command.
type scaleDownResult struct {
	Nodes []admin.DecommissionStatus `json:"nodes"` // removed nodes, highest ordinal first
}

func validatePrefix(prefix string) error {
	if prefix == "" {
		return errors.New("--prefix is required: for nodes named holdfast-0, holdfast-1 and so on, use \"holdfast-\"")
	}
	if !nodeNamePattern.MatchString(prefix + "0") {
		return fmt.Errorf("--prefix is %q: want the beginning of a valid node name", prefix)
	}
	return nil
}

// scaleDownCommand decommissions the nodes named prefix+N for N >= replicas.
type scaleDownCommand struct {
	clusterPoller

	prefix   string
	replicas int
	force    bool
	progress io.Writer

	decommission func(ctx context.Context, node placement.NodeID, force bool) (admin.DecommissionStatus, error)
	recommission func(ctx context.Context, node placement.NodeID) (admin.DecommissionStatus, error)
}

// run returns when all excess nodes have left.
func (s scaleDownCommand) run(ctx context.Context) ([]admin.DecommissionStatus, error) {
	o, err := s.fetch(ctx)
	if err != nil {
		return nil, err
	}
	excess, err := s.excessNodes(o)
	if err != nil {
		return nil, err
	}
	if len(excess) == 0 {
		_, err := fmt.Fprintf(s.progress, "No node is named %s%d or higher: there is nothing to do.\n", s.prefix, s.replicas)
		return []admin.DecommissionStatus{}, err
	}
	if err := s.precheck(o, excess); err != nil {
		return nil, err
	}
	if err := s.decommissionAll(ctx, o, excess); err != nil {
		return nil, err
	}
	left, err := decommissionWaiter{clusterPoller: s.clusterPoller, progress: s.progress}.wait(ctx, excess)
	if errors.Is(err, errWaitCanceled) || errors.Is(err, errProgressUnknown) {
		return nil, fmt.Errorf("%s: %w; run this again to keep waiting", joinNames(excess), err)
	}
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintf(s.progress, "%s: left the cluster. You can remove the machines and delete their data.\n", joinNames(excess))
	return left, err
}

// excessNodes returns the nodes that still have to leave, highest ordinal first.
func (s scaleDownCommand) excessNodes(o cluster.Overview) ([]placement.NodeID, error) {
	numbers := make(map[placement.NodeID]int)
	var leave, all []placement.NodeID
	for _, node := range o.Nodes {
		all = append(all, node.Name)
		number, ok := scaler.Ordinal(string(node.Name), s.prefix)
		if !ok {
			continue
		}
		numbers[node.Name] = number
		if number >= s.replicas && node.State != "left" {
			leave = append(leave, node.Name)
		}
	}
	if len(numbers) == 0 {
		return nil, fmt.Errorf("no node name consists of %q and a number: check --prefix; the members are %s",
			s.prefix, joinNames(all))
	}
	slices.SortFunc(leave, func(a, b placement.NodeID) int { return cmp.Compare(numbers[b], numbers[a]) })
	return leave, nil
}

// precheck returns an error if too few nodes would remain. The control group's leader enforces that
// rule too, but only per decommission, so it would reject the scale-down halfway through.
func (s scaleDownCommand) precheck(o cluster.Overview, excess []placement.NodeID) error {
	left, marked := 0, 0
	for _, node := range o.Nodes {
		switch {
		case !slices.Contains(excess, node.Name):
			if node.State == "in" {
				left++
			}
		case node.State == "leaving":
			marked++
		}
	}
	switch {
	case marked == len(excess):
		return nil // an earlier run has already started every decommission
	case left == 0:
		return fmt.Errorf("no node would be left without %s; nothing was changed", joinNames(excess))
	case left < placement.ReplicationFactor && len(o.Nodes) >= placement.ReplicationFactor && !s.force:
		return fmt.Errorf("without %s, %d of %d nodes would be left, and with fewer than %d a single failure can lose "+
			"quorum or data; nothing was changed; use --force to proceed",
			joinNames(excess), left, len(o.Nodes), placement.ReplicationFactor)
	}
	return nil
}

// decommissionAll starts decommissioning the nodes. If the cluster rejects one decommission,
// decommissionAll cancels those that it has already started.
func (s scaleDownCommand) decommissionAll(ctx context.Context, o cluster.Overview, excess []placement.NodeID) error {
	var done []placement.NodeID
	for _, node := range excess {
		if decommissionStatus(o, node).State == "leaving" {
			continue
		}
		err := s.decommissionOne(ctx, node)
		if err == nil {
			done = append(done, node)
			continue
		}
		err = fmt.Errorf("decommission %s: %w", node, err)
		switch {
		case len(done) == 0:
			return err
		case isTransient(err):
			return fmt.Errorf("%w; already leaving: %s; run this again", err, joinNames(done))
		default:
			return s.rollBack(ctx, done, err)
		}
	}
	return nil
}

// decommissionOne starts decommissioning a node. It retries transient errors, because the request
// may reach a node that is still starting or has already left the cluster.
func (s scaleDownCommand) decommissionOne(ctx context.Context, node placement.NodeID) error {
	began := time.Now()
	for {
		_, err := s.decommission(ctx, node, s.force)
		if err == nil {
			return nil
		}
		if !isTransient(err) {
			// A decommission from an earlier run may have just completed.
			o, fetchErr := s.fetch(ctx)
			if fetchErr == nil && decommissionStatus(o, node).State == "left" {
				return nil
			}
			return err
		}
		if time.Since(began) >= s.retryTimeout {
			return err
		}
		if !retry.Sleep(ctx, s.interval) {
			return context.Cause(ctx)
		}
	}
}

// rollBack recommissions the nodes. It returns cause, annotated with the result of the rollback.
func (s scaleDownCommand) rollBack(ctx context.Context, done []placement.NodeID, cause error) error {
	var errs []error
	for _, node := range done {
		if _, err := s.recommission(ctx, node); err != nil {
			errs = append(errs, fmt.Errorf("%s is still leaving because the rollback failed: %w", node, err))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w; %w", cause, err)
	}
	return fmt.Errorf("%w; rolled back: %s", cause, joinNames(done))
}

func joinNames(nodes []placement.NodeID) string {
	list := make([]string, len(nodes))
	for i, node := range nodes {
		list[i] = string(node)
	}
	return strings.Join(list, ", ")
}
