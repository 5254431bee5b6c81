package main

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

var (
	hogs        = flag.Int("hogs", 0, "how many JavaScript objects TestHogs runs")
	databaseMiB = flag.Int("database-mib", 0, "the size of TestLargeDatabase's database")
)

var (
	testDir  string
	testNode = sync.OnceValues(func() (string, error) { return buildNode(context.Background(), testDir) })
)

func TestMain(m *testing.M) {
	var err error
	if testDir, err = os.MkdirTemp("", "holdfast-bench-test-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(testDir)
	m.Run()
}

func newSession(t *testing.T, scale float64) *session {
	t.Helper()
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("starts processes, and needs Linux")
	}
	node, err := testNode()
	must(t, err)
	s := &session{options: options{dir: t.TempDir(), slice: 100 * time.Millisecond, scale: scale}, node: node}
	t.Cleanup(func() { s.close() })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sum adds up a metric of all nodes.
func sum(t *testing.T, nodes processCluster, name string) (total int) {
	t.Helper()
	for _, node := range nodes {
		metrics, err := node.scrape(t.Context())
		must(t, err)
		total += int(metrics[name])
	}
	return total
}

// Every client completes its operations without an error.
func TestBenchmarks(t *testing.T) {
	s := newSession(t, 1)
	args := []string{"-node", s.node, "-dir", s.dir, "-rounds=1", "-slice=50ms", "-scale=0.005"}
	for _, b := range benchmarks() {
		if b.name != "restart" { // it has a test of its own
			args = append(args, b.name)
		}
	}
	var out strings.Builder
	must(t, run(t.Context(), args, &out))
	for _, want := range []string{"three nodes, one client", "increments beside them", "select, JavaScript", "idle socket", "4 to 6 nodes"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the results lack %q:\n%s", want, &out)
		}
	}
}

func TestRollingRestartRewindsNoTick(t *testing.T) {
	// A starved node can lose an election. That is a failover, which may rewind, so the run is repeated.
	for attempt := 1; ; attempt++ {
		s := newSession(t, 0.12)
		must(t, setUpRestart(t.Context(), s))
		must(t, s.trials[0].run(t.Context(), s.options))
		ticks := s.trials[0].rounds[0].samples[0]
		if ticks.failed == 0 && len(ticks.latencies) > 0 {
			return
		}
		failovers := sum(t, s.servers, metricEnded) - sum(t, s.servers, metricHandedOver)
		for _, node := range s.servers {
			failovers += node.failovers
		}
		if failovers == 0 || attempt == 3 {
			t.Fatalf("%d ticks advanced and %d were rewound, with %d failovers", len(ticks.latencies), ticks.failed, failovers)
		}
		must(t, s.close())
	}
}

// No shard loses its leader while JavaScript objects loop forever on every node.
func TestHogs(t *testing.T) {
	if *hogs == 0 {
		t.Skip("needs an idle machine; run make hogs")
	}
	s := newSession(t, 1)
	bundle, err := s.bundle(t.Context(), "")
	must(t, err)
	nodes, err := s.startCluster(t.Context(), "--script", bundle)
	must(t, err)
	const lost = "holdfast_leaderships_lost_total"
	s.slice = 4 * time.Second
	increments := s.add(nodes, requests("increments", nodes, 8, 0, incrementPath, manyObjects))
	must(t, increments.run(t.Context(), s.options))
	before := sum(t, nodes, lost)

	looping, stop := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer stop()
	for i := range *hogs {
		calls.Go(func() {
			loadclient.Fetch(looping, http.MethodPost, fmt.Sprintf("http://%s/Hog/%d", nodes.address(i), i), "", 0)
		})
	}
	must(t, increments.run(t.Context(), s.options))
	if after := sum(t, nodes, lost); after != before {
		t.Errorf("%d leaderships were lost", after-before)
	}
	p99 := func(round int) time.Duration { return quantile(increments.rounds[round].samples[0].latencies, 0.99) }
	t.Logf("the p99 latency of a Go class is %v alone, and %v beside the loops", p99(0), p99(1))
}

// A database survives a crash, an export and an import. SQLite's lock-byte page is at 1,024 MiB.
func TestLargeDatabase(t *testing.T) {
	if *databaseMiB == 0 {
		t.Skip("needs much disk space; run make sql-large")
	}
	s := newSession(t, 1)
	node, err := s.startNode(t.Context(), nil)
	must(t, err)
	call := func(method string) { must(t, callEach(t.Context(), node, goRowStore+method, 0, 1)) }
	sql := func(args ...string) {
		must(t, s.command(t.Context(), append([]string{"sql", "--admin", node[0].adminAddr}, args...)...))
	}
	call("create")
	for range *databaseMiB / 4 {
		call("grow")
	}
	must(t, node.kill())
	must(t, node[0].restart(t.Context()))
	call("select")
	file := filepath.Join(s.dir, "large.sqlite")
	sql("export", "GoRowStore", "0", file)
	if info, err := os.Stat(file); err != nil || info.Size() < int64(*databaseMiB)<<20 {
		t.Fatalf("the export is %v, %v, want at least %d MiB", info, err, *databaseMiB)
	}
	sql("import", "GoRowStore", "0", file, "--replace")
	call("insert")
	sql("check")
}
