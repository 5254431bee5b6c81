package script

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

// testCluster is nodes in this process, each as its own command line runs it.
type testCluster struct {
	t     *testing.T
	args  [][]string
	stops []func()
	stdin string // of commands

	rotated chan struct{} // receives when a node reports a step of a key rotation
}

// startCluster starts so many nodes, beside other tests. They stop after the test.
func startCluster(t *testing.T, nodes int) *testCluster {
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
	// Addresses of their own, so that ports which others must know beforehand are free.
	host := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
	for i := range nodes {
		own := host + fmt.Sprint(i+1)
		c.args = append(c.args, []string{
			"--name", fmt.Sprint("node-", i+1), "--data", filepath.Join(dir, fmt.Sprint(i+1)), "--shards", "8",
			"--http", own + ":8080", "--admin", own + ":8081", "--peer-addr", own + ":7000", "--gossip", own + ":7946",
			"--cluster-key-file", key, "--join", host + "1," + host + "2", "--bootstrap-expect", fmt.Sprint(nodes),
		})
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
	up, over := &firstWord{heard: make(chan struct{})}, make(chan struct{})
	go func() {
		defer close(over)
		var log bytes.Buffer
		if code := cmd.Run(ctx, testProgram(), c.args[i], surroundings(up, io.MultiWriter(&log, rotationWatcher(c.rotated)))); code != 0 {
			c.t.Errorf("node %d ends with code %d:\n%s", i+1, code, &log)
		}
	}()
	select {
	case <-up.heard:
	case <-over:
	}
	c.stops[i] = func() { cancel(); <-over }
}

// stop has a node hand everything over and end. It may be started again.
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

// holdfast runs a command that asks the first node, and returns its exit code and what it says.
func (c *testCluster) holdfast(args ...string) (code int, out, errs string) {
	c.t.Helper()
	var stdout, stderr bytes.Buffer
	args = append(args, "--admin", c.address(0, "--admin"))
	s := surroundings(&stdout, &stderr)
	s.Stdin = strings.NewReader(c.stdin)
	code = cmd.Run(c.t.Context(), testProgram(), args, s)
	return code, stdout.String(), stderr.String()
}

// must is holdfast for what has to succeed.
func (c *testCluster) must(args ...string) string {
	c.t.Helper()
	code, out, errs := c.holdfast(args...)
	if code != 0 {
		c.t.Fatalf("holdfast %s ends with %d:\n%s", strings.Join(args, " "), code, errs)
	}
	return out
}

func testProgram() cmd.Program { return cmd.Program{Classes: objects.Classes(), Extend: Extend} }

func surroundings(out, errs io.Writer) cmd.IOStreams {
	return cmd.IOStreams{
		LookupEnv: func(string) (string, bool) { return "", false }, Stdout: out, Stderr: errs, Die: func() { panic("a node ends at once") },
	}
}

// firstWord closes heard when somebody says something.
type firstWord struct {
	once  sync.Once
	heard chan struct{}
}

func (w *firstWord) Write(p []byte) (int, error) {
	w.once.Do(func() { close(w.heard) })
	return len(p), nil
}

// rotationWatcher reads a node's log, and receives a value for each reported change of keys.
type rotationWatcher chan struct{}

func (w rotationWatcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(" accepted=")) {
		w <- struct{}{}
	}
	return len(line), nil
}
