package local

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/diskfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// smallHeap sets a memory limit below what a node needs, so the garbage collector runs constantly.
const smallHeap = "GOMEMLIMIT=32MiB"

func limitMemory(n *node) error { return errors.Join(n.stop(), n.start(smallHeap)) }

func (n *node) diskModeFile() string { return filepath.Join(n.dir, "disk-mode") }

func setDiskMode(t diskfault.Mode) func(*node) error {
	return func(n *node) error { return diskfault.SetMode(n.diskModeFile(), t) }
}

// repairDisk ends a disk fault and restarts the node, because the fault may have made it exit.
func repairDisk(n *node) error {
	return errors.Join(diskfault.SetMode(n.diskModeFile(), diskfault.None), n.stop(), n.start())
}

// bufferPeriod is how long writes are buffered before a power loss.
const bufferPeriod = time.Second

func losePower(ctx context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
	undo := func(context.Context) error { return plan.Parallel(victims, startNode) }
	err := plan.Parallel(victims, setDiskMode(diskfault.BufferWrites))
	retry.Sleep(ctx, bufferPeriod)
	return undo, errors.Join(err, plan.Parallel(victims, (*node).kill), plan.Parallel(victims, setDiskMode(diskfault.None)))
}

func (n *node) data() string { return filepath.Join(n.dir, "data") }

func loseDisk(n *node) error { return errors.Join(n.kill(), os.RemoveAll(n.data())) }

const (
	corruptFiles = 3
	corruptBytes = 64
)

// corruptDisk kills the node, corrupts its largest files and restarts it. The node need not detect
// the corruption, but must never serve corrupt data.
func corruptDisk(n *node) error {
	if err := n.kill(); err != nil {
		return err
	}
	type file struct {
		path string
		size int64
	}
	var files []file
	err := filepath.WalkDir(n.data(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		files = append(files, file{path, info.Size()})
		return err
	})
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(b.size, a.size) })
	for _, f := range files[:min(len(files), corruptFiles)] {
		if err := corrupt(f.path, f.size/2); err != nil {
			return err
		}
	}
	return n.start()
}

func corrupt(path string, at int64) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	bytes := make([]byte, corruptBytes)
	size, _ := file.ReadAt(bytes, at) // a short read is fine
	for i := range bytes[:size] {
		bytes[i] = ^bytes[i]
	}
	_, err = file.WriteAt(bytes[:size], at)
	return errors.Join(err, file.Close())
}
