package devserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// MaxNodes limits Server.Nodes. Each kind of listener gets this many consecutive ports.
const MaxNodes = 9

// stopTimeout limits the graceful stop of the nodes. It includes the 2 s of BeforeDeactivate.
const stopTimeout = 10 * time.Second

// localCluster runs nodes as child processes that watch one bundle file per project. Nodes are numbered from 1.
type localCluster struct {
	out        io.Writer
	files      []string
	newCommand func(number int) *exec.Cmd

	mu      sync.Mutex           // guards the following fields
	running []*localnode.Process // by node number
	started bool
	closing atomic.Bool // also read without mu
	wg      sync.WaitGroup
}

// newLocalCluster prepares the nodes without starting them. The first successful Run starts them.
func newLocalCluster(s *Server, data string, allow []netip.Prefix) (*localCluster, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locate the executable: %w", err)
	}
	key := filepath.Join(data, "cluster.key")
	if err := localnode.EnsureKey(key); err != nil {
		return nil, err
	}
	if strings.HasSuffix(s.HTTPAddr, ":0") || strings.HasSuffix(s.AdminAddr, ":0") {
		return nil, errors.New("with --nodes, --http and --admin need fixed ports, not port 0")
	}
	// Four consecutive port ranges are used: public, admin (by default), peer and gossip.
	admin, peer, gossip := s.adminAddr(), addToPort(s.HTTPAddr, 2*MaxNodes), addToPort(s.HTTPAddr, 3*MaxNodes)
	lc := &localCluster{out: s.Stdout, running: make([]*localnode.Process, s.Nodes+1)}
	common := []string{
		"serve", "--shards", "16", "--log-format", "json",
		"--bootstrap-expect", strconv.Itoa(s.Nodes), "--auth", "none",
	}
	for i := range s.Projects {
		lc.files = append(lc.files, filepath.Join(data, fmt.Sprintf("script-%d.bundle", i+1)))
		common = append(common, "--script", lc.files[i])
	}
	for _, network := range allow {
		common = append(common, "--js-fetch-allow", network.String())
	}
	for i := range s.Nodes {
		common = append(common, "--join", addToPort(gossip, i))
		printf(s.Stdout, "node %d  http://%s  admin %s  console http://%[3]s/\n", i+1, addToPort(s.HTTPAddr, i), addToPort(admin, i))
	}
	lc.newCommand = func(number int) *exec.Cmd {
		name, i := strconv.Itoa(number), number-1
		member := localnode.Member{
			Name: "node-" + name, Data: filepath.Join(data, "cluster", name), KeyFile: key,
			HTTP: addToPort(s.HTTPAddr, i), Admin: addToPort(admin, i), Peer: addToPort(peer, i), Gossip: addToPort(gossip, i),
		}
		c := exec.Command(program, slices.Concat(common, member.Flags())...) //nolint:noctx // stopped by close
		c.Stderr, c.SysProcAttr = newChildLogWriter(s.Stderr, "node "+name, &lc.closing), childProcAttr()
		return c
	}
	printf(s.Stdout, "Enter a node's number to kill it, and again to restart it. Ctrl-C stops all nodes.\n")
	return lc, nil
}

// Run implements bundleRunner.
func (lc *localCluster) Run(ctx context.Context, bundles ...*bundle.Bundle) error {
	err := deployments.CheckDistinct(bundles)
	packed := make([][]byte, len(bundles))
	for i := 0; err == nil && i < len(bundles); i++ {
		if err = deployments.Validate(ctx, bundles[i]); err == nil {
			packed[i], err = bundles[i].Pack()
		}
	}
	for i := 0; err == nil && i < len(bundles); i++ {
		err = deployments.WriteFile(lc.files[i], packed[i])
	}
	if err != nil {
		return err
	}
	lc.mu.Lock()
	defer lc.mu.Unlock()
	if lc.started {
		return nil // the nodes reload the files
	}
	lc.started = true
	for number := 1; number < len(lc.running); number++ {
		if err := lc.startLocked(number); err != nil {
			return err
		}
	}
	return nil
}

func (lc *localCluster) startLocked(number int) error {
	c, err := localnode.Start(lc.newCommand(number))
	if err != nil {
		return fmt.Errorf("start node %d: %w", number, err)
	}
	lc.running[number] = c
	lc.wg.Go(func() {
		err := c.Wait()
		lc.mu.Lock()
		defer lc.mu.Unlock()
		lc.running[number] = nil
		if !lc.closing.Load() {
			printf(lc.out, "node %d exited: %v\n", number, err)
		}
	})
	return nil
}

// toggle kills a running node, or starts a stopped one.
func (lc *localCluster) toggle(number int) error {
	lc.mu.Lock()
	defer lc.mu.Unlock()
	switch c := lc.running[number]; {
	case lc.closing.Load() || !lc.started:
		return nil
	case c != nil:
		return c.Signal(syscall.SIGKILL)
	}
	printf(lc.out, "starting node %d\n", number)
	return lc.startLocked(number)
}

// close stops all nodes gracefully, so that objects can save their state in BeforeDeactivate. It kills
// the nodes that still run after stopTimeout.
func (lc *localCluster) close() {
	lc.mu.Lock()
	lc.closing.Store(true)
	running := slices.Clone(lc.running)
	lc.mu.Unlock()
	for _, c := range running {
		lc.wg.Go(func() { _ = errors.Join(stopChild(c), c.KillAfter(stopTimeout)) }) // nothing more can be done
	}
	lc.wg.Wait()
}

// readCommands reads one node number per line, and kills or restarts that node.
func (lc *localCluster) readCommands(in io.Reader) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		number, err := strconv.Atoi(strings.TrimSpace(lines.Text()))
		if err != nil || number < 1 || number >= len(lc.running) {
			printf(lc.out, "enter a node number from 1 to %d\n", len(lc.running)-1)
			continue
		}
		if err := lc.toggle(number); err != nil {
			printf(lc.out, "%v\n", err)
		}
	}
}
