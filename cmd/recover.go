package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
	"github.com/holdfast-dev/holdfast/placement"
)

const planOnly = "Nothing has been changed. Add --yes to proceed.\n"

func newRecoverCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Bring a cluster or shards back after the permanent loss of a quorum",
		Long: `Bring a cluster or single shards back after a quorum of their replicas is permanently lost.
Acknowledged writes that only the lost replicas had are lost. If the nodes can be started with
their data, do that instead.

Each subcommand shows its plan, and changes nothing unless --yes is set. See
docs/operations/disaster-recovery.md.`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newRecoverClusterCommand(s), newRecoverShardsCommand(s), newRecoverSetAsideCommand(s))
	return cmd
}

func addYes(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("yes", false, "carry out the plan instead of only showing it")
}

func newRecoverClusterCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster DIR",
		Short: "Continue a cluster with the nodes that have kept their data directories",
		Long: `Continue a cluster whose control group has lost its quorum. Stop all nodes, run this command on
the data directory of each survivor with the same --survivors, and start the survivors.

All other nodes are removed. The cluster starts a new epoch and refuses their data directories.
If a removed node still runs, it exits when it meets a survivor.`,
		Example: `  holdfast recover cluster /var/lib/holdfast
  holdfast recover cluster /var/lib/holdfast --survivors n1,n4 --yes`,
		Args: directoryArguments("the data directory of a stopped node"),
	}
	survivors := cmd.Flags().StringSlice("survivors", nil,
		"nodes that continue, in the same order on each of them (default: only the node of DIR)")
	yes, output := addYes(cmd), command.AddOutput(cmd.Flags())
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		recovery, err := cluster.PlanRecovery(cluster.Config{Dir: args[0]}, *survivors)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, recovery.Close()) }()
		result := clusterRecovery{RecoveryPlan: recovery.Plan, Applied: *yes}
		if *yes {
			if err := recovery.Apply(); err != nil {
				return err
			}
		}
		return output.To(s.Stdout).Print(result, result.write)
	}
	return cmd
}

func directoryArguments(wanted ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != len(wanted) || slices.Contains(args, "") {
			return command.Usage(fmt.Errorf("recover %s requires %s", cmd.Name(), strings.Join(wanted, " and ")))
		}
		return nil
	}
}

// clusterRecovery is the JSON output of the recover cluster command.
type clusterRecovery struct {
	cluster.RecoveryPlan

	Applied bool `json:"applied"`
}

func (r clusterRecovery) write(w io.Writer) error {
	var head, shards texttable.Table
	head.Add("cluster", r.ClusterID)
	head.Add("new epoch", r.Epoch)
	head.Add("survivors", strings.Join(r.Survivors, ", "))
	head.Add("removed", strings.Join(r.Removed, ", "))
	shards.Add("SHARD", "OUTCOME", "REPLICAS LEFT", "LAST ENTRY ON "+r.Node)
	counts := make(map[cluster.RecoveryOutcome]int)
	for _, s := range r.Shards {
		counts[s.Outcome]++
		shards.Add(s.Shard, s.Outcome, strings.Join(s.Survivors, ","), describeEntry(s.Last))
	}
	var text strings.Builder
	for _, line := range []struct {
		outcome cluster.RecoveryOutcome
		meaning string
	}{
		{cluster.RecoveryIntact, "keep a quorum and lose nothing"},
		{cluster.RecoveryRestarted, "restart from " + r.Survivors[0] + " and lose any write after their last entry there"},
		{cluster.RecoveryPending, "stay unavailable until you run 'holdfast recover shards'"},
		{cluster.RecoveryNoReplica, "have no replica left: all of their objects are lost"},
	} {
		if counts[line.outcome] > 0 {
			fmt.Fprintf(&text, "%d shards %s.\n", counts[line.outcome], line.meaning)
		}
	}
	switch {
	case !r.Applied:
		text.WriteString(planOnly)
	case len(r.Survivors) > 1:
		text.WriteString("Recovered. Run the same command for the other survivors, then start all of them.\n")
	default:
		text.WriteString("Recovered. Start this node, then add nodes with empty data directories.\n")
	}
	return writeSections(w, text.String(), head, shards)
}

func writeSections(w io.Writer, last string, tables ...texttable.Table) error {
	for _, t := range tables {
		if err := t.Write(w); err != nil {
			return err
		}
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
	}
	_, err := io.WriteString(w, last)
	return err
}

func describeEntry(e *group.LastEntry) string {
	switch {
	case e == nil:
		return ""
	case e.Time.IsZero():
		return fmt.Sprintf("index %d", e.Index)
	default:
		return fmt.Sprintf("index %d at %s", e.Index, e.Time.Format(time.RFC3339))
	}
}

// shardRecovery is an element of the JSON output of the recover shards command.
type shardRecovery struct {
	Shard placement.ShardID `json:"shard"`
	State cluster.Condition `json:"state"`
	// Source is the replica that the shard restarts from, or nil if it has none.
	Source *cluster.ReplicaOverview `json:"source"`
	// Dropped lists the nodes of the other replicas.
	Dropped []placement.NodeID `json:"dropped"`
	Applied bool               `json:"applied"`
}

func newRecoverShardsCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "shards",
		Short: "Restart shards that have no quorum from their most complete replica",
		Long: `Restart each shard whose state is lost or no_quorum from its most complete reachable replica.
The cluster keeps running, and its control group must have a quorum.

The shard's other replicas are dropped. Make sure that their nodes are stopped, and not just
unreachable. If such a node returns, it sets its replica aside.`,
		Example: `  holdfast recover shards
  holdfast recover shards --shard 3,17 --yes`,
		Args: command.NoArgs,
	}
	only := cmd.Flags().UintSlice("shard", nil, "recover only these shards")
	allowEmpty := cmd.Flags().Bool("allow-empty", false, "restart shards that have no reachable replica without any of their objects")
	yes := addYes(cmd)
	return adminCommand(s, cmd, func(ctx context.Context, node *adminClient, _ []string) error {
		o, err := node.Overview(ctx)
		if err != nil {
			return err
		}
		plan, err := planShardRecovery(o, *only)
		if err != nil {
			return err
		}
		if *yes {
			err = recoverShards(ctx, node, plan, *allowEmpty)
			if after, _ := node.Overview(ctx); err == nil && len(after.Shards) > len(o.Shards) {
				err = fmt.Errorf("the recovery has completed the split of shard %d, whose other half may need a recovery too: run this command again",
					placement.Parent(placement.ShardID(len(o.Shards))))
			}
		}
		return errors.Join(err, node.Print(plan, func(w io.Writer) error { return writeShardRecovery(w, plan, *yes) }))
	})
}

func planShardRecovery(o cluster.Overview, only []uint) ([]shardRecovery, error) {
	if o.Control.Degraded() {
		return nil, errors.New(controlProblem(o.Control))
	}
	if err := checkShardFlag(o, only); err != nil {
		return nil, err
	}
	for _, shard := range only {
		if !o.Shards[shard].Recoverable() {
			return nil, fmt.Errorf("shard %d is %s: only a shard that is lost or has no quorum can be recovered", shard, o.Shards[shard].State)
		}
	}
	plan := []shardRecovery{}
	for _, shard := range o.Shards {
		if !shard.Recoverable() || len(only) > 0 && !slices.Contains(only, uint(shard.Shard)) {
			continue
		}
		r := shardRecovery{Shard: shard.Shard, State: shard.State, Dropped: []placement.NodeID{}}
		best, ok := shard.BestReplica()
		if ok {
			r.Source = &best
		}
		for _, replica := range shard.Replicas {
			if replica.Number != best.Number {
				r.Dropped = append(r.Dropped, replica.Node)
			}
		}
		plan = append(plan, r)
	}
	return plan, nil
}

func recoverShards(ctx context.Context, node *adminClient, plan []shardRecovery, allowEmpty bool) error {
	skipped := 0
	for i, r := range plan {
		var source uint64
		if r.Source != nil {
			source = r.Source.Number
		} else if !allowEmpty {
			skipped++
			continue
		}
		if err := node.Call(ctx, http.MethodPost, fmt.Sprintf("/shards/%d/recover?source=%d", r.Shard, source), &struct{}{}); err != nil {
			return fmt.Errorf("recover shard %d: %w", r.Shard, err)
		}
		plan[i].Applied = true
	}
	if skipped > 0 {
		return fmt.Errorf("%d shards have no reachable replica: restore a backup, or add --allow-empty to give up their objects", skipped)
	}
	return nil
}

func writeShardRecovery(w io.Writer, plan []shardRecovery, yes bool) error {
	if len(plan) == 0 {
		return writeSections(w, "No shard is lost or without a quorum.\n")
	}
	var t texttable.Table
	t.Add("SHARD", "STATE", "RESTARTS FROM", "LAST ENTRY", "DROPS REPLICAS ON")
	applied := 0
	for _, r := range plan {
		from, last := "nothing", ""
		if r.Source != nil {
			from, last = string(r.Source.Node), describeEntry(r.Source.Last)
		}
		if r.Applied {
			applied++
		}
		t.Add(r.Shard, r.State, from, last, joinNames(r.Dropped))
	}
	text := "Each shard loses any write after its last entry.\n" + planOnly
	if yes {
		text = fmt.Sprintf("Recovered %d of %d shards. Run 'holdfast status' to follow their replication.\n", applied, len(plan))
	}
	return writeSections(w, text, t)
}

func newRecoverSetAsideCommand(s IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-aside FROM DIR",
		Short: "Create a data directory from replicas that were set aside, to read their objects",
		Long: `Create the data directory DIR from the copies in FROM, the set-aside directory of a node. A node
that is started on DIR forms a cluster of its own and serves the objects as they were in the
copies. Shards without a copy are empty. FROM is not changed, and its node may be running.`,
		Example: `  holdfast recover set-aside /var/lib/holdfast/set-aside /tmp/copies --yes`,
		Args:    directoryArguments("a set-aside directory", "a new data directory"),
	}
	yes, output := addYes(cmd), command.AddOutput(cmd.Flags())
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if err := output.Validate(); err != nil {
			return command.Usage(err)
		}
		copies, err := cluster.ReadSetAside(cluster.Config{Dir: args[1]}, args[0])
		if err != nil {
			return err
		}
		text := planOnly
		if *yes {
			if err := extractCopies(copies); err != nil {
				return fmt.Errorf("%w; delete %s before you try again", err, args[1])
			}
			text = "Created. Start a node on the new directory to read the objects.\n"
		}
		var t texttable.Table
		t.Add("SHARD", "SET ASIDE AT", "REASON")
		for _, c := range copies.Copies {
			t.Add(c.Shard, c.Time.Format(time.RFC3339), c.Reason)
		}
		return output.To(s.Stdout).Print(copies.Copies, func(w io.Writer) error { return writeSections(w, text, t) })
	}
	return cmd
}

func extractCopies(copies *cluster.SetAside) error {
	return copies.Extract(func(dir string) (group.StateMachine, io.Closer, error) {
		state, err := store.Open(store.Config{Dir: dir, InitialShards: copies.InitialShards()})
		return state, state, err
	})
}
