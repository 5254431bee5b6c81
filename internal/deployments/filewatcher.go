package deployments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// FileWatcher runs the bundles in some files, and reloads them when a file changes.
type FileWatcher struct {
	host   *ScriptHost
	files  []string
	first  []*bundle.Bundle
	stamps []FileStamp // of the files at their last read

	stop context.CancelFunc
	done chan struct{}
}

// NewFileWatcher reads the bundles in files and adds the script host's handlers to config. Reading
// the files here reports an invalid bundle before the node joins a cluster.
func NewFileWatcher(config *holdfast.Config, options ScriptHostOptions, files ...string) (f *FileWatcher, err error) {
	f = &FileWatcher{files: files}
	if f.first, err = f.read(); err != nil {
		return nil, err
	}
	f.host = NewScriptHost(config, options)
	return f, nil
}

// stat returns the stamps of the files.
func (f *FileWatcher) stat() (stamps []FileStamp, err error) {
	stamps = make([]FileStamp, len(f.files))
	for i, file := range f.files {
		if stamps[i], err = StatFile(file); err != nil {
			return nil, fmt.Errorf("--script: %w", err)
		}
	}
	return stamps, nil
}

func (f *FileWatcher) read() (bundles []*bundle.Bundle, err error) {
	if f.stamps, err = f.stat(); err != nil {
		return nil, err
	}
	for i, file := range f.files {
		if size := f.stamps[i].size; size > bundle.MaxPackedBytes {
			return nil, fmt.Errorf("--script %s has %d bytes: %w", file, size, bundle.ErrTooLarge)
		}
		data, err := os.ReadFile(file)
		if err == nil {
			err = reload.CheckWriters(file)
		}
		if err != nil {
			return nil, fmt.Errorf("--script: %w", err)
		}
		b, err := bundle.Open(data)
		if err != nil {
			return nil, fmt.Errorf("--script %s: create the file with 'holdfast build': %w", file, err)
		}
		bundles = append(bundles, b)
	}
	return bundles, CheckDistinct(bundles)
}

// Attach runs the bundles on the node and starts to watch the files. It returns an error that wraps
// [ErrOrphanedObjects] if a bundle edits a migration that the cluster has applied.
func (f *FileWatcher) Attach(ctx context.Context, node *holdfast.Node) error {
	if err := f.host.Attach(node); err != nil {
		return err
	}
	for i, b := range f.first {
		if _, err := checkAppliedMigrations(f.host.cluster(), b); err != nil {
			return fmt.Errorf("--script %s: %w", f.files[i], err)
		}
	}
	if err := f.run(ctx, f.first); err != nil && !errors.Is(err, errDatabaseUnavailable) {
		return err
	}
	ctx, f.stop = context.WithCancel(context.WithoutCancel(ctx))
	f.done = make(chan struct{})
	go func() {
		defer close(f.done)
		f.watch(ctx)
	}()
	return nil
}

// run runs the bundles. If a D1 database cannot be migrated yet, for example because the other nodes
// have not started, it makes the next poll read the files again.
func (f *FileWatcher) run(ctx context.Context, bundles []*bundle.Bundle) error {
	err := f.host.Run(ctx, bundles...)
	if errors.Is(err, errDatabaseUnavailable) && ctx.Err() == nil {
		f.host.log.Warn("the bundle does not run until its D1 migrations are checked; retrying", "file", f.names(), "error", err)
		f.stamps = nil
	}
	return err
}

func (f *FileWatcher) names() string { return strings.Join(f.files, " ") }

const filePollInterval = 200 * time.Millisecond

func (f *FileWatcher) watch(ctx context.Context) {
	tick := time.NewTicker(filePollInterval)
	defer tick.Stop()
	running, recorded := f.first, false
	for {
		recorded = recorded || !slices.ContainsFunc(running, func(b *bundle.Bundle) bool { return !f.record(ctx, b) })
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now, err := f.stat(); err != nil || slices.Equal(now, f.stamps) {
			continue // a missing file is probably being replaced
		}
		next, err := f.read()
		for i := 0; err == nil && i < len(next); i++ {
			err = CheckRollback(running[i], next[i])
		}
		if err == nil {
			err = f.run(ctx, next)
		}
		if errors.Is(err, errDatabaseUnavailable) {
			continue
		}
		if err != nil {
			f.host.log.Error("could not load the changed bundle; the previous version keeps running", "file", f.names(), "error", err)
			continue
		}
		running, recorded = next, false
	}
}

// record stores the migrations of a running bundle in the cluster metadata. It reports false if
// it should be called again.
func (f *FileWatcher) record(ctx context.Context, b *bundle.Bundle) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // reloads wait for this call
	defer cancel()
	err := recordAppliedMigrations(ctx, f.host.cluster(), b)
	if errors.Is(err, ErrOrphanedObjects) || errors.Is(err, cluster.ErrMetadataRejected) {
		f.host.log.Warn("could not record the bundle's migrations", "file", f.names(), "error", err)
		return true
	}
	return err == nil
}

// Close stops the watcher. The node must have stopped.
func (f *FileWatcher) Close() {
	if f.stop != nil {
		f.stop()
		<-f.done
	}
	f.host.Close()
}

// FileStamp changes when a file is modified. The zero value stands for a missing file.
type FileStamp struct {
	changed time.Time
	size    int64
}

// StatFile returns the current stamp of a file.
func StatFile(file string) (FileStamp, error) {
	info, err := os.Stat(file)
	if err != nil {
		return FileStamp{}, err
	}
	return FileStamp{info.ModTime(), info.Size()}, nil
}

// WriteFile replaces a file atomically, so that a FileWatcher never reads a partial bundle.
func WriteFile(name string, data []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-")
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	defer func() { _ = os.Remove(temporary.Name()) }() // does nothing if the file has been renamed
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
