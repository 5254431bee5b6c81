//go:build faults

package chaos

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/local"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// mistake is something that nodes do wrong on purpose, and what shows it.
type mistake struct {
	name      string
	about     string
	workloads string
	schedule  []string
	most      int            // runs within which it is caught
	tune      func(*options) // nil: nothing
}

// mistakes returns those that breaking real processes brings to light soon. Others need a moment that processes hit too
// seldom: TestClusterCatches of cmd/holdfast leads a simulated cluster straight to it.
func mistakes() []mistake {
	times := func(n int, faults ...string) (all []string) {
		for range n {
			all = append(all, faults...)
		}
		return all
	}
	return []mistake{
		{"ungated", "acknowledged before the commit", "counter,events", times(3, "kill owner 1s"), 5, nil},
		{"unproved", "reads are answered without a proof of the ownership", "register", hangs(), 5, manyReaders},
		{"rerun", "a call that has started runs again", "steps", times(3, "kill owner 1s"), 5, nil},
		{"ack-before-sync", "the log answers before it is synced", "counter,events", times(3, "power all 1s"), 5, nil},
		{"no-filter", "no frame is known to have come", "chat", times(3, "kill owner 1s"), 5, nil},
		{"no-replay", "a client that comes back gets nothing that it missed", "chat", times(3, "kill any 1s"), 5, nil},
		{"early-alarm", "alarms ring up to a second early", "alarms", []string{"delay any 1s"}, 2, nil},
	}
}

// hangs lets each node's disk hang in turn. Its node answers clients all the while, and does not know that others
// have taken its place: Raft's loop waits for the disk.
func hangs() []string {
	return []string{"disk-hang node-1 5s", "disk-hang node-2 5s", "disk-hang node-3 5s"}
}

// manyReaders has clients at every node read what it may own. Few shards have writes under way all the time, so that Raft
// waits for the disk in each of them.
func manyReaders(o *options) {
	o.clients, o.every, o.cluster.shards = 24, 200*time.Millisecond, 2
}

// mistakesCommands returns what shows that the checks can fail.
func mistakesCommands(p Program) []*cobra.Command {
	return []*cobra.Command{{
		Use:   "mistakes [NAME]...",
		Short: "Run nodes that are broken on purpose, and see whether that is noticed",
		RunE: func(c *cobra.Command, names []string) error {
			return isolated(true, func() error { return catchAll(c.Context(), p, names, c.OutOrStdout(), c.ErrOrStderr()) })
		},
	}}
}

// catchAll prints which mistakes were caught, and returns an error if one was not.
func catchAll(ctx context.Context, p Program, names []string, out, progress io.Writer) error {
	table := texttable.Table{{"MISTAKE, IN REAL PROCESSES", "CAUGHT IN RUN", "OF AT MOST", "BY"}}
	missed := 0
	for _, name := range names {
		if !slices.ContainsFunc(mistakes(), func(m mistake) bool { return m.name == name }) {
			return fmt.Errorf("there is no mistake %q; without names all are tried", name)
		}
	}
	for _, m := range mistakes() {
		if len(names) > 0 && !slices.Contains(names, m.name) {
			continue
		}
		run, finding, err := m.catch(ctx, p, progress)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		if finding == "" {
			missed++
			table.Add(m.about, "never", m.most, "")
			continue
		}
		table.Add(m.about, run, m.most, finding)
	}
	if err := table.Write(out); err != nil {
		return err
	}
	if missed > 0 {
		return fmt.Errorf("%d mistakes were not noticed", missed)
	}
	return nil
}

// catch breaks clusters of nodes that make the mistake until it is noticed.
func (m mistake) catch(ctx context.Context, p Program, progress io.Writer) (run int, finding string, err error) {
	for run = 1; run <= m.most && ctx.Err() == nil; run++ {
		if finding, err = m.try(ctx, p, uint64(run), progress); err != nil || finding != "" {
			return run, finding, err
		}
	}
	return run, "", ctx.Err()
}

// try is one run. It returns what was noticed.
func (m mistake) try(ctx context.Context, p Program, seed uint64, progress io.Writer) (string, error) {
	work, err := local.NewWorkdir()
	if err != nil {
		return "", err
	}
	defer work.Close() //nolint:errcheck // the next run sweeps what is left
	o := defaultOptions()
	o.view, o.seed = viewLine, seed
	o.schedule, o.workloads = filepath.Join(work.Path, scheduleFile), strings.Split(m.workloads, ",")
	if err := os.WriteFile(o.schedule, []byte(strings.Join(m.schedule, "\n")), 0o600); err != nil {
		return "", err
	}
	o.every /= 4                // more calls, more that can go wrong
	o.timeout = 2 * time.Second // who waits for a node that does not answer sees nothing of the others
	if m.tune != nil {
		m.tune(o)
	}
	o.cluster.env = []string{cmd.InjectBugVariable + "=" + m.name}
	t, err := runIn(ctx, work.Path, p, o, progress)
	if err != nil {
		return "", err
	}
	return noticed(t.result), nil
}

// noticed returns what is wrong with a run: a broken promise, or a cluster that did not recover from a fault.
func noticed(r *report.Result) string {
	for _, a := range r.Anomalies {
		return a.Workload + ": " + a.Text
	}
	for _, f := range r.Faults {
		if f.Whole == 0 {
			return fmt.Sprintf("the cluster does not recover from %s", f.What)
		}
	}
	return ""
}
