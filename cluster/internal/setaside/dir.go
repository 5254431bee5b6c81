package setaside

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Name is the name of the directory within a data directory.
const Name = "set-aside"

// copyVersion is the format version of a copy.
const copyVersion = 1

// A copy is a directory with these files. It has the suffix unfinished until all are durable.
const (
	infoFile   = "copy.json"  // an Info
	tableFile  = "table.json" // the cluster table, which holds the secret for object IDs
	stateFile  = "state"      // the state machine's snapshot stream; absent if Info.Applied is 0
	logFile    = "log"        // the entries after Info.Applied, one JSON object per line
	unfinished = ".tmp"
)

const shardPrefix = "shard-"

// Info describes a copy. A copy of the control group has only Version, Time and Reason.
type Info struct {
	Version int               `json:"version"`
	Time    time.Time         `json:"time"`
	Reason  string            `json:"reason"`
	Shard   placement.ShardID `json:"shard"`
	Depth   int               `json:"depth"` // of the replica's coverage
	Replica uint64            `json:"replica"`
	// Applied is the index of the last entry that the state contains, and LastIndex that of the
	// last entry of the log.
	Applied   uint64 `json:"applied"`
	LastIndex uint64 `json:"last_index"`
}

// Coverage returns the objects that the copy covers.
func (i Info) Coverage() placement.Coverage {
	return placement.Coverage{Shard: i.Shard, Depth: i.Depth}
}

// Dir is a directory of copies. It is created when the first copy is written.
type Dir struct {
	files vfs.FS
	path  string
	space spool.DiskSpace
}

// New returns the Dir at path. If space is nil, writes are not limited.
func New(files vfs.FS, path string, space spool.DiskSpace) *Dir {
	return &Dir{files: files, path: path, space: space}
}

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// KeepReplica durably copies a closed replica and returns the copy's path. state is nil if
// info.Applied is 0. The copy never uses the node's disk reserve.
func (d *Dir) KeepReplica(info Info, t *table.Table, state io.WriterTo, log raft.LogStore) (string, error) {
	files := map[string]func(io.Writer) error{logFile: func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		for index := info.Applied + 1; index <= info.LastIndex; index++ {
			var entry raft.Log
			if err := log.GetLog(index, &entry); errors.Is(err, raft.ErrLogNotFound) {
				continue // a replica that lost its state cannot fill the gap
			} else if err != nil {
				return err
			}
			if err := encoder.Encode(entry); err != nil {
				return err
			}
		}
		return nil
	}}
	if state != nil {
		files[stateFile] = func(w io.Writer) error {
			_, err := state.WriteTo(w)
			return err
		}
	}
	return d.keep(fmt.Sprintf("%s%d", shardPrefix, info.Shard), info, t, files)
}

// KeepTable durably copies the cluster table and returns the copy's path.
func (d *Dir) KeepTable(reason string, t *table.Table) (string, error) {
	return d.keep("control", Info{Reason: reason}, t, map[string]func(io.Writer) error{})
}

func (d *Dir) keep(name string, info Info, t *table.Table, files map[string]func(io.Writer) error) (string, error) {
	info.Version, info.Time = copyVersion, time.Now().UTC()
	files[infoFile] = func(w io.Writer) error { return json.NewEncoder(w).Encode(info) }
	files[tableFile] = func(w io.Writer) error { return json.NewEncoder(w).Encode(t) }
	// The temporary name is fixed, so that the next attempt removes what a crash left behind.
	temp := d.files.PathJoin(d.path, name+unfinished)
	path := d.files.PathJoin(d.path, name+"-"+info.Time.Format("20060102T150405.000Z"))
	err := d.fill(temp, files)
	if err == nil {
		err = d.files.Rename(temp, path)
	}
	if err == nil {
		err = errors.Join(datadir.Sync(d.files, d.path), datadir.Sync(d.files, d.files.PathDir(d.path)))
	}
	if err != nil {
		return "", fmt.Errorf("cluster: set data aside in %s: %w", path, errors.Join(err, d.files.RemoveAll(temp)))
	}
	return path, nil
}

func (d *Dir) fill(dir string, files map[string]func(io.Writer) error) error {
	if err := errors.Join(d.files.RemoveAll(dir), d.files.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	for name, content := range files {
		f, err := d.files.Create(d.files.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		w := bufio.NewWriter(limitedWriter{f, d.space})
		if err := errors.Join(content(w), w.Flush(), f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return datadir.Sync(d.files, dir)
}

type limitedWriter struct {
	io.Writer

	space spool.DiskSpace
}

func (w limitedWriter) Write(data []byte) (int, error) {
	if w.space != nil && !w.space.Take(int64(len(data))) {
		return 0, spool.ErrNoSpace
	}
	return w.Writer.Write(data)
}

// Replicas returns the names of the complete copies of shard replicas. Of two copies of a shard,
// the older one comes first.
func (d *Dir) Replicas() ([]string, error) {
	names, err := d.files.List(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cluster: list %s: %w", d.path, err)
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, shardPrefix) || strings.HasSuffix(name, unfinished)
	}), nil
}

// Describe returns the description of the named copy and the cluster table that was kept with it.
func (d *Dir) Describe(name string) (info Info, t *table.Table, err error) {
	err = d.read(name, infoFile, func(r io.Reader) error { return json.NewDecoder(r).Decode(&info) })
	if err != nil {
		return Info{}, nil, err
	}
	if info.Version != copyVersion {
		return Info{}, nil, fmt.Errorf("cluster: read copy %s of version %d: %w", name, info.Version, codec.ErrUnknownVersion)
	}
	err = d.read(name, tableFile, func(r io.Reader) error {
		data, err := io.ReadAll(r)
		if err == nil {
			t, err = table.Decode(data)
		}
		if err == nil && !info.Coverage().Valid() {
			err = codec.ErrCorrupt
		}
		return err
	})
	return info, t, err
}

// ReadState passes the state of the named copy to restore.
func (d *Dir) ReadState(name string, restore func(io.Reader) error) error {
	return d.read(name, stateFile, restore)
}

// ReadLog passes the log entries of the named copy to visit, in order.
func (d *Dir) ReadLog(name string, visit func(*raft.Log) error) error {
	return d.read(name, logFile, func(r io.Reader) error {
		for decoder := json.NewDecoder(r); decoder.More(); {
			entry := &raft.Log{}
			if err := decoder.Decode(entry); err != nil {
				return err
			}
			if err := visit(entry); err != nil {
				return err
			}
		}
		return nil
	})
}

func (d *Dir) read(name, file string, use func(io.Reader) error) error {
	path := d.files.PathJoin(d.path, name, file)
	f, err := d.files.Open(path)
	if err == nil {
		err = errors.Join(use(bufio.NewReader(f)), f.Close())
	}
	if err != nil {
		return fmt.Errorf("cluster: read %s: %w", path, err)
	}
	return nil
}
