package clustertest

import (
	"math/rand/v2"
	"os"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk is an in-memory file system that can lose power or hang. Reads never hang, as if served from
// the page cache.
type Disk struct {
	vfs.FS // always mem

	mem *vfs.MemFS

	mu   sync.Mutex    // guards the following fields
	hung chan struct{} // non-nil while hung; closed by Resume
	// opening suspends hangs. Pebble holds a mutex while it opens a database, and virtual time does
	// not advance while a goroutine waits for a mutex.
	opening bool
	trigger *hangTrigger
}

// hangTrigger is the state of HangAfter.
type hangTrigger struct {
	dir   string
	syncs int // syncs still to let through
	armed bool
	fired chan struct{}
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return diskOf(vfs.NewCrashableMem()) }

func diskOf(mem *vfs.MemFS) *Disk { return &Disk{FS: mem, mem: mem} }

// Crash returns a copy of the disk as a crash would leave it. With powerLoss, unsynced data is
// dropped. The original disk is resumed so that its users can exit.
func (d *Disk) Crash(powerLoss bool, random *rand.Rand) *Disk {
	survives := 100
	if powerLoss {
		survives = 0
	}
	clone := d.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: survives, RNG: random})
	d.Resume()
	return diskOf(clone)
}

// Hang blocks all writes until Resume. On a starting node it takes effect once the databases are
// open.
func (d *Disk) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hung == nil {
		d.hung = make(chan struct{})
	}
}

func (d *Disk) setOpening(is bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.opening = is
}

// Resume undoes Hang and HangAfter.
func (d *Disk) Resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trigger = nil
	if d.hung != nil {
		close(d.hung)
		d.hung = nil
	}
}

// HangAfter waits for a file to be created in a directory named dir, lets the given number of syncs
// pass, and hangs at the next one. It then closes the returned channel.
func (d *Disk) HangAfter(dir string, syncs int) (fired <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trigger = &hangTrigger{dir: "/" + dir + "/", syncs: syncs, fired: make(chan struct{})}
	return d.trigger.fired
}

func (d *Disk) waitIfHung() {
	d.mu.Lock()
	hung := d.hung
	if d.opening {
		hung = nil
	}
	d.mu.Unlock()
	if hung != nil {
		<-hung
	}
}

func (d *Disk) onCreate(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.trigger != nil && strings.Contains(name, d.trigger.dir) {
		d.trigger.armed = true
	}
}

func (d *Disk) beforeSync() {
	d.mu.Lock()
	if t := d.trigger; t != nil && t.armed {
		if t.syncs--; t.syncs < 0 {
			d.trigger, d.hung = nil, make(chan struct{})
			close(t.fired)
		}
	}
	d.mu.Unlock()
	d.waitIfHung()
}

func (d *Disk) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return diskFile{f, d}, nil
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.onCreate(name)
	d.waitIfHung()
	return d.file(d.FS.Create(name, category))
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	d.waitIfHung()
	return d.file(d.FS.OpenReadWrite(name, category, opts...))
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.waitIfHung()
	return d.file(d.FS.ReuseForWrite(from, to, category))
}

// OpenDir implements vfs.FS.
func (d *Disk) OpenDir(name string) (vfs.File, error) { return d.file(d.FS.OpenDir(name)) }

// Link implements vfs.FS.
func (d *Disk) Link(from, to string) error {
	d.waitIfHung()
	return d.FS.Link(from, to)
}

// Rename implements vfs.FS.
func (d *Disk) Rename(from, to string) error {
	d.waitIfHung()
	return d.FS.Rename(from, to)
}

// Remove implements vfs.FS.
func (d *Disk) Remove(name string) error {
	d.waitIfHung()
	return d.FS.Remove(name)
}

// RemoveAll implements vfs.FS.
func (d *Disk) RemoveAll(name string) error {
	d.waitIfHung()
	return d.FS.RemoveAll(name)
}

// MkdirAll implements vfs.FS.
func (d *Disk) MkdirAll(name string, mode os.FileMode) error {
	d.waitIfHung()
	return d.FS.MkdirAll(name, mode)
}

// diskFile is a file whose writes block while its Disk hangs.
type diskFile struct {
	vfs.File

	disk *Disk
}

func (f diskFile) Write(data []byte) (int, error) {
	f.disk.waitIfHung()
	return f.File.Write(data)
}

func (f diskFile) WriteAt(data []byte, offset int64) (int, error) {
	f.disk.waitIfHung()
	return f.File.WriteAt(data, offset)
}

func (f diskFile) Sync() error {
	f.disk.beforeSync()
	return f.File.Sync()
}

func (f diskFile) SyncData() error {
	f.disk.beforeSync()
	return f.File.SyncData()
}

func (f diskFile) SyncTo(length int64) (bool, error) {
	f.disk.beforeSync()
	return f.File.SyncTo(length)
}
