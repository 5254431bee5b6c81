package testdisk

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Intercept returns a file system that calls a function before each operation on fs and its
// files. If that returns an error, the operation fails with that error.
func Intercept(fs vfs.FS, before errorfs.InjectorFunc) vfs.FS {
	return &interceptedFS{errorfs.Wrap(fs, before), before}
}

// IsSync reports whether op syncs a file or directory.
func IsSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
}

type interceptedFS struct {
	*errorfs.FS
	before errorfs.InjectorFunc
}

// ReuseForWrite intercepts operations on the recycled file too. errorfs alone would miss them.
func (fs *interceptedFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	return errorfs.WrapFile(file, fs.before), nil
}

// Remove returns an error for a missing file. errorfs alone would suppress that error.
func (fs *interceptedFS) Remove(name string) error {
	if _, err := fs.Stat(name); err != nil {
		return err
	}
	return fs.FS.Remove(name)
}
