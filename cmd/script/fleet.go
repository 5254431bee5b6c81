package script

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

const maxDevNodes = 9

// fleet is a cluster on the developer's machine: processes of this program, which follow
// one file. Nodes have numbers from 1 on.
type fleet struct {
	out  io.Writer
	file string
	node func(number int) *exec.Cmd // makes a process that has not started

	mu      sync.Mutex  // guards the following fields
	running []*exec.Cmd // by number
	begun   bool
	closing bool
	over    sync.WaitGroup
}

// newFleet prepares the nodes. They start with the first bundle.
func newFleet(d *development, data string) (*fleet, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	key := filepath.Join(data, "cluster.key")
	if err := makeKey(key); err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(d.address) // checked before
	first, err := strconv.Atoi(port)
	if err != nil || first == 0 {
		return nil, fmt.Errorf("--http is %s: several nodes need a port that is known", d.address)
	}
	// Clients' ports are next to each other; what nodes need among themselves is behind.
	address := func(use, number int) string {
		return net.JoinHostPort(host, strconv.Itoa(first+use*maxDevNodes+number-1))
	}
	var members []string
	for i := range d.nodes {
		members = append(members, address(3, i+1))
	}
	f := &fleet{out: d.out, file: filepath.Join(data, "script.bundle"), running: make([]*exec.Cmd, d.nodes+1)}
	f.node = func(number int) *exec.Cmd {
		name := strconv.Itoa(number)
		c := exec.Command(program, "serve", "--name", "node-"+name, //nolint:noctx // it ends by a signal
			"--data", filepath.Join(data, "cluster", name), "--shards", "16", "--log-format", "json",
			"--http", address(0, number), "--admin", address(1, number), "--peer-addr", address(2, number), "--gossip", address(3, number),
			"--cluster-key-file", key, "--join", strings.Join(members, ","), "--bootstrap-expect", strconv.Itoa(d.nodes),
			"--script", f.file, "--js-fetch-allow", strings.Join(append(d.allow, "127.0.0.0/8"), ","))
		c.Stderr, c.SysProcAttr = newNodeLog(d.log, "node "+name), ownGroup()
		return c
	}
	for i := range d.nodes {
		say(d.out, "node %d  http://%s\n", i+1, address(0, i+1))
	}
	say(d.out, "type a node's number and Enter to kill it, and again to start it; Ctrl-C ends all\n")
	return f, nil
}

// makeKey writes a cluster's key, unless there is one.
func makeKey(file string) error {
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // it never fails
	return os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(secret)), 0o600)
}

// run implements target.
func (f *fleet) run(ctx context.Context, b *bundle.Bundle) error {
	if err := evaluate(ctx, b); err != nil {
		return err
	}
	data, err := b.Pack()
	if err != nil {
		return err
	}
	if err := writeFile(f.file, data); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.begun {
		return nil // they follow the file
	}
	f.begun = true
	for number := 1; number < len(f.running); number++ {
		if err := f.startLocked(number); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) startLocked(number int) error {
	c := f.node(number)
	if err := c.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", number, err)
	}
	f.running[number] = c
	f.over.Go(func() {
		err := c.Wait()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.running[number] = nil
		if !f.closing {
			say(f.out, "node %d has ended: %v\n", number, err)
		}
	})
	return nil
}

// toggle kills a node that runs, and starts one that does not.
func (f *fleet) toggle(number int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch c := f.running[number]; {
	case f.closing || !f.begun:
		return nil
	case c != nil:
		return c.Process.Kill()
	}
	say(f.out, "node %d starts\n", number)
	return f.startLocked(number)
}

// close kills all nodes. Those that stop together have nobody to hand their objects over to,
// and what they have confirmed is on their disks.
func (f *fleet) close() {
	f.mu.Lock()
	f.closing = true
	for _, c := range f.running {
		if c != nil {
			_ = c.Process.Kill() // it may have ended
		}
	}
	f.mu.Unlock()
	f.over.Wait()
}

// obey kills and starts nodes as the developer types their numbers.
func (f *fleet) obey(in io.Reader) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		number, err := strconv.Atoi(strings.TrimSpace(lines.Text()))
		if err != nil || number < 1 || number >= len(f.running) {
			say(f.out, "want the number of a node, 1 to %d\n", len(f.running)-1)
			continue
		}
		if err := f.toggle(number); err != nil {
			say(f.out, "%v\n", err)
		}
	}
}
