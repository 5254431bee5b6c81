package diskfault

import "github.com/cockroachdb/pebble/v2/vfs"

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

// WriteAt implements vfs.File.
func (f *file) WriteAt(data []byte, offset int64) (int, error) {
	f.disk.awaitWritable()
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.WriteAt(data, offset)
}

// Read implements vfs.File.
func (f *file) Read(into []byte) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.Read(into)
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(into []byte, offset int64) (int, error) {
	if err := f.flush(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(into, offset)
}

// Stat implements vfs.File.
func (f *file) Stat() (vfs.FileInfo, error) {
	if err := f.flush(); err != nil {
		return nil, err
	}
	return f.File.Stat()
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

// beforeSync injects the current fault and flushes the buffer.
func (f *file) beforeSync() error {
	switch f.disk.awaitWritable() {
	case Fail:
		return errSync
	case Slow:
		pause(slowSync)
	case None, Hang, BufferWrites:
	}
	return f.flush()
}

// Sync implements vfs.File.
func (f *file) Sync() error {
	if err := f.beforeSync(); err != nil {
		return err
	}
	return f.File.Sync()
}

// SyncData implements vfs.File.
func (f *file) SyncData() error {
	if err := f.beforeSync(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// SyncTo implements vfs.File.
func (f *file) SyncTo(length int64) (bool, error) {
	if err := f.beforeSync(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}
