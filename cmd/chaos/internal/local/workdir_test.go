package local

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Sweep cleans up a crashed run, including a frozen node, and leaves a live run alone.
func TestSweep(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	begin := func() (*Workdir, *node) {
		work, err := NewWorkdir()
		if err != nil {
			t.Fatal(err)
		}
		n := &node{dir: filepath.Join(work.Path, "node-1"), command: []string{"sleep", "600"}}
		os.Mkdir(n.dir, 0o700)
		if err := n.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.kill(); work.Close() })
		return work, n
	}
	crashed, orphan := begin()
	running, other := begin()
	orphan.signal(syscall.SIGSTOP)
	syscall.Flock(int(crashed.alive.Fd()), syscall.LOCK_UN)

	Sweep(io.Discard)

	if _, err := os.Stat(crashed.Path); err == nil {
		t.Fatal("the files of the crashed run are still there")
	}
	orphan.wait(t.Context())
	if _, err := os.Stat(running.Path); err != nil || !other.running() {
		t.Errorf("live run: files %v, node running %v", err, other.running())
	}
}
