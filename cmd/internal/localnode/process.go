package localnode

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Process is one run of a node. It is safe for concurrent use.
type Process struct {
	// Cmd has been started. Read its ProcessState only after the exit, and do not call its Wait method.
	Cmd *exec.Cmd

	exited chan struct{}
	err    error // of Cmd.Wait; set before exited is closed
}

// Start starts cmd.
func Start(cmd *exec.Cmd) (*Process, error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return Adopt(cmd, func() {}), nil
}

// Adopt takes over a command that has been started. It calls cleanup after the exit, before anyone learns of it.
func Adopt(cmd *exec.Cmd, cleanup func()) *Process {
	p := &Process{Cmd: cmd, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		p.err = cmd.Wait()
		cleanup()
	}()
	return p
}

// Banner is what a node prints once it serves clients.
type Banner struct {
	Text          string
	URL, AdminURL string
	Data          string // the data directory
}

// Serve starts cmd, whose standard output it takes, and waits until the node serves clients. If the node
// exits first, Serve returns the process with the error.
func Serve(cmd *exec.Cmd) (*Process, Banner, error) {
	output, input := io.Pipe()
	cmd.Stdout = input
	p, err := Start(cmd)
	if err != nil {
		return nil, Banner{}, err
	}
	go func() { input.CloseWithError(p.Wait()) }()
	var b Banner
	for lines := bufio.NewScanner(output); lines.Scan(); {
		b.Text += lines.Text() + "\n"
		key, value, _ := strings.Cut(strings.TrimSpace(lines.Text()), " ")
		switch value = strings.TrimSpace(value); key {
		case "clients":
			b.URL = value
		case "admin":
			b.AdminURL = value
		case "data":
			b.Data = value
		case "try":
			go io.Copy(io.Discard, output) //nolint:errcheck // ends with the process
			return p, b, nil
		}
	}
	output.Close() //nolint:errcheck // cannot fail
	return p, b, errors.Join(fmt.Errorf("%s has not printed its addresses", p), p.Kill(), p.Wait())
}

// String names the program.
func (p *Process) String() string { return filepath.Base(p.Cmd.Path) }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Wait waits for the exit, and returns an error unless the exit code is 0.
func (p *Process) Wait() error {
	<-p.exited
	return p.err
}

// Running reports whether the process exists. A frozen process does. p may be nil.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Signal sends a signal. It does nothing if p is nil or has exited.
func (p *Process) Signal(s syscall.Signal) error {
	if !p.Running() {
		return nil
	}
	if err := p.Cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %v to %s: %w", s, p, err)
	}
	return nil
}

// Kill sends SIGKILL and waits for the exit. p may be nil.
func (p *Process) Kill() error {
	err := p.Signal(syscall.SIGKILL)
	if err == nil && p != nil {
		<-p.exited
	}
	return err
}

// ErrKilled means that a process has not exited in time.
var ErrKilled = errors.New("the process did not stop in time, and was killed")

// KillAfter waits for the exit. If that takes longer than timeout, it kills the process and returns ErrKilled.
// p may be nil.
func (p *Process) KillAfter(timeout time.Duration) error {
	if p == nil {
		return nil
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(timeout):
		return errors.Join(ErrKilled, p.Kill())
	}
}
