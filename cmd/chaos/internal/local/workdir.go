package local

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

const (
	workdirPrefix = "holdfast-chaos-run-"
	// aliveFile names a file that a run or node keeps locked while it is alive. The kernel releases the
	// lock on exit, so the PID in a locked file cannot have been reused.
	aliveFile = "alive"
)

// Workdir is the temporary directory of a run. After a crash, the next run removes it with [Sweep].
type Workdir struct {
	Path string

	alive *os.File
}

// NewWorkdir creates and locks a directory.
func NewWorkdir() (*Workdir, error) {
	path, err := os.MkdirTemp("", workdirPrefix)
	if err != nil {
		return nil, err
	}
	alive, err := markAlive(path)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	return &Workdir{path, alive}, nil
}

// Close removes the directory.
func (w *Workdir) Close() error { return errors.Join(os.RemoveAll(w.Path), w.alive.Close()) }

// markAlive creates and locks the aliveFile in dir. The file is locked under a temporary name and
// then renamed, so that Sweep never sees it unlocked.
func markAlive(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, aliveFile)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err == nil {
		err = os.Rename(file.Name(), filepath.Join(dir, aliveFile))
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// Sweep cleans up after the current user's crashed runs: it kills their nodes and removes their
// files. It must not be called in a PID namespace, where the recorded PIDs refer to other processes.
func Sweep(progress io.Writer) {
	runs, _ := filepath.Glob(filepath.Join(os.TempDir(), workdirPrefix+"*")) // the only error is a bad pattern
	for _, dir := range runs {
		if !ownedByUser(dir) {
			continue
		}
		if _, running, err := readAlive(dir); err != nil || running {
			continue
		}
		outcome := "killed its nodes and removed its files"
		if err := errors.Join(killNodes(dir), os.RemoveAll(dir)); err != nil {
			outcome = fmt.Sprintf("cleanup failed and will be retried by the next run: %v", err)
		}
		fmt.Fprintf(progress, "found crashed run %s: %s\n", dir, outcome) //nolint:errcheck // progress output is best effort
	}
}

// ownedByUser reports whether the current user owns dir. Sweep must not kill a process based on a
// PID that another user wrote.
func ownedByUser(dir string) bool {
	var info syscall.Stat_t
	return syscall.Lstat(dir, &info) == nil && int(info.Uid) == os.Getuid()
}

func killNodes(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if pid, running, _ := readAlive(filepath.Join(dir, entry.Name())); running && pid > 1 { // fails for entries that are not nodes
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	return err
}

// readAlive returns the process ID in dir's aliveFile, or 0 if none is recorded. running reports
// whether the file is locked.
func readAlive(dir string) (pid int, running bool, err error) {
	file, err := os.Open(filepath.Join(dir, aliveFile))
	if err != nil {
		return 0, false, err
	}
	defer file.Close() //nolint:errcheck // read-only
	text, err := io.ReadAll(file)
	pid, _ = strconv.Atoi(string(text))
	return pid, errors.Is(syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK), err
}
