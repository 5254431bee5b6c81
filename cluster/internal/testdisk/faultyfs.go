package testdisk

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// FaultyFS is a file system with adjustable free space and injectable I/O errors.
type FaultyFS struct {
	vfs.FS

	Free   atomic.Uint64
	Size   atomic.Uint64
	failed atomic.Pointer[error] // returned by writes and syncs
}

// NewFaultyFS wraps fs as an empty disk of 1 GiB.
func NewFaultyFS(fs vfs.FS) *FaultyFS {
	f := &FaultyFS{}
	f.FS = Intercept(fs, f.fault)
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

func (f *FaultyFS) fault(op errorfs.Op) error {
	if err := f.failed.Load(); err != nil && (op.Kind == errorfs.OpFileWrite || IsSync(op)) {
		return *err
	}
	return nil
}
