package external

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Cluster is an existing cluster. One goroutine may inject faults while others call Endpoints and
// Monitor.
type Cluster struct {
	file    clusterFile
	path    string
	lock    *os.File // excludes other runs on the same cluster
	journal *undoJournal
	monitor *monitor.Monitor // nil if no admin address is known
	turn    int              // incremented for each fault, so that successive faults hit different nodes
}

// journalSuffix is appended to the path of the cluster file to name the journal.
const journalSuffix = ".undo"

// Open reads a cluster file. If an earlier run left faults active, Open undoes and reports them.
func Open(ctx context.Context, path string, progress io.Writer) (*Cluster, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--commands: %w", err)
	}
	c := &Cluster{path: path}
	if c.file, err = parse(content); err != nil {
		return nil, fmt.Errorf("--commands %s: %w", path, err)
	}
	if err := c.openMonitor(); err != nil {
		return nil, fmt.Errorf("--commands %s: %w", path, err)
	}
	if c.lock, err = os.Open(path); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(c.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another run is using the cluster of %s: %w", path, err), c.lock.Close())
	}
	if c.journal, err = readJournal(path + journalSuffix); err != nil {
		return nil, errors.Join(err, c.lock.Close())
	}
	for _, p := range c.journal.active() {
		fmt.Fprintf(progress, "undoing %s, left by an earlier run\n", p) //nolint:errcheck // progress output is best effort
		if err := c.undo(ctx, p); err != nil {
			return nil, errors.Join(err, c.lock.Close())
		}
	}
	return c, nil
}

// openMonitor creates the monitor if any node has an admin address.
func (c *Cluster) openMonitor() error {
	token, err := c.file.token(filepath.Dir(c.path))
	var admins []*adminclient.Client
	for _, n := range c.file.Nodes {
		if n.Admin != "" {
			admins = append(admins, adminclient.New(n.Admin, token))
		}
	}
	if len(admins) > 0 {
		c.monitor = monitor.New(func() []*adminclient.Client { return admins })
	}
	return err
}

// String describes the cluster for the report.
func (c *Cluster) String() string {
	return fmt.Sprintf("%d nodes, by the commands in %s", len(c.file.Nodes), c.path)
}

// Endpoints returns the public listeners of the nodes.
func (c *Cluster) Endpoints() (endpoints []workload.Endpoint) {
	for _, n := range c.file.Nodes {
		endpoints = append(endpoints, workload.Endpoint{Node: n.Name, URL: strings.TrimSuffix(n.URL, "/")})
	}
	return endpoints
}

// Monitor returns the cluster's monitor, or nil if the cluster file has no admin address.
func (c *Cluster) Monitor() *monitor.Monitor { return c.monitor }

const (
	probeTimeout  = 5 * time.Second
	probeInterval = 250 * time.Millisecond
)

// WaitHealthy waits until the cluster is healthy. If no admin address is known, it only waits until
// every node serves requests.
func (c *Cluster) WaitHealthy(ctx context.Context) error {
	if c.monitor != nil {
		return c.monitor.WaitHealthy(ctx, len(c.file.Nodes))
	}
	for _, endpoint := range c.Endpoints() {
		for {
			_, err := loadclient.Fetch(ctx, http.MethodGet, endpoint.URL+"/", "", probeTimeout)
			if err == nil {
				break
			}
			if !retry.Sleep(ctx, probeInterval) {
				return fmt.Errorf("%s does not serve clients at %s: %w", endpoint.Node, endpoint.URL, err)
			}
		}
	}
	return nil
}

// Supports returns nil if this kind of fault can be injected, or an error that explains why not.
func (c *Cluster) Supports(_ context.Context, kind plan.Kind) error {
	if _, ok := c.file.Faults[kind.Name]; !ok {
		return fmt.Errorf("%s has no command for it", c.path)
	}
	return nil
}

// Inject runs the fault's command for all victims in parallel.
func (c *Cluster) Inject(ctx context.Context, f plan.Fault, owner string) (affected []string, undo plan.Undo, err error) {
	commands, ok := c.file.Faults[f.Kind]
	if !ok {
		return nil, nil, fmt.Errorf("%s has no command for %s", c.path, f.Kind)
	}
	names := make([]string, len(c.file.Nodes))
	for i, n := range c.file.Nodes {
		names[i] = n.Name
	}
	c.turn++
	if affected, err = f.Victims.Pick(names, c.turn, owner); err != nil {
		return nil, nil, err
	}
	victims := affected
	if f.Victims == plan.ClusterWide {
		victims = []string{""} // run once for the whole cluster
	}
	started := make([]*activeFault, len(victims))
	for i, name := range victims {
		started[i] = &activeFault{Fault: f.Kind, Node: name, Undo: commands.Undo, Environment: c.environment(f, name)}
		if commands.Undo == "" {
			continue
		}
		if err := c.journal.add(started[i]); err != nil {
			return affected, c.undoFunc(started[:i]), err // never start a fault that is not in the journal
		}
	}
	err = plan.Parallel(started, func(p *activeFault) error {
		if err := run(ctx, filepath.Dir(c.path), commands.Begin, p.Environment); err != nil {
			return fmt.Errorf("begin %s: %w", p, err)
		}
		return nil
	})
	return affected, c.undoFunc(started), err
}

func (c *Cluster) environment(f plan.Fault, victim string) []string {
	var others []string
	environment := []string{
		"CHAOS_FAULT=" + f.Kind, "CHAOS_NODE=" + victim, fmt.Sprintf("CHAOS_SECONDS=%d", int(f.Length.Round(time.Second).Seconds())),
	}
	for _, n := range c.file.Nodes {
		if n.Name != victim {
			others = append(others, n.Name)
			continue
		}
		environment = append(environment, "CHAOS_URL="+n.URL, "CHAOS_ADMIN="+n.Admin)
	}
	return append(environment, "CHAOS_OTHERS="+strings.Join(others, " "))
}

// undoFunc returns a function that runs each fault's undo command, if there is one.
func (c *Cluster) undoFunc(started []*activeFault) plan.Undo {
	return func(ctx context.Context) error {
		return plan.Parallel(started, func(p *activeFault) error {
			if p.Undo == "" {
				return nil
			}
			return c.undo(ctx, p)
		})
	}
}

const (
	undoTries = 3
	undoPause = 2 * time.Second
)

// undo runs an undo command and, if it succeeds, removes the fault from the journal.
func (c *Cluster) undo(ctx context.Context, p *activeFault) (err error) {
	for range undoTries {
		if err = run(ctx, filepath.Dir(c.path), p.Undo, p.Environment); err == nil {
			return c.journal.remove(p)
		}
		if !retry.Sleep(ctx, undoPause) {
			break
		}
	}
	return fmt.Errorf("%s IS NOT UNDONE: %w; retry with `holdfast-chaos undo --commands %s`, or start another run", p, err, c.path)
}

// Close retries any remaining undo commands.
func (c *Cluster) Close() error {
	return errors.Join(c.undoFunc(c.journal.active())(context.Background()), c.lock.Close())
}

const (
	commandTimeout  = 2 * time.Minute
	outputTailBytes = 400 // how much of a failed command's output its error includes
)

// run runs a shell command in dir with additional environment variables. The command may leave
// background processes running. If ctx ends before the command exits, run kills its process group.
func run(ctx context.Context, dir, command string, environment []string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	output, err := os.CreateTemp("", "holdfast-chaos-command-") // not a pipe, which background processes would keep open
	if err != nil {
		return err
	}
	defer os.Remove(output.Name()) //nolint:errcheck // temporary file
	defer output.Close()           //nolint:errcheck // temporary file
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, output, output
	cmd.Env = append(os.Environ(), environment...)
	// A separate process group keeps Ctrl-C from interrupting an undo command.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err = cmd.Run()
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("timed out after %v", commandTimeout)
	case ctx.Err() != nil:
		err = ctx.Err()
	}
	words, readErr := os.ReadFile(output.Name())
	words = bytes.TrimSpace(words[max(0, len(words)-outputTailBytes):])
	return errors.Join(fmt.Errorf("%w: %s", err, words), readErr) // omit the command, which may contain secrets
}
