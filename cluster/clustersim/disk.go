package clustersim

import (
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/testdisk"
)

// Disk is an in-memory file system that can lose power or hang. Reads never hang, as if served from
// the page cache.
type Disk struct {
	vfs.FS // wraps mem

	mem *vfs.MemFS

	mu   sync.Mutex    // guards the following fields
	hung chan struct{} // non-nil while hung; closed by Resume
	// While opening is set, the disk does not hang. Pebble holds a mutex while it opens a database,
	// and virtual time does not advance while a goroutine waits for a mutex.
	opening bool
	trigger *diskHangTrigger
}

type diskHangTrigger struct {
	dir   string
	syncs int // syncs still to let through
	armed bool
	fired chan struct{}
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return diskOf(vfs.NewCrashableMem()) }

func diskOf(mem *vfs.MemFS) *Disk {
	d := &Disk{mem: mem}
	d.FS = testdisk.Intercept(mem, d.before)
	return d
}

// Crash returns a copy of the disk as a crash would leave it. If powerLoss is set, unsynced data is
// dropped. If the original disk hangs, Crash resumes it so that blocked goroutines can exit.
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

// HangAfter makes the disk hang later. Once a file is created in a directory named dir, the disk
// allows the given number of syncs and hangs at the next one. The returned channel is then closed.
func (d *Disk) HangAfter(dir string, syncs int) (fired <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trigger = &diskHangTrigger{dir: "/" + dir + "/", syncs: syncs, fired: make(chan struct{})}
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

func (d *Disk) onSync() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.trigger; t != nil && t.armed {
		if t.syncs--; t.syncs < 0 {
			d.trigger, d.hung = nil, make(chan struct{})
			close(t.fired)
		}
	}
}

func (d *Disk) before(op errorfs.Op) error {
	switch {
	case testdisk.IsSync(op):
		d.onSync()
	case op.Kind == errorfs.OpCreate:
		d.onCreate(op.Path)
	case op.Kind.ReadOrWrite() == errorfs.OpIsRead, op.Kind == errorfs.OpLock, op.Kind == errorfs.OpFilePreallocate:
		return nil
	}
	d.waitIfHung()
	return nil
}
