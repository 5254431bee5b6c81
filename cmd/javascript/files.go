package javascript

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// FileStamp changes when a file is modified. The zero value stands for a missing file.
type FileStamp struct {
	changed time.Time
	size    int64
}

func StatFile(file string) (FileStamp, error) {
	info, err := os.Stat(file)
	if err != nil {
		return FileStamp{}, err
	}
	return FileStamp{info.ModTime(), info.Size()}, nil
}

// watchSet holds the stamps of the files that a build read.
type watchSet map[string]FileStamp

func newWatchSet(names []string) watchSet {
	all := make(watchSet, len(names))
	for _, name := range names {
		all[name], _ = StatFile(name) // a missing file may be created later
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
			if now, _ := StatFile(name); now != before {
				return
			}
		}
		pause := time.NewTimer(max(15*time.Millisecond, 10*time.Since(began)))
		select {
		case <-ctx.Done():
			pause.Stop()
			return
		case <-pause.C:
		}
	}
}

// printf prints progress. A closed output does not stop the work.
func printf(out io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(out, format, args...) }

// WriteFile replaces a file atomically, so that a FileWatcher never reads a partial bundle.
func WriteFile(name string, data []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-")
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	defer func() { _ = os.Remove(temporary.Name()) }() // fails after a successful rename
	_, err = temporary.Write(data)
	if closed := temporary.Close(); err == nil {
		err = closed
	}
	if err == nil {
		err = os.Chmod(temporary.Name(), 0o644) // nodes may run as another user
	}
	if err == nil {
		err = os.Rename(temporary.Name(), name)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
