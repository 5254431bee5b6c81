package testdisk

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FaultyFS is an in-memory file system with adjustable free space and injectable I/O errors.
type FaultyFS struct {
	vfs.FS

	Free   atomic.Uint64
	Size   atomic.Uint64
	failed atomic.Pointer[error] // returned by writes and syncs
}

// NewFaultyFS returns an empty disk of 1 GiB.
func NewFaultyFS() *FaultyFS {
	f := &FaultyFS{FS: vfs.NewMem()}
	f.Free.Store(1 << 30)
	f.Size.Store(1 << 30)
	return f
}

// GetDiskUsage implements vfs.FS.
func (f *FaultyFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.Free.Load(), TotalBytes: f.Size.Load()}, nil
}

// FailWith makes all further writes and syncs return err.
func (f *FaultyFS) FailWith(err error) { f.failed.Store(&err) }

// Create implements vfs.FS.
func (f *FaultyFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	return faultyFile{File: file, fs: f}, err
}

// ReuseForWrite implements vfs.FS.
func (f *FaultyFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(from, to, category)
	return faultyFile{File: file, fs: f}, err
}

type faultyFile struct {
	vfs.File

	fs *FaultyFS
}

func (f faultyFile) fault() error {
	if err := f.fs.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (f faultyFile) Write(data []byte) (int, error) {
	if err := f.fault(); err != nil {
		return 0, err
	}
	return f.File.Write(data)
}

func (f faultyFile) SyncData() error { return errors.Join(f.fault(), f.File.SyncData()) }

func (f faultyFile) Sync() error { return errors.Join(f.fault(), f.File.Sync()) }
