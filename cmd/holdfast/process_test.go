package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// nodeProcess is a running holdfast binary.
type nodeProcess struct {
	*localnode.Process

	url      string // base URL
	adminURL string // base URL
	data     string // data directory, from the banner
	banner   string
	stderr   *safeBuffer
}

// startProcess runs the binary on ports that are free and waits until it is up.
func startProcess(t *testing.T, dir string, flags ...string) *nodeProcess {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	p, err := tryProcess(t, append(standaloneFlags(dir), flags...)...)
	if err != nil {
		t.Fatalf("start the binary: %v", err)
	}
	return p
}

// standaloneFlags configures a single node on free ports.
func standaloneFlags(dir string) []string {
	return []string{"--data", dir, "--http", "127.0.0.1:0", "--admin", "127.0.0.1:0"}
}

// startLimited is like startProcess with a memory limit in bytes.
func startLimited(t *testing.T, memory int, flags ...string) *nodeProcess {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, append(standaloneFlags(t.TempDir()), flags...)...)
	cmd.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", memory))
	p, err := runProcess(t, cmd)
	if err != nil {
		t.Fatalf("start the binary: %v", err)
	}
	return p
}

// tryProcess runs the binary with the given arguments and adds no default flags.
func tryProcess(t *testing.T, args ...string) (*nodeProcess, error) {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return runProcess(t, exec.Command(path, args...))
}

// runProcess starts cmd and waits for the node's banner.
func runProcess(t *testing.T, cmd *exec.Cmd) (*nodeProcess, error) {
	t.Helper()
	stderr := &safeBuffer{}
	cmd.Stderr = stderr
	process, banner, err := localnode.Serve(cmd)
	if process == nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { process.Kill() })
	p := &nodeProcess{Process: process, url: banner.URL, adminURL: banner.AdminURL, data: banner.Data, banner: banner.Text, stderr: stderr}
	if err != nil {
		return p, errors.New(stderr.String())
	}
	return p, nil
}

// kill sends SIGKILL and waits for the exit.
func (p *nodeProcess) kill(t *testing.T) {
	t.Helper()
	p.stop(t, syscall.SIGKILL)
}

// stop sends a signal and returns the exit code.
func (p *nodeProcess) stop(t *testing.T, signal syscall.Signal) int {
	t.Helper()
	if err := p.Cmd.Process.Signal(signal); err != nil {
		t.Fatalf("signal %v: %v\n%s", signal, err, p.stderr)
	}
	return p.wait()
}

func (p *nodeProcess) wait() int {
	p.Wait()
	return p.Cmd.ProcessState.ExitCode()
}

// safeBuffer is a buffer that is safe for concurrent use.
type safeBuffer struct {
	mu    sync.Mutex // guards the following fields
	data  bytes.Buffer
	grown chan struct{} // closed at the next write; nil if nobody waits
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.grown != nil {
		close(b.grown)
		b.grown = nil
	}
	return b.data.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.data.String()
}

// await returns when the text has been written.
func (b *safeBuffer) await(t *testing.T, text string) {
	t.Helper()
	deadline := time.NewTimer(time.Minute)
	defer deadline.Stop()
	for {
		b.mu.Lock()
		found := strings.Contains(b.data.String(), text)
		if !found && b.grown == nil {
			b.grown = make(chan struct{})
		}
		grown := b.grown
		b.mu.Unlock()
		if found {
			return
		}
		select {
		case <-grown:
		case <-deadline.C:
			t.Fatalf("timed out waiting for %q:\n%s", text, b)
		}
	}
}

// processCluster is a cluster of processes, each on its own loopback address.
type processCluster struct {
	nodes []*nodeProcess
	args  [][]string // each node's command-line arguments, kept for restarts
	seeds string     // value of --join

	binary string   // path of the program to run; if empty, cmd/holdfast is built and run
	env    []string // additional environment variables
}

// startProcesses runs the binary n times and waits until all have formed a cluster.
func startProcesses(t *testing.T, n int, flags ...string) *processCluster {
	t.Helper()
	c := prepareProcesses(t, n, flags...)
	c.startAll(t)
	return c
}

// startAll starts all nodes and waits until they have formed a cluster.
func (c *processCluster) startAll(t *testing.T) {
	t.Helper()
	n := len(c.args)
	for i := range c.args {
		if i == 0 {
			c.args[i] = append(c.args[i], "--join", c.seeds)
		}
		c.args[i] = append(c.args[i], "--bootstrap-expect", fmt.Sprint(n))
	}
	var starting sync.WaitGroup
	for i := range n {
		starting.Go(func() { c.start(t, i) })
	}
	starting.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// prepareProcesses configures n nodes without starting them. Once started, the first forms a
// cluster and the others join it. The nodes listen on a random subnet of 127.0.0.0/8, so that their
// fixed ports do not conflict with other tests.
func prepareProcesses(t *testing.T, n int, flags ...string) *processCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	dir := t.TempDir()
	key := filepath.Join(dir, "cluster.key")
	if err := os.WriteFile(key, bytes.Repeat([]byte("k"), 32), 0o600); err != nil {
		t.Fatal(err)
	}
	subnet := strings.TrimSuffix(localnode.Loopback().String(), "1")
	host := func(i int) string { return fmt.Sprint(subnet, i+1) }
	c := &processCluster{nodes: make([]*nodeProcess, n), seeds: host(0) + "," + host(n/2) + "," + host(n-1)}
	for i := range n {
		args := append(localnode.Member{
			Name: fmt.Sprintf("node-%d", i+1), Data: filepath.Join(dir, fmt.Sprint(i+1)), KeyFile: key,
			HTTP: host(i) + ":8080", Admin: host(i) + ":8081", Peer: host(i) + ":7000", Gossip: host(i) + ":7946",
		}.Flags(), flags...)
		if i > 0 {
			args = append(args, "--join", c.seeds)
		}
		c.args = append(c.args, args)
	}
	return c
}

// start starts or restarts a node.
func (c *processCluster) start(t *testing.T, i int) {
	t.Helper()
	path := c.binary
	if path == "" {
		var err error
		if path, err = binary(); err != nil {
			t.Error(err)
			return
		}
	}
	cmd := exec.Command(path, c.args[i]...)
	cmd.Env = append(os.Environ(), c.env...)
	p, err := runProcess(t, cmd)
	if err != nil {
		t.Errorf("start node %d: %v", i+1, err)
		return
	}
	c.nodes[i] = p
}

// url returns the base URL of a node's public listener, even if the node is stopped.
func (c *processCluster) url(i int) string {
	return "http://" + c.args[i][slices.Index(c.args[i], "--http")+1]
}

// logs returns the logs of all nodes but one.
func (c *processCluster) logs(except int) string {
	var words strings.Builder
	for i, p := range c.nodes {
		if i != except && p != nil {
			fmt.Fprintf(&words, "node %d:\n%s\n", i+1, p.stderr)
		}
	}
	return words.String()
}
