package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/hostfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// Offsets from a node's first port. Each node has its own ports, because nodes on loopback share an
// address.
const (
	httpPort = iota
	adminPort
	peerPort
	gossipPort
	portsOfNode

	lowestPort = 18000 // below the ephemeral port range
)

// Environment variables of an instrumented node.
const (
	// DiskModeVariable names the file that controls disk faults.
	DiskModeVariable = "HOLDFAST_CHAOS_DISK"
	// ConditionsVariable names the file that controls clock and network faults.
	ConditionsVariable = "HOLDFAST_CHAOS_CONDITIONS"
	// ProxyVariable enables the fault-injecting proxy. Its value is the node's gossip address.
	ProxyVariable = "HOLDFAST_CHAOS_PROXY"
)

const (
	stopTimeout    = 30 * time.Second
	forceStopGrace = time.Second
	logFile        = "log"
	logTailBytes   = 400 // how much of the node's log an error includes
)

// node is a cluster member, whose process may or may not be running.
type node struct {
	name    string
	address netip.Addr
	port    int            // first port
	host    *netfault.Host // nil on loopback
	dir     string
	command []string
	args    []string
	join    []string // the --join flag, which changes with membership
	env     []string

	admin      *adminclient.Client
	conditions hostfault.Conditions // accessed only by the goroutine that injects faults

	process atomic.Pointer[localnode.Process] // the latest process; nil before the first start
}

func (n *node) hostPort(port int) string {
	return net.JoinHostPort(n.address.String(), strconv.Itoa(n.port+port))
}

func (n *node) conditionsFile() string { return filepath.Join(n.dir, "conditions") }

func (n *node) writeConditions() error { return hostfault.Write(n.conditionsFile(), n.conditions) }

// running reports whether the node's process exists. A frozen process counts as running.
func (n *node) running() bool { return n.process.Load().Running() }

func (n *node) wait(ctx context.Context) {
	if p := n.process.Load(); p != nil {
		select {
		case <-p.Exited():
		case <-ctx.Done():
		}
	}
}

// start starts the node with additional environment variables. It does nothing if the node is
// already running.
func (n *node) start(environment ...string) error {
	if n.running() {
		return nil
	}
	log, err := os.OpenFile(filepath.Join(n.dir, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the child has its own descriptor
	alive, err := markAlive(n.dir)
	if err != nil {
		return err
	}
	defer alive.Close() //nolint:errcheck // as above

	args := slices.Concat(n.command[1:], n.args, n.join)
	cmd := exec.Command(n.command[0], args...) //nolint:noctx // ended by stop or kill
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // keep Ctrl-C from stopping the node, which must serve the final reads
	cmd.ExtraFiles = []*os.File{alive}
	cmd.Env = slices.Concat(os.Environ(), n.env, environment)
	start := cmd.Start
	if n.host != nil {
		start = func() error { return n.host.Start(cmd) }
	}
	if err := start(); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.process.Store(localnode.Adopt(cmd, func() {
		os.Remove(filepath.Join(n.dir, aliveFile)) //nolint:errcheck // it matters only if a child of the node keeps the lock
	}))
	if n.host == nil { // record the PID for Sweep; this is unnecessary in namespaces, where the kernel kills leftover nodes
		_, err = fmt.Fprint(alive, cmd.Process.Pid)
	}
	return err
}

func (n *node) signal(s syscall.Signal) error { return n.named(n.process.Load().Signal(s)) }

// kill sends SIGKILL and waits for the exit.
func (n *node) kill() error { return n.named(n.process.Load().Kill()) }

func (n *node) forceStop() error {
	if err := errors.Join(n.signal(syscall.SIGTERM), n.process.Load().KillAfter(forceStopGrace)); n.running() {
		return err
	}
	return nil
}

// stop sends SIGTERM and waits for the process to exit. If that takes longer than stopTimeout, stop
// kills the process and returns an error.
func (n *node) stop() error {
	return errors.Join(n.signal(syscall.SIGCONT), n.signal(syscall.SIGTERM), n.named(n.process.Load().KillAfter(stopTimeout)))
}

func (n *node) named(err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	return nil
}

// remove stops the process and releases its network namespace.
func (n *node) remove() error {
	err := n.stop()
	if n.host != nil {
		err = errors.Join(err, n.host.Close())
	}
	return err
}

// saveMetrics writes the node's metrics to its directory. It skips a node that does not respond.
func (n *node) saveMetrics(ctx context.Context, label string) {
	response, err := n.admin.Do(ctx, http.MethodGet, "/metrics")
	if err != nil {
		return
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil {
		os.WriteFile(filepath.Join(n.dir, label+".metrics"), text, 0o600) //nolint:errcheck // metrics are optional
	}
}

func (n *node) readLog(from int64) []byte {
	file, err := os.Open(filepath.Join(n.dir, logFile))
	if err != nil {
		return nil
	}
	defer file.Close() //nolint:errcheck // read-only
	text, err := io.ReadAll(io.NewSectionReader(file, from, 1<<40))
	if err != nil {
		return nil
	}
	return text
}

func (n *node) logSize() int64 {
	info, err := os.Stat(filepath.Join(n.dir, logFile))
	if err != nil {
		return 0
	}
	return info.Size()
}

func (n *node) logTail() string {
	text := bytes.TrimSpace(n.readLog(max(0, n.logSize()-logTailBytes)))
	if _, line, cut := bytes.Cut(text, []byte("\n")); cut {
		return string(line)
	}
	return string(text)
}
