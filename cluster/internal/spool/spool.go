package spool

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/placement"
)

// DiskSpace decides whether the disk has room for a write. *disk.SpaceMonitor implements it.
type DiskSpace interface {
	// Take reports whether the given number of bytes may be written.
	Take(bytes int64) bool
}

// ErrNoSpace means that a file would use the node's disk reserve.
var ErrNoSpace = errors.New("cluster: not enough disk space for a snapshot or an upload")

// Dir is a directory of snapshot files. It is safe for concurrent use.
type Dir struct {
	files  vfs.FS
	path   string
	space  DiskSpace
	number atomic.Uint64
}

// New returns a Dir for an existing directory. If the DiskSpace is nil, writes are not limited.
func New(files vfs.FS, path string, space DiskSpace) *Dir {
	return &Dir{files: files, path: path, space: space}
}

// Bytes of disk space to reserve per byte of a file. A received snapshot needs more, because it
// is also copied into the state store.
const (
	stagedCost   = 1
	receivedCost = 2
)

// syncBytes is the interval at which a file is written back. One large sync would delay those of the log.
const syncBytes = 512 << 10

// File is a snapshot file open for writing.
type File struct {
	dir  *Dir
	name string // unique within this process
	file vfs.File
	cost int64
}

// Create creates a file for an incoming snapshot.
func (d *Dir) Create(shard placement.ShardID) (*File, error) { return d.create(shard, receivedCost) }

func (d *Dir) create(shard placement.ShardID, cost int64) (*File, error) {
	name := fmt.Sprintf("%s%d", prefix(shard), d.number.Add(1))
	f, err := d.files.Create(d.join(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("cluster: create snapshot file %s: %w", d.join(name), err)
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: syncBytes})
	return &File{dir: d, name: name, file: f, cost: cost}, nil
}

func prefix(shard placement.ShardID) string { return fmt.Sprintf("%d-", shard) }

func (d *Dir) join(name string) string { return d.files.PathJoin(d.path, name) }

// Name returns the file's name in the directory.
func (f *File) Name() string { return f.name }

// Write implements io.Writer. It returns ErrNoSpace if the disk is too full.
func (f *File) Write(data []byte) (int, error) {
	if f.dir.space != nil && !f.dir.space.Take(int64(len(data))*f.cost) {
		return 0, ErrNoSpace
	}
	return f.file.Write(data)
}

// Commit closes the file and syncs it and its directory. On error it removes the file.
func (f *File) Commit() error {
	err := errors.Join(f.file.Sync(), f.file.Close())
	if err == nil {
		err = datadir.Sync(f.dir.files, f.dir.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cluster: store received snapshot: %w", err), f.dir.Remove(f.name))
	}
	return nil
}

// Discard closes the file and removes it.
func (f *File) Discard() error { return errors.Join(f.file.Close(), f.dir.Remove(f.name)) }

// Remove removes a file if it exists.
func (d *Dir) Remove(name string) error {
	if err := d.files.Remove(d.join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cluster: remove snapshot file: %w", err)
	}
	return nil
}

// Sweep removes all files of a shard.
func (d *Dir) Sweep(shard placement.ShardID) error {
	names, err := d.files.List(d.path)
	if err != nil {
		return fmt.Errorf("cluster: list snapshot files: %w", err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, prefix(shard)) {
			if err := d.Remove(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Open opens a file for reading and verifies its size.
func (d *Dir) Open(name string, size int64) (*Reader, error) {
	f, err := d.files.Open(d.join(name), vfs.SequentialReadsOption)
	if err != nil {
		return nil, fmt.Errorf("cluster: open snapshot file %s: %w", d.join(name), err)
	}
	info, err := f.Stat()
	if err == nil && info.Size() != size {
		err = fmt.Errorf("cluster: snapshot file %s has %d bytes, not %d: %w", d.join(name), info.Size(), size, codec.ErrCorrupt)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Reader{File: f}, nil
}

// Stage writes an upload to a new file, and returns a reader and the size.
// Closing the reader removes the file.
func (d *Dir) Stage(shard placement.ShardID, content io.WriterTo) (*Reader, int64, error) {
	f, err := d.create(shard, stagedCost)
	if err != nil {
		return nil, 0, err
	}
	size, err := content.WriteTo(f)
	if err := errors.Join(err, f.file.Close()); err != nil {
		return nil, 0, errors.Join(err, d.Remove(f.name))
	}
	in, err := d.Open(f.name, size)
	if err != nil {
		return nil, 0, errors.Join(err, d.Remove(f.name))
	}
	in.remove = func() error { return d.Remove(f.name) }
	return in, size, nil
}

// Reader is a snapshot file that is being read.
type Reader struct {
	vfs.File

	remove func() error // called by Close, if set
}

// Close implements io.Closer.
func (r *Reader) Close() error {
	err := r.File.Close()
	if r.remove != nil {
		err = errors.Join(err, r.remove())
	}
	return err
}
