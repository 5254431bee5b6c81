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

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/disk"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// smallHeap is what the heap of a squeezed node should take at most: less than it needs,
// so that it collects garbage all the time.
const smallHeap = "GOMEMLIMIT=32MiB"

func squeeze(n *node) error { return errors.Join(n.end(), n.start(smallHeap)) }

func (n *node) troubles() string { return filepath.Join(n.dir, "troubles") }

// has returns what gives the disks of nodes a trouble.
func has(t disk.Trouble) func(*node) error {
	return func(n *node) error { return disk.Tell(n.troubles(), t) }
}

// restarted ends the trouble of a disk, and starts the process again, which may have ended over it.
func restarted(n *node) error {
	return errors.Join(disk.Tell(n.troubles(), disk.None), n.end(), n.start())
}

// unsynced is how long disks forget before their power goes.
const unsynced = time.Second

// losePower kills processes at once, with what they have not synced.
func losePower(ctx context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
	undo := func(context.Context) error { return plan.AtOnce(victims, starts) }
	err := plan.AtOnce(victims, has(disk.Forget))
	loadclient.Pause(ctx, unsynced)
	return undo, errors.Join(err, plan.AtOnce(victims, (*node).kill), plan.AtOnce(victims, has(disk.None)))
}

func (n *node) data() string { return filepath.Join(n.dir, "data") }

// loseDisk kills the process and takes its data away.
func loseDisk(n *node) error { return errors.Join(n.kill(), os.RemoveAll(n.data())) }

// How much is corrupted.
const (
	corruptFiles = 3
	corruptBytes = 64
)

// corruptDisk kills the process, changes bytes in the middle of its largest files, and starts it again. It may
// find that out at once, later or not at all, but must not answer with what it then reads.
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

// corrupt turns bytes of a file around.
func corrupt(path string, at int64) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	bytes := make([]byte, corruptBytes)
	size, _ := file.ReadAt(bytes, at) // there may be fewer
	for i := range bytes[:size] {
		bytes[i] = ^bytes[i]
	}
	_, err = file.WriteAt(bytes[:size], at)
	return errors.Join(err, file.Close())
}
