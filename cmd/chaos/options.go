package chaos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

// options holds the command-line flags. See the add method for their help texts.
type options struct {
	cluster   clusterOptions
	duration  time.Duration
	seed      uint64
	faults    []string
	schedule  string
	workloads []string
	clients   int
	every     time.Duration
	timeout   time.Duration
	maxGap    time.Duration
	maxHeal   time.Duration
	output    string
	keepData  bool
	view      string
	network   bool
	given     map[string][]string // flags set on the command line, saved for replay
}

// externalClusterOptions selects an existing cluster. At most one of commands and release is set.
type externalClusterOptions struct {
	commands  string // path of the cluster file
	release   string // StatefulSet on Kubernetes
	tokenFile string
	image     string
}

func (o externalClusterOptions) any() bool { return o.commands != "" || o.release != "" }

// useNamespaces reports whether each node should get its own network namespace.
func (o *options) useNamespaces() bool { return o.network && !o.cluster.external.any() }

type clusterOptions struct {
	external  externalClusterOptions // if unset, the other fields describe a local cluster
	binary    string
	upgradeTo string
	nodes     int
	shards    int
	dataMB    int
	flags     []string
	env       []string
	auth      string // Program.Auth

	restoreNodes, restoreShards int
}

func defaultOptions() *options {
	return &options{
		cluster:  clusterOptions{nodes: 3, shards: 16},
		duration: 2 * time.Minute, clients: 4, every: 100 * time.Millisecond, timeout: 10 * time.Second,
		maxGap: 10 * time.Second, maxHeal: time.Minute, output: "chaos-report", view: viewAuto, network: true,
	}
}

func (o *options) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.DurationVar(&o.duration, "duration", o.duration, "how long to inject faults; 0 injects each kind once")
	flags.Uint64Var(&o.seed, "seed", o.seed, "seed of the fault sequence; 0 picks one at random")
	flags.StringSliceVar(&o.faults, "faults", o.faults,
		"kinds of faults to inject, such as kill,partition (default all supported)")
	flags.StringVar(&o.schedule, "schedule", o.schedule,
		"file of faults to inject in order, one per line, such as 'freeze owner 5s'")
	flags.StringSliceVar(&o.workloads, "workloads", o.workloads, "workloads to run, such as counter,chat (default all)")
	flags.IntVar(&o.clients, "clients", o.clients, "clients per workload")
	flags.DurationVar(&o.every, "every", o.every, "mean interval between a client's requests")
	flags.DurationVar(&o.timeout, "timeout", o.timeout, "request timeout")
	flags.DurationVar(&o.maxGap, "max-gap", o.maxGap, "longest allowed outage of a shard while a quorum is available")
	flags.DurationVar(&o.maxHeal, "max-heal", o.maxHeal, "time allowed for the cluster to become healthy after a fault")
	flags.StringVar(&o.output, "output", o.output,
		"directory for the report, history and node logs; an earlier report is overwritten")
	flags.BoolVar(&o.keepData, "keep-data", o.keepData, "also save the nodes' data directories if the run does not pass")
	flags.StringVar(&o.view, "view", o.view,
		"progress display: full (full screen), line (log lines), or auto (full on a terminal)")
	flags.BoolVar(&o.network, "network", o.network,
		"give each node a network namespace; if false, a proxy in each node injects network faults")

	c := &o.cluster
	flags.StringVar(&c.binary, "binary", c.binary, "node binary (default this program)")
	flags.StringVar(&c.upgradeTo, "upgrade-to", c.upgradeTo, "node binary that the upgrade fault switches to")
	flags.IntVar(&c.nodes, "nodes", c.nodes, "number of nodes")
	flags.IntVar(&c.shards, "shards", c.shards, "number of shards, a power of two")
	flags.IntVar(&c.dataMB, "data-mb", c.dataMB, "megabytes to store before the run and read back after it; needs the class EventStore")
	flags.StringArrayVar(&c.flags, "node-flag", c.flags, "flag for every node, such as --node-flag=--idle-timeout=5s; may be repeated")
	flags.IntVar(&c.restoreNodes, "restore-nodes", c.restoreNodes,
		"back up during the run, then destroy the cluster, and check one with this many nodes that starts from the backup")
	flags.IntVar(&c.restoreShards, "restore-shards", c.restoreShards, "number of shards of the restored cluster (default --shards)")
	c.external.add(flags)
	for _, running := range []string{"commands", "kubernetes"} {
		for _, started := range []string{"binary", "upgrade-to", "nodes", "shards", "data-mb", "node-flag", "restore-nodes"} {
			cmd.MarkFlagsMutuallyExclusive(running, started)
		}
	}
	cmd.MarkFlagsMutuallyExclusive("commands", "kubernetes")
}

func (o *externalClusterOptions) add(flags *pflag.FlagSet) {
	flags.StringVar(&o.commands, "commands", o.commands,
		"test an existing cluster: file with its addresses and the shell commands that inject faults")
	flags.StringVar(&o.release, "kubernetes", o.release, "test this StatefulSet of the Helm chart; must run in a pod in the same namespace")
	flags.StringVar(&o.tokenFile, "admin-token-file", o.tokenFile, "file with the nodes' admin token, for --kubernetes")
	flags.StringVar(&o.image, "image", o.image,
		"image of this program, for --kubernetes; without it, process faults are skipped")
}

func givenFlags(flags *pflag.FlagSet) map[string][]string {
	all := make(map[string][]string)
	flags.Visit(func(f *pflag.Flag) {
		all[f.Name] = []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			all[f.Name] = list.GetSlice()
		}
	})
	return all
}

// restoreFlags applies the flags of a recorded run. It skips --output, --schedule, --view and any
// flag that is already set. Flags that select a program or cluster are never restored, because the
// report may be untrusted; restoreFlags returns an error unless the user has given them again.
func restoreFlags(flags *pflag.FlagSet, run map[string][]string) error {
	var errs []error
	for name, values := range run {
		f := flags.Lookup(name)
		if f == nil || f.Changed || slices.Contains([]string{"output", "schedule", "view"}, name) {
			continue
		}
		if slices.Contains([]string{"binary", "upgrade-to", "node-flag", "commands", "kubernetes", "image", "admin-token-file"}, name) {
			errs = append(errs, fmt.Errorf("the run used --%s %q: pass it again; replay does not take programs or clusters from a report",
				name, strings.Join(values, " ")))
			continue
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			errs = append(errs, list.Replace(values))
		} else {
			errs = append(errs, f.Value.Set(strings.Join(values, "")))
		}
	}
	return errors.Join(errs...)
}

// validate reports all invalid flags at once.
func (o *options) validate(p Program) error {
	var errs []error
	if o.duration < 0 || o.every <= 0 || o.timeout <= 0 || o.maxGap <= 0 || o.maxHeal <= 0 || o.clients < 1 {
		errs = append(errs, errors.New("--clients, --every, --timeout, --max-gap and --max-heal must be positive, and --duration at least 0"))
	}
	const mostNodes = 50 // more would overload one machine
	if o.cluster.nodes < 1 || o.cluster.nodes > mostNodes {
		errs = append(errs, fmt.Errorf("--nodes is %d: want 1 to %d", o.cluster.nodes, mostNodes))
	}
	if o.cluster.restoreNodes < 0 || o.cluster.restoreNodes > mostNodes || o.cluster.restoreNodes == 0 && o.cluster.restoreShards != 0 {
		errs = append(errs, fmt.Errorf("--restore-nodes is %d: want 1 to %d", o.cluster.restoreNodes, mostNodes))
	}
	if !slices.Contains([]string{viewAuto, viewFull, viewLine}, o.view) {
		errs = append(errs, fmt.Errorf("--view is %q: want %s, %s or %s", o.view, viewAuto, viewFull, viewLine))
	}
	for _, name := range o.faults {
		if _, ok := plan.KindOf(name); !ok {
			errs = append(errs, fmt.Errorf("--faults: unknown fault %q; `%s faults` lists them", name, p.Name))
		}
	}
	for _, name := range o.workloads {
		if !slices.ContainsFunc(p.Workloads, func(w workload.Workload) bool { return w.Name() == name }) {
			errs = append(errs, fmt.Errorf("--workloads: unknown workload %q; choose from %s", name, strings.Join(names(p.Workloads), ", ")))
		}
	}
	if o.schedule != "" {
		_, err := o.scheduled()
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (o *options) scheduled() ([]plan.Fault, error) {
	file, err := os.Open(o.schedule)
	if err != nil {
		return nil, fmt.Errorf("--schedule: %w", err)
	}
	defer file.Close() //nolint:errcheck // read-only
	faults, err := plan.Parse(file)
	if err != nil {
		return nil, fmt.Errorf("--schedule %s: %w", o.schedule, err)
	}
	return faults, nil
}

func (o *options) chosen(all []workload.Workload) []workload.Workload {
	if len(o.workloads) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(w workload.Workload) bool { return !slices.Contains(o.workloads, w.Name()) })
}

func names(workloads []workload.Workload) []string {
	all := make([]string, len(workloads))
	for i, w := range workloads {
		all[i] = w.Name()
	}
	return all
}
