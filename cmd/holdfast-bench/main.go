package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options holds the command-line flags. See run for their help texts.
type options struct {
	nodes      []string
	dir        string
	rounds     int
	slice      time.Duration
	scale      float64
	saturate   bool
	dataMB     int
	workerd    string
	centrifuge string
}

type benchmark struct {
	name, about string
	setUp       func(ctx context.Context, s *session) error
}

func benchmarks() []benchmark {
	return []benchmark{
		{"writes", "durable increments on one node and on three", setUpWrites},
		{"transfers", "durable calls between objects against increments, on three nodes", setUpTransfers},
		{"chat", "stored chat messages in small rooms on three nodes", setUpChat},
		{"fanout", "broadcasts to one large room", setUpFanOut},
		{"rooms", "20 Hz game rooms, and the latency of writes beside them", setUpRooms},
		{"channels", "stored publications to one large channel and to many small ones, against centrifuge", setUpChannels},
		{"state", "20 Hz rooms with state sync on three nodes with TLS", setUpStateRooms},
		{"restart", "the time between two ticks of a game room during a rolling restart", setUpRestart},
		{"resize", "the latency of writes while a cluster with data grows from three nodes to six", measureResize},
		{"split", "the latency of writes while shards are split, and the throughput afterwards", setUpSplit},
		{"js", "JavaScript classes against Go classes and workerd", setUpJS},
		{"sql", "SQL against key-value storage and workerd", setUpSQL},
		{"memory", "resident memory per object, database and socket", measureMemory},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		if !errors.Is(err, flag.ErrHelp) {
			fmt.Fprintf(os.Stderr, "holdfast-bench: %v\n", err)
		}
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) (err error) {
	var o options
	all, flags := benchmarks(), flag.NewFlagSet("holdfast-bench", flag.ContinueOnError)
	nodes := flags.String("node", "", "comma-separated builds of ./cmd/holdfast-bench/node to compare; built from this module if empty")
	flags.StringVar(&o.dir, "dir", ".", "directory for data, on the disk to measure")
	flags.IntVar(&o.rounds, "rounds", 5, "rounds per trial; the median is reported")
	flags.DurationVar(&o.slice, "slice", 2*time.Second, "measured time per trial and round")
	flags.Float64Var(&o.scale, "scale", 1, "factor for the number of clients, and so for the load")
	flags.BoolVar(&o.saturate, "saturate", false, "make each client send its next request as soon as it has a response")
	flags.IntVar(&o.dataMB, "data-mb", 600, "megabytes of data for the resize and split benchmarks, which need four times as much disk space")
	flags.StringVar(&o.workerd, "workerd", "", "path of workerd, Cloudflare's runtime (npm install workerd); left out if empty")
	flags.StringVar(&o.centrifuge, "centrifuge", "", "build of ./cmd/holdfast-bench/centrifuge (make centrifuge); left out if empty")
	flags.Usage = func() {
		fmt.Fprint(os.Stderr, "Usage: holdfast-bench [flags] BENCHMARK...\n\n")
		for _, b := range all {
			fmt.Fprintf(os.Stderr, "  %-8s %s\n", b.name, b.about)
		}
		fmt.Fprintln(os.Stderr)
		flags.PrintDefaults()
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() == 0 {
		flags.Usage()
		return flag.ErrHelp
	}
	if o.rounds < 1 || o.slice <= 0 || o.scale <= 0 || o.dataMB < 1 {
		return errors.New("-rounds, -slice, -scale and -data-mb must be positive")
	}
	var chosen []benchmark
	for _, name := range flags.Args() {
		i := slices.IndexFunc(all, func(b benchmark) bool { return b.name == name })
		if i < 0 {
			return fmt.Errorf("unknown benchmark %q; run holdfast-bench without arguments for the list", name)
		}
		chosen = append(chosen, all[i])
	}

	if o.dir, err = os.MkdirTemp(o.dir, "holdfast-bench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.dir)) }()
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	if *nodes == "" {
		if *nodes, err = buildNode(ctx, o.dir); err != nil {
			return err
		}
	}
	o.nodes = strings.Split(*nodes, ",")
	for _, b := range chosen {
		if err := b.run(ctx, o, out); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
	}
	return nil
}

// run sets up the benchmark for each build, and prints the results.
func (b benchmark) run(ctx context.Context, o options, out io.Writer) (err error) {
	var sessions []*session
	for _, node := range o.nodes {
		s := &session{options: o, node: node}
		defer func() { err = errors.Join(err, s.close()) }()
		if err := b.setUp(ctx, s); err != nil {
			return err
		}
		sessions = append(sessions, s)
	}
	if err := alternate(ctx, o, sessions); err != nil {
		return err
	}
	return report(out, b, sessions)
}

func buildNode(ctx context.Context, dir string) (string, error) {
	binary := filepath.Join(dir, "node")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", binary, "github.com/holdfast-dev/holdfast/cmd/holdfast-bench/node")
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, output)
	}
	return binary, nil
}
