package reload

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// Interval is the time between polls. A change takes effect within two intervals.
	Interval = 2 * time.Second
	// MaxFileBytes limits the size of each file.
	MaxFileBytes = 1 << 20
)

// Files is a value that is parsed from one or more files. It is safe for concurrent use.
type Files[T any] struct {
	name  string
	paths []string
	parse func(contents []string) (*T, error)
	// grants is set if deleting or emptying the file withdraws its content; see LoadGrants.
	grants bool

	current atomic.Pointer[version[T]]
	invalid atomic.Bool
}

type version[T any] struct {
	source snapshot
	value  *T
}

// Load reads the files and passes their contents to parse, in the order of paths. An empty path has
// empty content. name describes the value in errors and in the log, such as "admin tokens". The
// errors of parse are logged, so they must not include secrets. A file that fails [CheckWriters] is
// invalid.
func Load[T any](name string, parse func(contents []string) (*T, error), paths ...string) (*Files[T], error) {
	f := &Files[T]{name: name, paths: paths, parse: parse}
	if err := f.load(read(paths)); err != nil {
		return nil, err
	}
	return f, nil
}

// LoadGrants is like [Load] for a file that grants access, such as a list of keys. If that file is later
// deleted or emptied, its value becomes the zero T, which must grant nothing.
func LoadGrants[T any](name string, parse func(content string) (*T, error), path string) (*Files[T], error) {
	f, err := Load(name, func(contents []string) (*T, error) { return parse(contents[0]) }, path)
	if err == nil {
		f.grants = true
	}
	return f, err
}

// withdrawn reports whether the value is the zero T, because the file was deleted or emptied.
func (f *Files[T]) withdrawn() bool { return f.current.Load().source.contents == nil }

func (f *Files[T]) load(s snapshot) error {
	if s.unreadable != "" {
		return fmt.Errorf("transport: load %s: %s", f.name, s.unreadable)
	}
	value, err := f.parse(s.contents)
	if err != nil {
		return err
	}
	f.current.Store(&version[T]{source: s, value: value})
	return nil
}

// Get returns the newest valid value, which must not be modified.
func (f *Files[T]) Get() *T { return f.current.Load().value }

// Name returns the name that was passed to Load.
func (f *Files[T]) Name() string { return f.name }

// Content returns the text from which the current value was parsed. It may be secret.
func (f *Files[T]) Content() string { return strings.Join(f.current.Load().source.contents, "\n") }

// Invalid reports whether the files have changed to something that cannot be used.
func (f *Files[T]) Invalid() bool { return f.invalid.Load() }

// Poller returns a function to call once per [Interval], from one goroutine. The function reports
// whether it has replaced the value. It returns an error only once for the same invalid content, but
// keeps trying that content, because a certificate may become valid later.
func (f *Files[T]) Poller() func() (reloaded bool, err error) {
	var seen, reported snapshot
	return func() (bool, error) {
		now := read(f.paths)
		settled := now.equal(seen)
		seen = now
		changed := !now.equal(f.current.Load().source)
		if changed && !settled {
			return false, nil
		}
		var err error
		if changed {
			err = f.load(now)
		}
		if err != nil && f.grants && now.blank() && !f.withdrawn() {
			f.current.Store(&version[T]{value: new(T)})
		}
		f.invalid.Store(err != nil)
		switch {
		case err == nil:
			reported = snapshot{}
			return changed, nil
		case now.equal(reported):
			return false, nil
		}
		reported = now
		return false, err
	}
}

// Watch polls the files until stop is closed, and logs the outcome of each change.
func (f *Files[T]) Watch(stop <-chan struct{}, log *slog.Logger) {
	poll := f.Poller()
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		switch reloaded, err := poll(); {
		case err != nil && f.withdrawn():
			log.Error("file was deleted or emptied; it grants nothing until it is valid", "content", f.name, "file", f.paths[0], "error", err)
		case err != nil:
			log.Error("invalid file; keeping the previous content", "content", f.name, "file", f.paths[0], "error", err)
		case reloaded:
			log.Info("file reloaded", "content", f.name, "file", f.paths[0])
		}
	}
}

// Source is a [Files] of any type.
type Source interface {
	Watch(stop <-chan struct{}, log *slog.Logger)
	Invalid() bool
	Name() string
	Content() string
}

// snapshot is the result of reading all files once.
type snapshot struct {
	contents   []string
	unreadable string // the read error, if any
	missing    bool   // the error is that a file does not exist
}

func (s snapshot) blank() bool {
	return s.missing || s.unreadable == "" && strings.TrimSpace(strings.Join(s.contents, "")) == ""
}

func (s snapshot) equal(other snapshot) bool {
	return s.unreadable == other.unreadable && slices.Equal(s.contents, other.contents)
}

func read(paths []string) snapshot {
	contents := make([]string, len(paths))
	for i, path := range paths {
		if path == "" {
			continue
		}
		var err error
		if contents[i], err = readFile(path); err != nil {
			return snapshot{unreadable: err.Error(), missing: errors.Is(err, fs.ErrNotExist)}
		}
	}
	return snapshot{contents: contents}
}

// CheckWriters returns an error if a file does not exist, or if every local user may change it. Group
// permissions are not checked, because Kubernetes mounts files with group access.
func CheckWriters(path string) error {
	const othersWrite = 0o002
	info, err := os.Stat(path)
	if err == nil && info.Mode().IsRegular() && info.Mode()&othersWrite != 0 && runtime.GOOS != "windows" {
		return fmt.Errorf("%s is world-writable: run chmod o-w on it, and check that nobody has changed it", path)
	}
	return err
}

func readFile(path string) (string, error) {
	if err := CheckWriters(path); err != nil {
		return "", err
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(f, MaxFileBytes+1))
	if err = errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	if len(text) > MaxFileBytes {
		return "", fmt.Errorf("%s has more than %d bytes", path, MaxFileBytes)
	}
	return string(text), nil
}
