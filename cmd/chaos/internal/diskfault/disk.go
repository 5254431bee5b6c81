package diskfault

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Disk is a file system with fault injection.
type Disk struct {
	vfs.FS

	modeFile string // path of the file written by SetMode

	mu    sync.Mutex       // guards files; held while a file flushes
	files map[string]*file // files with buffered writes, by name
}

// New wraps a file system. The Disk reads its fault mode from modeFile before each modifying operation.
func New(below vfs.FS, modeFile string) *Disk {
	return &Disk{FS: below, modeFile: modeFile, files: make(map[string]*file)}
}

// Unwrap implements vfs.FS.
func (d *Disk) Unwrap() vfs.FS { return d.FS }

// awaitWritable blocks while the mode is Hang, and then returns the current mode.
func (d *Disk) awaitWritable() Mode {
	for {
		t := readMode(d.modeFile)
		if t != Hang {
			return t
		}
		pause(hangPollInterval)
	}
}

// pause sleeps uninterruptibly, like a system call on a slow disk.
func pause(length time.Duration) {
	timer := time.NewTimer(length)
	defer timer.Stop()
	<-timer.C
}

// flush writes the buffered data of a file, so that other handles see it. This is realistic, because
// a kernel may write back cached data at any time.
func (d *Disk) flush(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.files[name]; f != nil {
		return f.flushLocked()
	}
	return nil
}

func (d *Disk) opened(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	buffered := &file{File: f, disk: d, name: name}
	return errorfs.WrapFile(buffered, errorfs.InjectorFunc(buffered.before)), nil
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.awaitWritable()
	if err := d.flush(name); err != nil {
		return nil, err
	}
	f, err := d.FS.Create(name, category)
	return d.opened(name, f, err)
}

// Open implements vfs.FS.
func (d *Disk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	if err := d.flush(name); err != nil {
		return nil, err
	}
	return d.FS.Open(name, options...)
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	d.awaitWritable()
	if err := d.flush(name); err != nil {
		return nil, err
	}
	f, err := d.FS.OpenReadWrite(name, category, options...)
	return d.opened(name, f, err)
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.awaitWritable()
	if err := d.flush(from); err != nil {
		return nil, err
	}
	f, err := d.FS.ReuseForWrite(from, to, category)
	return d.opened(to, f, err)
}

// OpenDir implements vfs.FS.
func (d *Disk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	return d.opened(name, f, err)
}

// Rename takes effect immediately, as on a journaling file system. Buffered data stays buffered.
func (d *Disk) Rename(from, to string) error {
	d.awaitWritable()
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Rename(from, to); err != nil {
		return err
	}
	delete(d.files, to)
	if f := d.files[from]; f != nil {
		delete(d.files, from)
		f.name, d.files[to] = to, f
	}
	return nil
}

// Link implements vfs.FS.
func (d *Disk) Link(from, to string) error {
	d.awaitWritable()
	if err := d.flush(from); err != nil {
		return err
	}
	return d.FS.Link(from, to)
}

// Remove implements vfs.FS.
func (d *Disk) Remove(name string) error {
	d.awaitWritable()
	d.mu.Lock()
	delete(d.files, name)
	d.mu.Unlock()
	return d.FS.Remove(name)
}

// RemoveAll implements vfs.FS.
func (d *Disk) RemoveAll(name string) error {
	d.awaitWritable()
	return d.FS.RemoveAll(name)
}

// MkdirAll implements vfs.FS.
func (d *Disk) MkdirAll(name string, mode os.FileMode) error {
	d.awaitWritable()
	return d.FS.MkdirAll(name, mode)
}

// Mode is the fault injected into a disk.
type Mode string

// The supported disk fault modes.
const (
	None Mode = ""
	// Slow delays every sync.
	Slow Mode = "slow"
	// Hang blocks all changes. Reads continue, as if from the page cache.
	Hang Mode = "hang"
	// Fail makes every sync fail.
	Fail Mode = "fail"
	// BufferWrites keeps unsynced data in process memory, so that killing the process acts like a
	// power loss.
	BufferWrites Mode = "forget"
)

const (
	slowSync         = 100 * time.Millisecond
	hangPollInterval = 5 * time.Millisecond
)

var errSync = errors.New("injected input/output error")

// SetMode writes the mode file at path. The mode applies to every Disk created with that file.
func SetMode(path string, t Mode) error {
	if t == None {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	// Replace the file atomically.
	if err := os.WriteFile(path+".new", []byte(t), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// readMode reads the mode file. This is cheap in the usual case, in which the file does not exist.
func readMode(path string) Mode {
	text, err := os.ReadFile(path)
	if err != nil {
		return None
	}
	return Mode(strings.TrimSpace(string(text)))
}

// file is a writable file or directory of a Disk.
type file struct {
	vfs.File

	disk *Disk

	// The disk's mutex guards the following fields.
	name     string
	buffered []byte // data that was written in mode BufferWrites and has not been flushed
	closed   bool   // Close was called while data was buffered; the next flush closes the underlying file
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

// before runs before each file operation. It injects the current fault, and flushes buffered writes
// if the operation needs them.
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
