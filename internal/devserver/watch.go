package devserver

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/internal/deployments"
)

// watchSet holds the stamps of the files that a build read.
type watchSet map[string]deployments.FileStamp

func newWatchSet(names []string) watchSet {
	all := make(watchSet, len(names))
	for _, name := range names {
		all[name], _ = deployments.StatFile(name) // a missing file may be created later
	}
	return all
}

const maxWatchedFiles = 5000

// listFiles returns the absolute paths below dirs, except in node_modules and hidden directories.
func listFiles(dirs ...string) (names []string) {
	for _, dir := range dirs {
		dir, _ = filepath.Abs(dir) // on failure the walk finds nothing
		_ = filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
			if err != nil {
				return nil //nolint:nilerr // what cannot be read is not watched
			}
			if base := entry.Name(); entry.IsDir() && name != dir && (base == "node_modules" || base[0] == '.') {
				return filepath.SkipDir
			}
			if len(names) < maxWatchedFiles { // includes directories, whose stamp changes when a file is added
				names = append(names, name)
			}
			return nil
		})
	}
	return names
}

// awaitChange returns when a file has changed or ctx ends. It polls, which needs no file
// descriptors, for at most a tenth of the time.
func (all watchSet) awaitChange(ctx context.Context) {
	for {
		began := time.Now()
		for name, before := range all {
			if now, _ := deployments.StatFile(name); now != before {
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(15*time.Millisecond, 10*time.Since(began))):
		}
	}
}
