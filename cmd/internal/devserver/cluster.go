package devserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// SupervisedVariable is set in the environment of a Cluster's nodes. Such a node must exit at the end
// of its standard input, which means that the supervisor has died.
const SupervisedVariable = "HOLDFAST_SUPERVISED"

const (
	// stopTimeout limits the graceful stop of a node. It includes the 2 s of BeforeDeactivate.
	stopTimeout  = 10 * time.Second
	readyTimeout = 2 * time.Minute
	probeTimeout = 5 * time.Second
)

// Program describes what a Cluster's nodes run.
type Program struct {
	Path  string   // read again at every start
	Dir   string   // the working directory; empty for the current one
	Flags []string // of the serve command, besides addresses and directories
	Env   []string // added to this process's environment
}

// Cluster runs nodes as child processes. A node that exits stays down until it is started again.
// It is safe for concurrent use.
type Cluster struct {
	out        io.Writer
	members    []localnode.Member
	newCommand func(i int) *exec.Cmd
	probe      func(ctx context.Context, i int) error // returns why a node is not ready

	mu      sync.Mutex           // guards running, and orders starts before Close
	running []*localnode.Process // nil while a node is down or being stopped
	closing atomic.Bool          // also read without mu
	wg      sync.WaitGroup
	invite  sync.Once
}

// NewCluster prepares nodes with their data in dir, and prints their addresses. It does not start them.
// The caller must call Close.
func NewCluster(o Options, dir string, p Program) (*Cluster, error) {
	c := &Cluster{out: o.Stdout, members: o.members(dir), running: make([]*localnode.Process, o.Nodes)}
	if err := c.prepare(dir, o.Fresh); err != nil {
		return nil, err
	}
	c.newCommand = func(i int) *exec.Cmd {
		child := exec.Command(p.Path, slices.Concat([]string{"serve"}, c.flags(i), p.Flags)...) //nolint:noctx // stopped by Close
		child.Dir, child.Env = p.Dir, slices.Concat(os.Environ(), p.Env, []string{SupervisedVariable + "=1"})
		child.Stderr = newChildLogWriter(o.Stderr, c.members[i].Name, &c.closing)
		child.Stdout, child.SysProcAttr = child.Stderr, childProcAttr()
		child.WaitDelay = time.Second // a process that the node has started may keep the output open
		return child
	}
	c.probe = func(ctx context.Context, i int) error { return probeReady(ctx, c.members[i].Admin) }
	for i, m := range c.members {
		printf(c.out, "%s  %s  admin %s  console http://%[3]s/\n", m.Name, o.URLs()[i], command.Dialable(m.Admin))
	}
	return c, nil
}

func (c *Cluster) prepare(dir string, fresh bool) error {
	// If another server had a node's port, it would answer the node's readiness probe.
	for _, m := range c.members {
		for _, address := range []string{m.HTTP, m.Admin} {
			if strings.HasSuffix(address, ":0") {
				return command.Usage(errors.New("--http and --admin need fixed ports, not port 0, because nodes are restarted"))
			}
			listener, err := net.Listen("tcp", address) //nolint:noctx // does not block
			if err == nil {
				err = listener.Close()
			}
			if err != nil {
				return fmt.Errorf("%s: %w; stop the server that uses the port, or choose other ports with --http", m.Name, err)
			}
		}
	}
	if fresh {
		if err := os.RemoveAll(dir); err != nil {
			return fmt.Errorf("remove the data of earlier runs: %w", err)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil || len(c.members) == 1 {
		return err
	}
	return localnode.EnsureKey(c.members[0].KeyFile)
}

func (c *Cluster) flags(i int) []string {
	m, flags := c.members[i], []string{"--log-format", "json"}
	if len(c.members) == 1 {
		return append(flags, "--data", m.Data, "--http", m.HTTP, "--admin", m.Admin)
	}
	for _, peer := range c.members {
		flags = append(flags, "--join", peer.Gossip)
	}
	return slices.Concat(flags, m.Flags(), []string{"--bootstrap-expect", strconv.Itoa(len(c.members))})
}

func probeReady(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	response, err := adminclient.New(command.Dialable(address), "").Do(ctx, http.MethodGet, "/readyz")
	if err != nil {
		return errors.New("its admin listener does not respond")
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	reason, err := io.ReadAll(io.LimitReader(response.Body, 1024))
	return errors.Join(errors.New(strings.TrimSpace(string(reason))), err)
}

// Restart makes all nodes run the program's current executable, and returns when they are ready. It
// begins with those that are not ready, such as all of a new cluster, and then restarts the others one
// at a time, so that a quorum remains. It stops at the first node that fails.
func (c *Cluster) Restart(ctx context.Context) error {
	var ready, others []int
	for i := range c.members {
		if c.process(i).Running() && c.probe(ctx, i) == nil {
			ready = append(ready, i)
		} else {
			others = append(others, i)
		}
	}
	if err := c.restart(ctx, others...); err != nil {
		return err
	}
	for _, i := range ready {
		printf(c.out, "restarting %s\n", c.members[i].Name)
		if err := c.restart(ctx, i); err != nil {
			return err
		}
	}
	c.invite.Do(func() { // not earlier, because a node that exits during the first start fails it
		printf(c.out, "Enter a node's number to kill it, and again to restart it. Ctrl-C stops all nodes.\n")
	})
	return nil
}

// restart stops nodes gracefully, starts them, and waits until they are ready.
func (c *Cluster) restart(ctx context.Context, nodes ...int) error {
	for _, i := range nodes {
		if err := ctx.Err(); err != nil {
			return err
		}
		c.stop(i)
		if err := c.start(i); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for {
		var notReady error
		for _, i := range nodes {
			if !c.process(i).Running() {
				return fmt.Errorf("%s exited before it was ready", c.members[i].Name)
			}
			if err := c.probe(ctx, i); err != nil {
				notReady = fmt.Errorf("%s is not ready after %v: %w", c.members[i].Name, readyTimeout, err)
			}
		}
		if notReady == nil || !retry.Sleep(ctx, 50*time.Millisecond) {
			return notReady
		}
	}
}

func (c *Cluster) process(i int) *localnode.Process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[i]
}

// start starts a node, unless it runs or the cluster is closed.
func (c *Cluster) start(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Load() || c.running[i].Running() {
		return nil
	}
	child := c.newCommand(i)
	_, err := child.StdinPipe() // stays open until the node or this process exits
	if err == nil {
		c.running[i], err = localnode.Start(child)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", c.members[i].Name, err)
	}
	p := c.running[i]
	c.wg.Go(func() {
		if _ = p.Wait(); c.process(i) == p { // the state says more than the error
			printf(c.out, "%s exited (%v); enter %d to restart it\n", c.members[i].Name, p.Cmd.ProcessState, i+1)
		}
	})
	return nil
}

// take returns a node's process, whose exit is then expected. The result is nil if it was already taken.
func (c *Cluster) take(i int) *localnode.Process {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.running[i]
	c.running[i] = nil
	return p
}

// stop stops a node gracefully, so that objects can save their state in BeforeDeactivate. It kills the
// node after stopTimeout.
func (c *Cluster) stop(i int) {
	p := c.take(i)
	if err := errors.Join(p.Signal(syscall.SIGTERM), p.KillAfter(stopTimeout)); err != nil {
		printf(c.out, "%s: %v\n", c.members[i].Name, err)
	}
}

// Close stops all nodes and waits for their exit.
func (c *Cluster) Close() {
	c.mu.Lock()
	c.closing.Store(true)
	c.mu.Unlock()
	for i := range c.members {
		c.wg.Go(func() { c.stop(i) })
	}
	c.wg.Wait()
}

// ReadCommands reads one node number per line, and kills or restarts that node. It does nothing if in is
// nil. A terminal read cannot be canceled, so the goroutine that calls it runs until the process exits.
func (c *Cluster) ReadCommands(in io.Reader) {
	if in == nil {
		return
	}
	for lines := bufio.NewScanner(in); lines.Scan(); {
		number, err := strconv.Atoi(strings.TrimSpace(lines.Text()))
		if err != nil || number < 1 || number > len(c.members) {
			printf(c.out, "enter a node number from 1 to %d\n", len(c.members))
			continue
		}
		if p := c.process(number - 1); p.Running() {
			err = p.Kill()
		} else {
			printf(c.out, "starting %s\n", c.members[number-1].Name)
			err = c.start(number - 1)
		}
		if err != nil {
			printf(c.out, "%v\n", err)
		}
	}
}
