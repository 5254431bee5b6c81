package javascript

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

// testCluster runs nodes in this process through the command line.
type testCluster struct {
	t     *testing.T
	args  [][]string
	stops []func()
	stdin string // standard input of the commands that the test runs

	rotated chan struct{} // receives when a node reports a step of a key rotation
}

// startCluster marks the test as parallel and starts nodes, which stop with the test.
func startCluster(t *testing.T, nodes int, flags ...string) *testCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a whole cluster")
	}
	t.Parallel()
	dir := t.TempDir()
	key := filepath.Join(dir, "cluster.key")
	if err := os.WriteFile(key, bytes.Repeat([]byte("k"), 32), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &testCluster{t: t, stops: make([]func(), nodes), rotated: make(chan struct{}, 16)}
	// The nodes use the default ports, so pick a random loopback subnet to avoid conflicts.
	host := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
	for i := range nodes {
		own := host + fmt.Sprint(i+1)
		c.args = append(c.args, []string{
			"--name", fmt.Sprint("node-", i+1), "--data", filepath.Join(dir, fmt.Sprint(i+1)), "--shards", "8",
			"--http", own + ":8080", "--admin", own + ":8081", "--peer-addr", own + ":7000", "--gossip", own + ":7946",
			"--cluster-key-file", key, "--join", host + "1," + host + "2", "--bootstrap-expect", fmt.Sprint(nodes),
		})
		c.args[i] = append(c.args[i], flags...)
	}
	var starting sync.WaitGroup
	for i := range nodes {
		starting.Go(func() { c.start(i) })
	}
	starting.Wait()
	t.Cleanup(func() {
		var stopping sync.WaitGroup
		for i := range nodes {
			stopping.Go(func() { c.stop(i) })
		}
		stopping.Wait()
	})
	return c
}

// start returns when the node is up, or has failed.
func (c *testCluster) start(i int) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	up, over := &writeSignal{written: make(chan struct{})}, make(chan struct{})
	go func() {
		defer close(over)
		var log bytes.Buffer
		if code := cmd.Run(ctx, testProgram(), c.args[i], testStreams(up, io.MultiWriter(&log, rotationWatcher(c.rotated)))); code != 0 {
			c.t.Errorf("node %d exits with code %d:\n%s", i+1, code, &log)
		} else if c.t.Failed() {
			c.t.Logf("the log of node %d:\n%s", i+1, &log)
		}
	}()
	select {
	case <-up.written:
	case <-over:
	}
	c.stops[i] = func() { cancel(); <-over }
}

// stop stops a node gracefully. It can be started again.
func (c *testCluster) stop(i int) { c.stops[i]() }

func (c *testCluster) address(i int, flag string) string {
	for at, arg := range c.args[i] {
		if arg == flag {
			return c.args[i][at+1]
		}
	}
	return ""
}

func (c *testCluster) url(i int) string { return "http://" + c.address(i, "--http") }

// holdfast runs a command against the first node.
func (c *testCluster) holdfast(args ...string) (code int, out, errs string) {
	c.t.Helper()
	var stdout, stderr bytes.Buffer
	args = append(args, "--admin", c.address(0, "--admin"))
	s := testStreams(&stdout, &stderr)
	s.Stdin = strings.NewReader(c.stdin)
	code = cmd.Run(c.t.Context(), testProgram(), args, s)
	return code, stdout.String(), stderr.String()
}

// must is like holdfast, but fails the test if the command fails.
func (c *testCluster) must(args ...string) string {
	c.t.Helper()
	code, out, errs := c.holdfast(args...)
	if code != 0 {
		c.t.Fatalf("holdfast %s exits with %d:\n%s", strings.Join(args, " "), code, errs)
	}
	return out
}

func testProgram() cmd.Program { return cmd.Program{Classes: objects.Classes(), Extend: Extend} }

func testStreams(out, errs io.Writer) cmd.IOStreams {
	return cmd.IOStreams{
		LookupEnv: func(string) (string, bool) { return "", false }, Stdout: out, Stderr: errs, Die: func() { panic("a node ends at once") },
	}
}

// writeSignal is a writer that closes its channel on the first write.
type writeSignal struct {
	once    sync.Once
	written chan struct{}
}

func (w *writeSignal) Write(p []byte) (int, error) {
	w.once.Do(func() { close(w.written) })
	return len(p), nil
}

// rotationWatcher is a log writer. It sends on its channel whenever the node logs a key change.
type rotationWatcher chan struct{}

func (w rotationWatcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(" accepted=")) {
		w <- struct{}{}
	}
	return len(line), nil
}
