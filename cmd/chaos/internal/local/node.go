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

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/machine"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/wire"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
)

// Ports of a node, from its first one on. No two nodes have the same: on loopback they share one address.
const (
	clientsPort = iota
	operatorsPort
	internalPort
	gossipPort
	portsOfNode

	lowestPort = 18000 // below those that systems give to clients
)

// Variables in the environment of a node that this program runs itself.
const (
	// TroublesVariable names the file with the troubles of its disk; see package disk.
	TroublesVariable = "HOLDFAST_CHAOS_DISK"
	// ConditionsVariable names the file with those of its clock and its network; see package machine.
	ConditionsVariable = "HOLDFAST_CHAOS_CONDITIONS"
	// ProxyVariable is the address of its gossip, if a proxy has to make the weather.
	ProxyVariable = "HOLDFAST_CHAOS_PROXY"
)

const (
	stopPatience  = 30 * time.Second
	hurryPatience = time.Second
	logFile       = "log"
	lastWords     = 400 // bytes of a log that an error tells
)

// node is a process, or the place of one.
type node struct {
	name    string
	address netip.Addr
	port    int        // its first
	host    *wire.Host // nil: this one
	dir     string
	command []string
	args    []string
	join    []string // more args, which change with the cluster
	env     []string

	operator   *adminclient.Client
	conditions machine.Conditions // owned by whoever breaks the cluster

	process atomic.Pointer[process] // the last one; nil if there was none
}

// process is one run of a node.
type process struct {
	*os.Process

	ended chan struct{} // closed when it has ended
}

func (n *node) at(port int) string {
	return net.JoinHostPort(n.address.String(), strconv.Itoa(n.port+port))
}

func (n *node) conditionsFile() string { return filepath.Join(n.dir, "conditions") }

// tell has the process meet the node's conditions.
func (n *node) tell() error { return machine.Tell(n.conditionsFile(), n.conditions) }

// runs reports whether the process is there. It may be frozen.
func (n *node) runs() bool {
	p := n.process.Load()
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// wait returns when the process has ended, or ctx.
func (n *node) wait(ctx context.Context) {
	if p := n.process.Load(); p != nil {
		select {
		case <-p.ended:
		case <-ctx.Done():
		}
	}
}

// start starts the process, with more variables in its environment.
func (n *node) start(environment ...string) error {
	if n.runs() {
		return nil
	}
	log, err := os.OpenFile(filepath.Join(n.dir, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own
	alive, err := markAlive(n.dir)
	if err != nil {
		return err
	}
	defer alive.Close() //nolint:errcheck // as above

	args := slices.Concat(n.command[1:], n.args, n.join)
	cmd := exec.Command(n.command[0], args...) //nolint:noctx // it is ended by end
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for the run, which still has to read what is left
	cmd.ExtraFiles = []*os.File{alive}
	cmd.Env = slices.Concat(os.Environ(), n.env, environment)
	start := cmd.Start
	if n.host != nil {
		start = func() error { return n.host.Start(cmd) }
	}
	if err := start(); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	p := &process{cmd.Process, make(chan struct{})}
	n.process.Store(p)
	go func() {
		cmd.Wait()                                 //nolint:errcheck // how it ends is in its log
		os.Remove(filepath.Join(n.dir, aliveFile)) //nolint:errcheck // it matters only if a child of the node keeps the lock
		close(p.ended)
	}()
	if n.host == nil { // in namespaces the kernel ends it, and its ID means nothing outside
		_, err = fmt.Fprint(alive, p.Pid)
	}
	return err
}

// signal sends a signal, if the process is there.
func (n *node) signal(s syscall.Signal) error {
	if !n.runs() {
		return nil
	}
	if err := n.process.Load().Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %v to %s: %w", s, n.name, err)
	}
	return nil
}

// kill ends the process as a power switch would, but for the page cache.
func (n *node) kill() error {
	err := n.signal(syscall.SIGKILL)
	if p := n.process.Load(); err == nil && p != nil {
		<-p.ended
	}
	return err
}

// hurry asks the process to stop, and kills it before it can be done with that.
func (n *node) hurry() error {
	err := n.signal(syscall.SIGTERM)
	if p := n.process.Load(); p != nil {
		patience := time.NewTimer(hurryPatience)
		defer patience.Stop()
		select {
		case <-p.ended:
		case <-patience.C:
		}
	}
	return errors.Join(err, n.kill())
}

// end stops the process as Kubernetes does: first it asks.
func (n *node) end() error {
	err := errors.Join(n.signal(syscall.SIGCONT), n.signal(syscall.SIGTERM))
	p := n.process.Load()
	if p == nil {
		return err
	}
	patience := time.NewTimer(stopPatience)
	defer patience.Stop()
	select {
	case <-p.ended:
		return err
	case <-patience.C:
		return errors.Join(err, n.kill(), fmt.Errorf("%s did not stop within %v", n.name, stopPatience))
	}
}

// remove ends the process, and gives up its place on the network.
func (n *node) remove() error {
	err := n.end()
	if n.host != nil {
		err = errors.Join(err, n.host.Close())
	}
	return err
}

// measure keeps the node's metrics of this moment beside its log. A node that does not answer has none.
func (n *node) measure(ctx context.Context, moment string) {
	answer, err := n.operator.Do(ctx, http.MethodGet, "/metrics")
	if err != nil {
		return
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil {
		os.WriteFile(filepath.Join(n.dir, moment+".metrics"), text, 0o600) //nolint:errcheck // the report does without
	}
}

// logged returns what the node has logged from an offset on.
func (n *node) logged(from int64) []byte {
	file, err := os.Open(filepath.Join(n.dir, logFile))
	if err != nil {
		return nil
	}
	defer file.Close() //nolint:errcheck // it was only read
	text, err := io.ReadAll(io.NewSectionReader(file, from, 1<<40))
	if err != nil {
		return nil
	}
	return text
}

// logSize returns where the next line of the log begins.
func (n *node) logSize() int64 {
	info, err := os.Stat(filepath.Join(n.dir, logFile))
	if err != nil {
		return 0
	}
	return info.Size()
}

func (n *node) lastWords() string {
	text := bytes.TrimSpace(n.logged(max(0, n.logSize()-lastWords)))
	if _, line, cut := bytes.Cut(text, []byte("\n")); cut {
		return string(line)
	}
	return string(text)
}
