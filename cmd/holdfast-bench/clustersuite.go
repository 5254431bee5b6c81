package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// clusterOptions holds the flags that only the cluster benchmark has.
type clusterOptions struct {
	rows     string
	warmUp   time.Duration
	overload time.Duration
	rooms    int
	sessions int
	alarms   int
	profiles string
	update   string
}

func (o *clusterOptions) register(flags *flag.FlagSet) {
	var names []string
	for _, row := range clusterRows() {
		names = append(names, row.name)
	}
	flags.StringVar(&o.rows, "rows", strings.Join(names, ","), "measurements to take")
	flags.DurationVar(&o.warmUp, "warm-up", time.Second, "time before each slice; its errors count, its rate does not")
	flags.DurationVar(&o.overload, "overload", time.Minute, "length of the overload")
	flags.IntVar(&o.rooms, "rooms", 1000, "rooms of the rows chat and storm")
	flags.IntVar(&o.sessions, "sessions", 10_000, "sessions of the row storm")
	flags.IntVar(&o.alarms, "alarms", 50_000, "alarms that are due at once")
	flags.StringVar(&o.profiles, "profiles", "", "directory for CPU profiles of one node; profiling lowers the figures")
	flags.StringVar(&o.update, "update", "", "Markdown file whose tables and plots to replace with those of this run")
}

// clusterRow is a measurement that -rows can select.
type clusterRow struct {
	name    string
	measure func(*clusterSuite, context.Context) error
	// fresh gives the row a new cluster, so that it does not pay for the garbage, the sockets or the
	// dead node of another row.
	fresh bool
}

// clusterRows returns the rows in the order in which they run.
func clusterRows() []clusterRow {
	return []clusterRow{
		{"idle", (*clusterSuite).idleCPU, false},
		{"latency", (*clusterSuite).singleClient, false},
		{"etcd", (*clusterSuite).againstEtcd, false},
		{"connections", (*clusterSuite).manyConnections, false},
		{"wrk", (*clusterSuite).crossCheck, false},
		{"curve", (*clusterSuite).latencyCurve, false},
		{"overload", (*clusterSuite).cheapOverload, false},
		{"overload-costly", (*clusterSuite).costlyOverload, false},
		{"chat", (*clusterSuite).smallRooms, true},
		{"room", (*clusterSuite).largeRoom, true},
		{"alarms", (*clusterSuite).dueAlarms, true},
		{"storm", (*clusterSuite).reconnectStorm, true},
	}
}

// clusterSuite measures three nodes against the performance targets.
type clusterSuite struct {
	options

	data   string // directory
	nodes  processCluster
	etcd   *etcdCluster // started on demand
	report clusterReport
}

// measureCluster takes the selected measurements and prints them as Markdown. A measurement that
// fails does not prevent the others.
func measureCluster(ctx context.Context, o options, dir string, out io.Writer) error {
	rows, err := selectRows(o.cluster.rows)
	if err != nil {
		return err
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the clients should leave the CPUs to the nodes
	s := &clusterSuite{options: o, data: dir}
	if s.report.conditions, err = describeConditions(o); err != nil {
		return err
	}
	var errs []error
	for _, row := range rows {
		if ctx.Err() != nil {
			break
		}
		began := time.Now()
		if err := s.run(ctx, row); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", row.name, err), s.stop())
			s.report.target(row.name, "the measurement failed", "", "", false)
		}
		fmt.Fprintf(os.Stderr, "%s took %v\n", row.name, time.Since(began).Round(time.Second))
	}
	errs = append(errs, s.stop(), ctx.Err(), s.report.write(out))
	if o.cluster.update != "" && ctx.Err() == nil {
		errs = append(errs, s.report.update(o.cluster.update))
	}
	return errors.Join(errs...)
}

func selectRows(list string) ([]clusterRow, error) {
	rows, names := clusterRows(), strings.Split(list, ",")
	for _, name := range names {
		if !slices.ContainsFunc(rows, func(row clusterRow) bool { return row.name == name }) {
			return nil, fmt.Errorf("unknown row %q: see -rows in `holdfast-bench cluster -h`", name)
		}
	}
	return slices.DeleteFunc(rows, func(row clusterRow) bool { return !slices.Contains(names, row.name) }), nil
}

func (s *clusterSuite) run(ctx context.Context, row clusterRow) (err error) {
	if row.fresh {
		if err := s.stop(); err != nil {
			return err
		}
	}
	if s.nodes == nil {
		if s.nodes, err = startNodes(ctx, s.options, s.data, s.shards, "--log-level=error"); err != nil {
			return err
		}
	}
	return row.measure(s, ctx)
}

func (s *clusterSuite) stop() error {
	err := s.nodes.stop()
	if s.etcd != nil {
		err = errors.Join(err, s.etcd.stop())
	}
	s.nodes, s.etcd = nil, nil
	return err
}

// profile starts a CPU profile of a node if -profiles is set. The returned function waits for it.
func (s *clusterSuite) profile(ctx context.Context, node *process, name string, length time.Duration) (wait func() error) {
	return startProfile(ctx, node, s.cluster.profiles, name, length)
}

// startProfile starts a CPU profile that is saved in dir, unless dir is empty.
func startProfile(ctx context.Context, node *process, dir, name string, length time.Duration) (wait func() error) {
	if dir == "" {
		return func() error { return nil }
	}
	done := make(chan error, 1)
	go func() {
		profile, err := node.get(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%d", max(1, length/time.Second)))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".pprof"), profile, 0o600)
		}
		done <- err
	}()
	return func() error { return <-done }
}

// cpuMeter measures the CPU time of servers, and of this process as their client.
type cpuMeter struct {
	pids            []int
	servers, client time.Duration
	err             error
}

func startMeter(servers processCluster) cpuMeter {
	usage, usageErr := usageOf(servers.pids()...)
	own, err := ownCPU()
	return cpuMeter{servers.pids(), usage.cpu, own, errors.Join(usageErr, err)}
}

// per returns the CPU time since the start, divided by the number of operations.
func (m cpuMeter) per(operations int) (servers, client time.Duration, err error) {
	usage, usageErr := usageOf(m.pids...)
	own, err := ownCPU()
	n := time.Duration(max(1, operations))
	return (usage.cpu - m.servers) / n, (own - m.client) / n, errors.Join(m.err, usageErr, err)
}
