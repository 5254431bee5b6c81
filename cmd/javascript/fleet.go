package javascript

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

const MaxNodes = 9

// localCluster runs nodes as child processes that watch one bundle file. Nodes are numbered from 1.
type localCluster struct {
	out        io.Writer
	file       string
	newCommand func(number int) *exec.Cmd

	mu      sync.Mutex  // guards the following fields
	running []*exec.Cmd // by node number
	started bool
	closing bool
	wg      sync.WaitGroup
}

// newLocalCluster prepares the nodes. They start with the first bundle.
func newLocalCluster(d *Server, data string) (*localCluster, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locate the executable: %w", err)
	}
	key := filepath.Join(data, "cluster.key")
	if err := ensureClusterKey(key); err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(d.HTTPAddr)
	first, err := strconv.Atoi(port)
	if err != nil || first == 0 {
		return nil, fmt.Errorf("--http is %s: several nodes need a port that is known", d.HTTPAddr)
	}
	address := func(use, number int) string {
		return net.JoinHostPort(host, strconv.Itoa(first+use*MaxNodes+number-1))
	}
	var members []string
	for i := range d.Nodes {
		members = append(members, address(3, i+1))
	}
	f := &localCluster{out: d.Stdout, file: filepath.Join(data, "script.bundle"), running: make([]*exec.Cmd, d.Nodes+1)}
	f.newCommand = func(number int) *exec.Cmd {
		name := strconv.Itoa(number)
		c := exec.Command(program, "serve", "--name", "node-"+name, //nolint:noctx // it ends by a signal
			"--data", filepath.Join(data, "cluster", name), "--shards", "16", "--log-format", "json",
			"--http", address(0, number), "--admin", address(1, number), "--peer-addr", address(2, number), "--gossip", address(3, number),
			"--cluster-key-file", key, "--join", strings.Join(members, ","), "--bootstrap-expect", strconv.Itoa(d.Nodes),
			"--script", f.file, "--js-fetch-allow", strings.Join(append(d.FetchAllow, "127.0.0.0/8"), ","))
		c.Stderr, c.SysProcAttr = newChildLogWriter(d.Stderr, "node "+name), childProcAttr()
		return c
	}
	for i := range d.Nodes {
		printf(d.Stdout, "node %d  http://%s\n", i+1, address(0, i+1))
	}
	printf(d.Stdout, "Enter a node's number to kill it, and again to restart it. Ctrl-C stops all nodes.\n")
	return f, nil
}

// ensureClusterKey creates the key file if it does not exist.
func ensureClusterKey(file string) error {
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	return os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(secret)), 0o600)
}

// Run implements bundleRunner.
func (lc *localCluster) Run(ctx context.Context, b *bundle.Bundle) error {
	if err := Validate(ctx, b); err != nil {
		return err
	}
	data, err := b.Pack()
	if err != nil {
		return err
	}
	if err := WriteFile(lc.file, data); err != nil {
		return err
	}
	lc.mu.Lock()
	defer lc.mu.Unlock()
	if lc.started {
		return nil // the nodes reload the file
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
	c := lc.newCommand(number)
	if err := c.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", number, err)
	}
	lc.running[number] = c
	lc.wg.Go(func() {
		err := c.Wait()
		lc.mu.Lock()
		defer lc.mu.Unlock()
		lc.running[number] = nil
		if !lc.closing {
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
	case lc.closing || !lc.started:
		return nil
	case c != nil:
		return c.Process.Kill()
	}
	printf(lc.out, "starting node %d\n", number)
	return lc.startLocked(number)
}

// close kills all nodes. A graceful stop would find no node to hand shards over to, and
// acknowledged writes are already on disk.
func (lc *localCluster) close() {
	lc.mu.Lock()
	lc.closing = true
	for _, c := range lc.running {
		if c != nil {
			_ = c.Process.Kill() // it may have exited
		}
	}
	lc.mu.Unlock()
	lc.wg.Wait()
}

// readCommands toggles the node whose number is on each input line.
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
