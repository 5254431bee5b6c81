package devserver

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// WatchSet holds the modification time and size of each file that a build read.
type WatchSet map[string]stamp

// stamp is zero for a missing file, which may be created later.
type stamp struct{ modified, size int64 }

func stampOf(name string) stamp {
	info, err := os.Stat(name)
	if err != nil {
		return stamp{}
	}
	return stamp{info.ModTime().UnixNano(), info.Size()}
}

// NewWatchSet records the current state of files and directories. A directory changes when a file is
// added to it or removed from it.
func NewWatchSet(names []string) WatchSet {
	all := make(WatchSet, len(names))
	for _, name := range names {
		all[name] = stampOf(name)
	}
	return all
}

// Changed reports whether a file differs from its recorded state.
func (all WatchSet) Changed() bool {
	for name, before := range all {
		if stampOf(name) != before {
			return true
		}
	}
	return false
}

const maxWatchedFiles = 5000

// ListFiles returns the absolute paths of dirs and of all that is below them, except in node_modules,
// hidden directories and the data directories of nodes.
func ListFiles(dirs ...string) (names []string) {
	for _, dir := range dirs {
		dir, _ = filepath.Abs(dir) // on failure the walk finds nothing
		_ = filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
			if err != nil {
				return nil //nolint:nilerr // what cannot be read is not watched
			}
			ignored := []string{"node_modules", "holdfast-data", "holdfast-cluster"}
			if base := entry.Name(); entry.IsDir() && name != dir && (slices.Contains(ignored, base) || strings.HasPrefix(base, ".")) {
				return filepath.SkipDir
			}
			if len(names) < maxWatchedFiles {
				names = append(names, name)
			}
			return nil
		})
	}
	return names
}

// AwaitChange returns when a file has changed or ctx ends. It polls, because polling needs no open
// file descriptors. It pauses for at least interval, and spends at most a tenth of its time checking files.
func AwaitChange(ctx context.Context, interval time.Duration, sets ...WatchSet) {
	for {
		began := time.Now()
		if slices.ContainsFunc(sets, WatchSet.Changed) || !retry.Sleep(ctx, max(interval, 10*time.Since(began))) {
			return
		}
	}
}
