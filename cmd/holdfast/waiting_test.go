package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/objects"
)

// changed returns the arguments with another value for a flag.
func changed(args []string, flag, value string) []string {
	args = slices.Clone(args)
	args[slices.Index(args, flag)+1] = value
	return args
}

// A second node of a name says at once whose it is, and ends.
func TestANameThatIsTaken(t *testing.T) {
	c := prepareProcesses(t, 2)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	_, err := tryProcess(t, changed(c.args[1], "--name", "node-1")...)
	address := c.args[0][slices.Index(c.args[0], "--peer-addr")+1]
	if err == nil || !strings.Contains(err.Error(), "name is already in use") || !strings.Contains(err.Error(), address) {
		t.Errorf("a second node-1 ends with %v, want to be told that the name is taken by the one at %s", err, address)
	}
}

// One that is told to wait for its name does, and says whose it is.
func TestANameThatIsAwaited(t *testing.T) {
	t.Parallel()
	c := prepareProcesses(t, 2)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	waits(t, append(changed(c.args[1], "--name", "node-1"), "--wait-for-name"), "name is already in use")
}

// A node that is kept out by its key says so while it waits, and when it is stopped.
func TestAnotherClusterKeyIsNamed(t *testing.T) {
	t.Parallel()
	c := prepareProcesses(t, 2)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	key := filepath.Join(t.TempDir(), "another.key")
	if err := os.WriteFile(key, []byte(strings.Repeat("x", 44)), 0o600); err != nil {
		t.Fatal(err)
	}
	waits(t, changed(c.args[1], "--cluster-key-file", key), "peer uses a different cluster key")
}

// waits starts a node that cannot get up, and stops it when it has said why.
func waits(t *testing.T, args []string, reason string) {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	log, done := &safeBuffer{}, make(chan int, 1)
	go func() {
		done <- cmd.Run(ctx, cmd.Program{Classes: objects.Classes()}, args, cmd.IOStreams{
			LookupEnv: func(string) (string, bool) { return "", false }, Stdout: io.Discard, Stderr: log,
			Die: func() { t.Error("the node ended at once") },
		})
	}()
	log.await(t, reason)
	cancel(errors.New("told to stop"))
	if code := <-done; code != exitFailure {
		t.Errorf("exit code of a node that was stopped before it was up = %d, want %d", code, exitFailure)
	}
	if text := log.String(); !strings.Contains(text[strings.LastIndex(text, "holdfast: "):], reason) {
		t.Errorf("the node does not say why it was not up when it was stopped:\n%s", text)
	}
}
