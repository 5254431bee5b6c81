package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// Errors from Open. The directory is left unchanged.
var (
	// ErrNotStateDir means that the directory contains unrelated files.
	ErrNotStateDir = errors.New("actor: not a Holdfast state directory")
	// ErrInUse means that another process or Store has the directory open.
	ErrInUse = errors.New("actor: state directory is in use by another process")
	// ErrVersion means that the data has an unsupported format version.
	ErrVersion = errors.New("actor: state directory has an unknown format version")
)

// The marker file identifies a state directory and the version of its key layout. It is written
// before any database file.
const (
	markerName    = "HOLDFAST-STATE"
	markerTemp    = markerName + ".tmp"
	markerPrefix  = "holdfast state "
	markerVersion = "1"
	lockName      = "LOCK" // created by Pebble
)

// claimDirectory locks dir and checks that it is empty or holds a state store of this version.
func claimDirectory(fs vfs.FS, dir string) (*pebble.Lock, error) {
	// Check first, so that no lock file is created in an unrelated directory.
	if _, err := checkMarker(fs, dir); err != nil {
		return nil, err
	}
	if err := makeDirectory(fs, dir); err != nil {
		return nil, fmt.Errorf("actor: create state directory %s: %w", dir, err)
	}
	lock, err := pebble.LockDirectory(dir, fs)
	if err != nil {
		return nil, lockError(dir, err)
	}
	marked, err := checkMarker(fs, dir)
	if err == nil && !marked {
		err = writeMarker(fs, dir)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// checkMarker reports whether dir has a valid marker. It returns false without an error if dir is
// missing or empty, or if a crash interrupted the writing of the marker.
func checkMarker(fs vfs.FS, dir string) (bool, error) {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("actor: list state directory %s: %w", dir, err)
	}
	if !slices.Contains(names, markerName) {
		for _, name := range names {
			if name != lockName && name != markerTemp {
				return false, fmt.Errorf("%w: %s holds %s but no %s", ErrNotStateDir, dir, name, markerName)
			}
		}
		return false, nil
	}
	text, err := readMarker(fs, fs.PathJoin(dir, markerName))
	if err != nil {
		return false, fmt.Errorf("actor: read the marker of state directory %s: %w", dir, err)
	}
	version, ok := strings.CutPrefix(strings.TrimSuffix(text, "\n"), markerPrefix)
	if !ok {
		return false, fmt.Errorf("%w: marker %s of %s is corrupt: %q", record.ErrCorrupt, markerName, dir, text)
	}
	if version != markerVersion {
		return false, fmt.Errorf("%w: %s has %q, want %q", ErrVersion, dir, version, markerVersion)
	}
	return true, nil
}

func readMarker(fs vfs.FS, path string) (string, error) {
	file, err := fs.Open(path)
	if err != nil {
		return "", err
	}
	const limit = 128
	data, err := io.ReadAll(io.LimitReader(file, limit))
	return string(data), errors.Join(err, file.Close())
}

func makeDirectory(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return syncDirectory(fs, fs.PathDir(dir))
}

func writeMarker(fs vfs.FS, dir string) error {
	temp := fs.PathJoin(dir, markerTemp)
	file, err := fs.Create(temp, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = io.WriteString(file, markerPrefix+markerVersion+"\n")
		if err == nil {
			err = file.Sync()
		}
		err = errors.Join(err, file.Close())
	}
	if err == nil {
		err = fs.Rename(temp, fs.PathJoin(dir, markerName))
	}
	if err == nil {
		err = syncDirectory(fs, dir)
	}
	if err != nil {
		return fmt.Errorf("actor: mark state directory %s: %w", dir, err)
	}
	return nil
}

func syncDirectory(fs vfs.FS, dir string) error {
	file, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// lockError distinguishes a lock that is already held from other failures.
func lockError(dir string, err error) error {
	// Pebble has no error value for a lock that this process holds itself.
	if errors.Is(err, syscall.EAGAIN) || strings.Contains(err.Error(), "held by current process") {
		return fmt.Errorf("%w: %s: %w", ErrInUse, dir, err)
	}
	return fmt.Errorf("actor: lock state directory %s: %w", dir, err)
}
