package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// options holds the command-line flags. See the run function for their help texts.
type options struct {
	holdfast string
	program  string // package to build; the default is cmd/holdfast
	dir      string
	keep     string
	rounds   int
	slice    time.Duration
	clients  int

	sockets int
	objects int

	shards    int
	etcd      string
	etcdTool  string
	etcdConns int
	cluster   clusterOptions

	workerd string

	colyseus string // directory of the Colyseus server
	roomRows string
	rooms    int

	idle  time.Duration
	quiet time.Duration // a cluster counts as settled after this long without changes
}

// quietPeriod is longer than any pause between two rebalancing steps of a new cluster.
const quietPeriod = 5 * time.Second

// A benchmark adds its results to the table. It keeps its files under dir.
type benchmark func(ctx context.Context, o options, dir string, t *resultTable) error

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

func run(ctx context.Context, args []string, out io.Writer) error {
	name := ""
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name, args = args[0], args[1:]
	}
	var o options
	flags := flag.NewFlagSet("holdfast-bench", flag.ContinueOnError)
	flags.StringVar(&o.holdfast, "holdfast", "", "the binary to measure; built from this module if empty")
	flags.StringVar(&o.dir, "dir", ".", "directory for data, on the disk to measure")
	flags.DurationVar(&o.slice, "slice", 2*time.Second, "time per system and round")
	rounds := 3
	if name != "cluster" {
		rounds = 5
		flags.IntVar(&o.clients, "clients", 64, "connections in the throughput benchmark")
	}
	flags.IntVar(&o.rounds, "rounds", rounds, "rounds per comparison; the median is reported")
	o.quiet = quietPeriod
	var benchmarks []benchmark
	switch name {
	case roleEmpty:
		return serveUntil(ctx, out, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	case roleFanOut:
		return serveUntil(ctx, out, &baselineRoom{})
	case roleRooms:
		return serveBareRooms(ctx, out)
	case "":
		flags.IntVar(&o.sockets, "sockets", 2000, "sockets in the broadcast and memory benchmarks")
		flags.IntVar(&o.objects, "objects", 20_000, "objects in the memory benchmark")
		benchmarks = []benchmark{measureThroughput, measureLatency, measureFanOut, measureMemory}
	case "cluster":
		o.cluster.register(flags)
		flags.IntVar(&o.shards, "shards", 0, "number of shards; 0 selects the nodes' default")
		flags.IntVar(&o.sockets, "sockets", 10_000, "sockets of the row room")
		flags.DurationVar(&o.idle, "idle", 10*time.Second, "how long the row idle counts CPU time")
		flags.DurationVar(&o.quiet, "settle", quietPeriod, "how long a new cluster must be unchanged before it is measured")
		flags.StringVar(&o.etcd, "etcd", "etcd", "path of the etcd server")
		flags.StringVar(&o.etcdTool, "etcd-tool", "", "etcd's load generator; built as "+etcdTool+" if empty")
		flags.IntVar(&o.etcdConns, "etcd-conns", 16, "gRPC connections that etcd's clients share")
		benchmarks = []benchmark{func(ctx context.Context, o options, dir string, _ *resultTable) error {
			return measureCluster(ctx, o, dir, out)
		}}
	case "auth":
		benchmarks = []benchmark{measureAuth}
	case "tracing":
		benchmarks = []benchmark{measureTracing}
	case "idle":
		flags.DurationVar(&o.idle, "idle", 30*time.Second, "how long to count CPU time")
		benchmarks = []benchmark{measureIdle}
	case "sql":
		flags.StringVar(&o.workerd, "workerd", "workerd", "path of workerd, Cloudflare's runtime")
		o.program, benchmarks = sqlNode, []benchmark{measureSQL, measureIdleSQL, measureClusterSQL}
	case "sql-many":
		flags.IntVar(&o.objects, "objects", 100_000, "objects with a database")
		o.program, benchmarks = sqlNode, []benchmark{measureManyDatabases}
	case "sql-large":
		o.program, benchmarks = sqlNode, []benchmark{measureLargeDatabase}
	case "backup":
		flags.IntVar(&o.objects, "objects", 1_000_000, "objects to back up")
		flags.StringVar(&o.keep, "keep", "", "directory in which the filled data directories are kept for later runs")
		o.program, benchmarks = sqlNode, []benchmark{measureBackupOfObjects, measureBackupOfDatabase}
	case "backup-continuous":
		o.program, benchmarks = sqlNode, []benchmark{measureContinuousBackup}
	case "js":
		flags.StringVar(&o.workerd, "workerd", "workerd", "path of workerd, Cloudflare's runtime")
		flags.IntVar(&o.sockets, "sockets", 500, "sockets in the broadcast benchmark")
		flags.IntVar(&o.objects, "objects", 5000, "objects in the memory benchmark")
		benchmarks = []benchmark{withServers(measureJSMemory, "GOGC=20"), withServers(measureJSSpeed), measureHogs}
	case "rooms":
		flags.StringVar(&o.colyseus, "colyseus", "cmd/holdfast-bench/colyseus", "directory of the Colyseus server, after `npm ci`")
		flags.StringVar(&o.roomRows, "rows", "colyseus,go,bare,js,restart,writers", "measurements to run")
		flags.IntVar(&o.rooms, "rooms", 0, "run only this number of rooms, instead of searching for the highest")
		flags.IntVar(&o.shards, "shards", 0, "number of shards on three nodes; 0 selects the nodes' default")
		flags.StringVar(&o.cluster.profiles, "profiles", "", "directory for CPU profiles; profiling lowers the figures")
		o.program, o.quiet, benchmarks = gameNode, time.Second, []benchmark{measureRooms, measureRestart, measureWriters}
	case "hogs":
		benchmarks = []benchmark{measureHogs}
	default:
		return fmt.Errorf("unknown benchmark %q: use cluster, auth, tracing, idle, sql, sql-many, sql-large, backup, backup-continuous, "+
			"js, hogs or rooms, or omit the name", name)
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	return measure(ctx, o, benchmarks, out)
}

func measure(ctx context.Context, o options, benchmarks []benchmark, out io.Writer) (err error) {
	dir, err := os.MkdirTemp(o.dir, "holdfast-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if o.holdfast == "" {
		if o.holdfast, err = buildHoldfast(ctx, dir, cmp.Or(o.program, "cmd/holdfast")); err != nil {
			return err
		}
	}
	t := resultTable{other: "bare"}
	for _, p := range benchmarks {
		if err = p(ctx, o, dir, &t); err != nil {
			break // still print the earlier results
		}
	}
	return errors.Join(err, t.write(out))
}

func buildHoldfast(ctx context.Context, dir, program string) (string, error) {
	binary := filepath.Join(dir, "holdfast")
	build := exec.CommandContext(ctx, "go", "build", "-o", binary, "github.com/holdfast-dev/holdfast/"+program)
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, output)
	}
	return binary, nil
}
