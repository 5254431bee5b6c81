package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// nodeProcess is a running holdfast binary.
type nodeProcess struct {
	cmd      *exec.Cmd
	url      string // base URL
	adminURL string // base URL
	data     string // data directory, from the banner
	banner   string
	stderr   *safeBuffer
	drained  sync.WaitGroup // discards the remaining output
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

// tryProcess runs the binary with exactly those arguments.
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
	p := &nodeProcess{cmd: cmd, stderr: &safeBuffer{}}
	p.cmd.Stderr = p.stderr
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.cmd.ProcessState == nil {
			p.kill(t)
		}
	})
	lines := bufio.NewScanner(stdout)
	up := false
	for !up && lines.Scan() {
		p.banner += lines.Text() + "\n"
		key, value, _ := strings.Cut(strings.TrimSpace(lines.Text()), " ")
		switch value = strings.TrimSpace(value); key {
		case "clients":
			p.url = value
		case "operators":
			p.adminURL = value
		case "data":
			p.data = value
		case "try":
			up = true
		}
	}
	if !up {
		p.cmd.Wait()
		return p, errors.New(p.stderr.String())
	}
	p.drained.Go(func() { io.Copy(io.Discard, stdout) })
	return p, nil
}

// kill sends SIGKILL and waits for the exit.
func (p *nodeProcess) kill(t *testing.T) {
	t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatalf("kill: %v\n%s", err, p.stderr)
	}
	p.wait()
}

// stop sends a signal and returns the exit code.
func (p *nodeProcess) stop(t *testing.T, signal syscall.Signal) int {
	t.Helper()
	if err := p.cmd.Process.Signal(signal); err != nil {
		t.Fatalf("signal %v: %v\n%s", signal, err, p.stderr)
	}
	return p.wait()
}

func (p *nodeProcess) wait() int {
	p.drained.Wait()
	p.cmd.Wait()
	return p.cmd.ProcessState.ExitCode()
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
