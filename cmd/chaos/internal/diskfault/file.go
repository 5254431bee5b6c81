package diskfault

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// file is a writable file or directory of a Disk.
type file struct {
	vfs.File

	disk *Disk

	// The disk's mutex guards the following fields.
	name     string
	buffered []byte // unsynced data, in mode BufferWrites
	closed   bool   // close the underlying file after flushing
}

func (f *file) flushLocked() error {
	if f.disk.files[f.name] == f {
		delete(f.disk.files, f.name)
	}
	if len(f.buffered) > 0 {
		buffered := f.buffered
		f.buffered = nil
		if _, err := f.File.Write(buffered); err != nil {
			return err
		}
	}
	if f.closed {
		return f.File.Close()
	}
	return nil
}

func (f *file) flush() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return f.flushLocked()
}

// Write implements vfs.File.
func (f *file) Write(data []byte) (int, error) {
	if f.disk.awaitWritable() == BufferWrites {
		f.disk.mu.Lock()
		defer f.disk.mu.Unlock()
		f.buffered = append(f.buffered, data...)
		f.disk.files[f.name] = f
		return len(data), nil
	}
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.Write(data)
}

// Close does not flush, so unsynced data can still be lost.
func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if len(f.buffered) > 0 {
		f.closed = true
		return nil
	}
	return f.File.Close()
}

// before injects the current fault, and flushes the buffer for operations that depend on it.
func (f *file) before(op errorfs.Op) error {
	switch op.Kind {
	case errorfs.OpFileWrite, errorfs.OpFilePreallocate:
		return nil
	case errorfs.OpFileWriteAt:
		f.disk.awaitWritable()
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		switch f.disk.awaitWritable() {
		case Fail:
			return errSync
		case Slow:
			pause(slowSync)
		case None, Hang, BufferWrites:
		}
	default:
	}
	return f.flush()
}
