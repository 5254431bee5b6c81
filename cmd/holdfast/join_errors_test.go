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

// withFlag returns args with a new value for flag.
func withFlag(args []string, flag, value string) []string {
	args = slices.Clone(args)
	args[slices.Index(args, flag)+1] = value
	return args
}

// A node with a duplicate name exits and reports the other node's address.
func TestDuplicateNodeName(t *testing.T) {
	c := prepareProcesses(t, 2)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	_, err := tryProcess(t, withFlag(c.args[1], "--name", "node-1")...)
	address := c.args[0][slices.Index(c.args[0], "--peer-addr")+1]
	if err == nil || !strings.Contains(err.Error(), "name is already in use") || !strings.Contains(err.Error(), address) {
		t.Errorf("a second node-1 ends with %v, want a name conflict with the node at %s", err, address)
	}
}

// With --wait-for-name, a node whose name is in use logs the conflict and waits.
func TestWaitForName(t *testing.T) {
	t.Parallel()
	c := prepareProcesses(t, 2)
	c.start(t, 0)
	if t.Failed() {
		return
	}
	checkWaitReason(t, append(withFlag(c.args[1], "--name", "node-1"), "--wait-for-name"), "name is already in use")
}

// A node with the wrong cluster key reports the mismatch while it waits to join, and again when it exits.
func TestWrongClusterKeyIsReported(t *testing.T) {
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
	checkWaitReason(t, withFlag(c.args[1], "--cluster-key-file", key), "peer uses a different cluster key")
}

// checkWaitReason starts a node that cannot join, waits until it logs the given reason, and stops it.
func checkWaitReason(t *testing.T, args []string, reason string) {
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
		t.Errorf("the exit message lacks the reason for waiting:\n%s", text)
	}
}
