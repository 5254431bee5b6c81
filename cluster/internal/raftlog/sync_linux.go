package raftlog

import (
	"os"
	"syscall"
	_ "unsafe" // for go:linkname

	"github.com/cockroachdb/pebble/v2/vfs"
)

// withYieldingSync returns a file system whose syncs let other goroutines use the processor. It
// changes only vfs.Default, because any other file system may have to observe its syncs.
//
// A goroutine in an ordinary system call keeps its processor until the runtime's monitor thread has
// seen that call twice, which takes up to 20 ms. The log syncs hundreds of times per second, so a
// saturated node with one processor would be idle for about 4% of the time.
func withYieldingSync(fs vfs.FS) vfs.FS {
	if fs != vfs.Default {
		return fs
	}
	return yieldingFS{fs}
}

// yieldingFS wraps the two methods with which Pebble opens its write-ahead log.
type yieldingFS struct{ vfs.FS }

// Create implements vfs.FS.
func (fs yieldingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return newYieldingFile(fs.FS.Create(name, category))
}

// ReuseForWrite implements vfs.FS.
func (fs yieldingFS) ReuseForWrite(oldName, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return newYieldingFile(fs.FS.ReuseForWrite(oldName, name, category))
}

// Unwrap implements vfs.FS.
func (fs yieldingFS) Unwrap() vfs.FS { return fs.FS }

type yieldingFile struct{ vfs.File }

func newYieldingFile(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return yieldingFile{file}, nil
}

// SyncData implements vfs.File.
func (f yieldingFile) SyncData() error {
	if errno := fdatasync(f.Fd()); errno != 0 {
		return os.NewSyscallError("fdatasync", errno)
	}
	return nil
}

// fdatasync releases the processor before the system call. Until it has one again, the goroutine must
// not grow its stack or run instrumented code; see syscall.Syscall.
//
//go:nosplit
//go:norace
func fdatasync(fd uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(syscall.SYS_FDATASYNC, fd, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}

// The runtime keeps these two functions stable for other modules: https://go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
