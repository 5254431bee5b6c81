// Package spool is the directory of snapshot files of a node: those that are being sent,
// whose size must be known before, and those that were received. A received one
// counts only when its replica's mark names it; everything else is left over.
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

// Room tells how much of the disk may be used. Space of package disk is one.
type Room interface {
	// Take reports whether so many bytes of disk may be used.
	Take(bytes int64) bool
}

// ErrNoRoom means that the node itself needs what is left of the disk.
var ErrNoRoom = errors.New("cluster: no room for a snapshot file")

// Dir is that directory. Its methods may be called from any goroutine.
type Dir struct {
	files  vfs.FS
	path   string // exists
	room   Room   // nil: there is always room
	number atomic.Uint64
}

// New returns the one at that path, which exists. With room nil there always is some.
func New(files vfs.FS, path string, room Room) *Dir {
	return &Dir{files: files, path: path, room: room}
}

// Bytes of disk that a byte of a snapshot takes: a received one becomes state, too.
const (
	sentCost     = 1
	receivedCost = 2
)

// File is a snapshot file that is being written, for as long as there is room. What a
// node needs to go on must not go for what a peer could have later.
type File struct {
	dir  *Dir
	name string // no other file of this process has it
	file vfs.File
	cost int64
}

// Create makes a file for a snapshot of a shard that is being received.
func (d *Dir) Create(shard placement.ShardID) (*File, error) { return d.create(shard, receivedCost) }

func (d *Dir) create(shard placement.ShardID, cost int64) (*File, error) {
	name := fmt.Sprintf("%s%d", prefix(shard), d.number.Add(1))
	f, err := d.files.Create(d.join(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("cluster: make snapshot file %s: %w", d.join(name), err)
	}
	return &File{dir: d, name: name, file: f, cost: cost}, nil
}

func prefix(shard placement.ShardID) string { return fmt.Sprintf("%d-", shard) }

func (d *Dir) join(name string) string { return d.files.PathJoin(d.path, name) }

// Name returns the file's name in the directory.
func (f *File) Name() string { return f.name }

// Write implements io.Writer. The error is ErrNoRoom if the disk has none.
func (f *File) Write(data []byte) (int, error) {
	if f.dir.room != nil && !f.dir.room.Take(int64(len(data))*f.cost) {
		return 0, ErrNoRoom
	}
	return f.file.Write(data)
}

// Settle makes the file durable, with its name, and closes it. After an error it is gone.
func (f *File) Settle() error {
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

// Remove removes a file if it is there.
func (d *Dir) Remove(name string) error {
	if err := d.files.Remove(d.join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cluster: remove snapshot file: %w", err)
	}
	return nil
}

// Sweep removes all files of a shard, none of which is needed when its replica
// starts.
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

// Open opens a file of that size for reading.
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

// Fill writes a snapshot of a shard, which is to be sent, to a new file and opens it for
// reading. The file goes when the reader is closed.
func (d *Dir) Fill(shard placement.ShardID, snapshot io.WriterTo) (*Reader, int64, error) {
	f, err := d.create(shard, sentCost)
	if err != nil {
		return nil, 0, err
	}
	size, err := snapshot.WriteTo(f)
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

	remove func() error // called when it is closed; nil: the file stays
}

// Close implements io.Closer.
func (r *Reader) Close() error {
	err := r.File.Close()
	if r.remove != nil {
		err = errors.Join(err, r.remove())
	}
	return err
}
