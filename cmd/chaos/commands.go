package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/podfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

func newFaultsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "faults",
		Short: "List the kinds of faults",
		Long: `List the kinds of faults.

Each line of a schedule has a kind of fault, optionally followed by its victims and duration, as in
'freeze owner 5s'. The victims are any, owner, majority, all, a node name, or an object such as
ChatRoom/lobby, which selects its owner.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			table := texttable.Table{{"FAULT", "VICTIMS", "DURATION", "DESCRIPTION"}}
			for _, k := range plan.Kinds() {
				table.Add(k.Name, fmt.Sprint(k.Victims), k.Length, k.Description)
			}
			impossible := plan.Unsupported()
			for _, name := range slices.Sorted(maps.Keys(impossible)) {
				table.Add(name, "", "", "not possible: "+impossible[name])
			}
			return table.Write(c.OutOrStdout())
		},
	}
}

func newCheckCommand(p Program) *cobra.Command {
	return &cobra.Command{
		Use:   "check DIRECTORY",
		Short: "Check the recorded history of a run again",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			r, err := recheck(p, args[0], c.OutOrStdout())
			if err != nil {
				return err
			}
			return verdict(r)
		},
	}
}

// recheck checks the history saved in dir and prints the result.
func recheck(p Program, dir string, out io.Writer) (*report.Result, error) {
	history, err := readHistory(filepath.Join(dir, historyFile))
	if err != nil {
		return nil, err
	}
	before, err := readResult(dir)
	if err != nil {
		return nil, err
	}
	r := &report.Result{Exceeded: before.Exceeded, Untested: before.Untested} // the history does not record these problems
	if len(history) != before.Stats.Ops {
		r.Untested = append(r.Untested, fmt.Sprintf("the history has %d of %d operations", len(history), before.Stats.Ops))
	}
	r.AddAnomalies(workload.Check(usedWorkloads(p.Workloads, history), history))
	known := names(p.Workloads)
	for _, o := range history {
		if !slices.Contains(known, o.Workload) {
			known = append(known, o.Workload)
			r.Untested = append(r.Untested, "this program has no workload "+o.Workload+": use the program that recorded the run")
		}
	}
	r.Untested = slices.Compact(slices.Sorted(slices.Values(r.Untested)))
	r.Decide()
	_, err = fmt.Fprintf(out, "%s: %d operations checked\n%s", dir, len(history), r.Conclusion())
	return r, err
}

func usedWorkloads(workloads []workload.Workload, history []workload.Op) []workload.Workload {
	return slices.DeleteFunc(slices.Clone(workloads), func(w workload.Workload) bool {
		return !slices.ContainsFunc(history, func(o workload.Op) bool { return o.Workload == w.Name() })
	})
}

func newReplayCommand(p Program) *cobra.Command {
	o := defaultOptions()
	o.cluster.auth = p.Auth
	cmd := &cobra.Command{
		Use:   "replay DIRECTORY",
		Short: "Recheck a run, then repeat it with the same faults, seed and flags",
		Long: `Recheck a run, then repeat it with the same faults on the same nodes, and the same seed and flags.
Flags given here override the recorded ones. Flags that select a program or a cluster must be given again.
The new report goes to DIRECTORY/replay, and the exit code is its verdict.`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			before, err := readResult(args[0])
			if err != nil {
				return err
			}
			if err := restoreFlags(c.Flags(), before.Flags); err != nil {
				return err
			}
			o.given = givenFlags(c.Flags())
			o.schedule, o.seed = filepath.Join(args[0], scheduleFile), cmp.Or(o.seed, before.Seed)
			if err := o.validate(p); err != nil {
				return err
			}
			if !c.Flags().Changed("output") {
				o.output = filepath.Join(args[0], "replay") // do not overwrite the original report
			}
			return isolated(o.useNamespaces(), func() error {
				if _, err := recheck(p, args[0], c.OutOrStdout()); err != nil {
					return err
				}
				return run(c.Context(), p, o, c.OutOrStdout(), c.ErrOrStderr())
			})
		},
	}
	o.add(cmd)
	return cmd
}

func newUndoCommand() *cobra.Command {
	o := defaultOptions()
	cmd := &cobra.Command{
		Use:   "undo",
		Short: "Undo the faults left by an interrupted run",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !o.cluster.external.any() {
				return errors.New("undo needs --commands or --kubernetes; local clusters are cleaned up automatically")
			}
			at, err := openTarget(c.Context(), o, "", c.OutOrStdout())
			if err != nil {
				return err
			}
			return at.Close()
		},
	}
	o.cluster.external.add(cmd.Flags())
	cmd.MarkFlagsMutuallyExclusive("commands", "kubernetes")
	return cmd
}

// newInsideCommand returns the command that runs in an ephemeral container in a node's pod.
func newInsideCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "inside FAULT NODE LENGTH",
		Hidden: true,
		Args:   cobra.ExactArgs(3),
		RunE: func(c *cobra.Command, args []string) error {
			length, err := time.ParseDuration(args[2])
			if err != nil {
				return err
			}
			return podfault.Do(c.Context(), args[0], args[1], length)
		},
	}
}
