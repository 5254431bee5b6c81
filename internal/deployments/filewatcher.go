package deployments

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// FileWatcher runs the bundle in a file, and reloads it when the file changes.
type FileWatcher struct {
	host  *ScriptHost
	file  string
	first *bundle.Bundle
	stamp FileStamp // the file's stamp at the last read

	stop context.CancelFunc
	done chan struct{}
}

// NewFileWatcher reads the bundle in file and adds the script host's handlers to config. Reading
// the file here reports an invalid bundle before the node joins a cluster.
func NewFileWatcher(config *holdfast.Config, options ScriptHostOptions, file string) (f *FileWatcher, err error) {
	f = &FileWatcher{file: file}
	if f.first, err = f.read(); err != nil {
		return nil, err
	}
	f.host = NewScriptHost(config, options)
	return f, nil
}

func (f *FileWatcher) read() (*bundle.Bundle, error) {
	seen, err := StatFile(f.file)
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	if seen.size > bundle.MaxPackedBytes {
		return nil, fmt.Errorf("--script %s has %d bytes: %w", f.file, seen.size, bundle.ErrTooLarge)
	}
	f.stamp = seen
	data, err := os.ReadFile(f.file)
	if err == nil {
		err = reload.CheckWriters(f.file)
	}
	if err != nil {
		return nil, fmt.Errorf("--script: %w", err)
	}
	b, err := bundle.Open(data)
	if err != nil {
		return nil, fmt.Errorf("--script %s: create the file with 'holdfast build': %w", f.file, err)
	}
	return b, nil
}

// Attach runs the bundle on the node and starts to watch the file. It returns an error that wraps
// [ErrOrphanedObjects] if the bundle edits a migration that the cluster has applied.
func (f *FileWatcher) Attach(ctx context.Context, node *holdfast.Node) error {
	if err := f.host.Attach(node); err != nil {
		return err
	}
	if _, err := checkAppliedMigrations(f.host.cluster(), f.first); err != nil {
		return fmt.Errorf("--script %s: %w", f.file, err)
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

// run runs a bundle. If a D1 database cannot be migrated yet, for example because the other nodes
// have not started, it makes the next poll read the file again.
func (f *FileWatcher) run(ctx context.Context, b *bundle.Bundle) error {
	err := f.host.Run(ctx, b)
	if errors.Is(err, errDatabaseUnavailable) && ctx.Err() == nil {
		f.host.log.Warn("the bundle does not run until its D1 migrations are checked; retrying", "file", f.file, "error", err)
		f.stamp = FileStamp{}
	}
	return err
}

const filePollInterval = 200 * time.Millisecond

func (f *FileWatcher) watch(ctx context.Context) {
	tick := time.NewTicker(filePollInterval)
	defer tick.Stop()
	running, recorded := f.first, false
	for {
		recorded = recorded || f.record(ctx, running)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now, err := StatFile(f.file); err != nil || now == f.stamp {
			continue // a missing file is probably being replaced
		}
		b, err := f.read()
		if err == nil {
			err = CheckRollback(running, b)
		}
		if err == nil {
			err = f.run(ctx, b)
		}
		if errors.Is(err, errDatabaseUnavailable) {
			continue
		}
		if err != nil {
			f.host.log.Error("could not load the changed bundle; the previous version keeps running", "file", f.file, "error", err)
			continue
		}
		running, recorded = b, false
	}
}

// record stores the migrations of the running bundle in the cluster metadata. It reports false if
// it should be called again.
func (f *FileWatcher) record(ctx context.Context, b *bundle.Bundle) (done bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // reloads wait for this call
	defer cancel()
	err := recordAppliedMigrations(ctx, f.host.cluster(), b)
	if errors.Is(err, ErrOrphanedObjects) || errors.Is(err, cluster.ErrMetadataRejected) {
		f.host.log.Warn("could not record the bundle's migrations", "file", f.file, "error", err)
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
