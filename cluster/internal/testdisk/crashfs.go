package testdisk

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// CrashFS is an in-memory file system that simulates power losses. At randomly chosen syncs, it
// saves a copy of the disk as a power loss would leave it.
type CrashFS struct {
	vfs.FS

	mem *vfs.MemFS

	mu      sync.Mutex // guards the following fields; held while the disk is cloned
	rng     *rand.Rand
	every   int // mean number of syncs between images; 0 disables
	limit   int // maximum number of images
	before  func() any
	after   func() any
	crashes []CrashImage
}

// CrashImage is the disk after a simulated power loss.
type CrashImage struct {
	Disk   *vfs.MemFS
	Before any // test state just before the image was taken
	After  any // test state just after
}

// NewCrashFS wraps mem. seed determines the crash points.
func NewCrashFS(mem *vfs.MemFS, seed int64) *CrashFS {
	c := &CrashFS{mem: mem, rng: rand.New(rand.NewPCG(uint64(seed), 0))}
	c.FS = Intercept(mem, func(op errorfs.Op) error {
		if IsSync(op) {
			c.MaybeCrash()
		}
		return nil
	})
	return c
}

// CrashAt starts capturing up to limit images. Each sync is captured with probability 1/every. The
// two callbacks supply the test state for each image.
func (c *CrashFS) CrashAt(every, limit int, before, after func() any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.every, c.limit = every, limit
	c.before, c.after = before, after
}

// MaybeCrash captures an image with the probability set by CrashAt. It is called before each sync.
func (c *CrashFS) MaybeCrash() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.every == 0 || len(c.crashes) >= c.limit || c.rng.IntN(c.every) != 0 {
		return
	}
	p := CrashImage{Before: c.before()}
	p.Disk = c.mem.CrashClone(vfs.CrashCloneCfg{})
	// Sometimes keep part of the unsynced data, to simulate torn writes. Keep either all unsynced
	// directory entries or none, because Pebble relies on the file system to persist them in order.
	if percent := []int{0, 0, 20, 50, 90}[c.rng.IntN(5)]; percent > 0 {
		torn := c.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: c.rng})
		if sameNames(torn, p.Disk, "/") || sameNames(torn, c.mem, "/") {
			p.Disk = torn
		}
	}
	p.After = c.after()
	c.crashes = append(c.crashes, p)
}

func sameNames(a, b vfs.FS, dir string) bool {
	names, err := a.List(dir)
	if err != nil {
		return true // a file
	}
	others, err := b.List(dir)
	slices.Sort(names)
	slices.Sort(others)
	if err != nil || !slices.Equal(names, others) {
		return false
	}
	for _, name := range names {
		if !sameNames(a, b, a.PathJoin(dir, name)) {
			return false
		}
	}
	return true
}

// Images stops capturing and returns the images.
func (c *CrashFS) Images() []CrashImage {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.every = 0
	return c.crashes
}
