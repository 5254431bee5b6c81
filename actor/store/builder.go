package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// SnapshotSummary describes a snapshot stream.
type SnapshotSummary struct {
	Index   uint64 // last applied log index
	Depth   int    // of the shard's coverage
	Objects int64  // number of object records
}

// CheckSnapshot reads a snapshot stream to its end and validates it.
func CheckSnapshot(content io.Reader) (SnapshotSummary, error) {
	return readSnapshot(content, func(actor.ID, []byte, []byte) error { return nil })
}

// readSnapshot visits the records of objects in a snapshot stream. key has room for the prefix at its
// front, and visit may fill that in.
func readSnapshot(content io.Reader, visit func(id actor.ID, key, value []byte) error) (s SnapshotSummary, err error) {
	in, err := newStreamReader(content)
	if err != nil {
		return s, err
	}
	s.Depth = in.depth
	full := make([]byte, prefixBytes)
	for done := false; !done && err == nil; {
		s.Index, done, err = in.next(func(key, value []byte) error {
			if len(key) == 1 && key[0] == kindPosition {
				return nil
			}
			full = append(full[:prefixBytes], key...)
			id, err := objectOfKey(full)
			if err != nil {
				return err
			}
			if key[0] == kindObject {
				s.Objects++
			}
			return visit(id, full, value)
		})
	}
	return s, err
}

// A Builder fills a new store with the snapshots and batches of another cluster, whose shard count may
// differ. Call Load for each shard of that cluster, then Replay, then Finish. Calls to Load may run
// concurrently, and so may calls to Replay. After an error the store's directory must be deleted.
type Builder struct {
	// Immutable.
	store *Store
	fs    vfs.FS
	only  *actor.ID
	table sstable.WriterOptions

	tables  atomic.Int64 // numbers the files that Load writes
	replays []replayedShard
}

type replayedShard struct {
	mu    sync.Mutex // serializes Apply, and guards index
	index uint64
}

const (
	// loadDir is the subdirectory in which Load writes tables before the database ingests them.
	loadDir = "load"
	// loadTableBytes is the size at which Load starts a new table.
	loadTableBytes = 64 << 20
)

// NewBuilder opens an empty store with the shards of a new cluster. If only is not nil, the store
// receives just that object.
func NewBuilder(cfg Config, only *actor.ID) (*Builder, error) {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	s, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	err = cfg.FS.MkdirAll(cfg.FS.PathJoin(cfg.Dir, loadDir), 0o700)
	for shard := range placement.ShardID(cfg.InitialShards) {
		err = errors.Join(err, s.claim(storedShard{placement.CoverageOf(shard, cfg.InitialShards), uint32(shard)}, pebble.NoSync))
	}
	if err != nil {
		return nil, errors.Join(s.wrapError("prepare to load snapshots", err), s.Close())
	}
	options := databaseOptions(cfg, nil)
	options.EnsureDefaults()
	return &Builder{
		store: s, fs: cfg.FS, only: only, table: options.MakeWriterOptions(0, s.db.TableFormat()),
		replays: make([]replayedShard, cfg.InitialShards),
	}, nil
}

// Store returns the store, which the caller must close.
func (b *Builder) Store() *Store { return b.store }

// Load adds the objects of a snapshot stream to their shards. The records that go to one shard are in
// key order, so Load writes them directly to tables and bypasses the write-ahead log.
func (b *Builder) Load(ctx context.Context, content io.Reader) (SnapshotSummary, error) {
	open := make([]*sstable.Writer, len(b.replays)) // by shard
	var paths []string
	summary, err := readSnapshot(content, func(id actor.ID, key, value []byte) (err error) {
		if b.only != nil && id != *b.only {
			return nil
		}
		shard := b.store.prefixOf(id)
		if open[shard] == nil {
			path := b.fs.PathJoin(b.store.dir, loadDir, strconv.FormatInt(b.tables.Add(1), 10))
			file, err := b.fs.Create(path, vfs.WriteCategoryUnspecified)
			if err != nil {
				return err
			}
			open[shard], paths = sstable.NewWriter(objstorageprovider.NewFileWritable(file), b.table), append(paths, path)
		}
		table := open[shard]
		appendKindKey(key[:0], shard, key[prefixBytes])
		if err := table.Set(key, value); err != nil || table.Raw().EstimatedSize() < loadTableBytes {
			return err
		}
		open[shard] = nil
		return table.Close()
	})
	for _, table := range open {
		if table != nil {
			err = errors.Join(err, table.Close())
		}
	}
	if err == nil && len(paths) > 0 {
		err = b.store.db.Ingest(ctx, paths)
	}
	return summary, err
}

// Replay applies committed batches. The batches of one object must be replayed in order.
func (b *Builder) Replay(batches [][]byte) error {
	byShard := make(map[uint32][][]byte)
	var decoded record.Batch
	for _, data := range batches {
		if err := decoded.Decode(data); err != nil {
			return err
		}
		if b.only == nil || decoded.Object == *b.only {
			shard := b.store.prefixOf(decoded.Object)
			byShard[shard] = append(byShard[shard], data)
		}
	}
	for shard, batches := range byShard {
		r := &b.replays[shard]
		r.mu.Lock()
		r.index++
		err := b.store.Apply(shard, batches, r.index, nil)
		r.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// Finish durably sets every shard's position to index, with an empty header. It deletes quarantine
// states, which refer to ownership epochs of the other cluster, and calls [Store.Recovered]. The store
// must be reopened before it applies further batches, which also builds its name index.
func (b *Builder) Finish(index uint64) error {
	out := b.store.db.NewBatch()
	err := b.fs.RemoveAll(b.fs.PathJoin(b.store.dir, loadDir))
	for shard := range uint32(len(b.replays)) {
		quarantines := appendKindKey(nil, shard, kindQuarantine)
		err = errors.Join(err, b.store.Recovered(shard), out.DeleteRange(quarantines, prefixEnd(quarantines), nil),
			out.Delete(appendLocalKey(nil, localPosition, shard), nil),
			out.Set(b.store.appendPositionKey(nil, shard), appendPosition(nil, index, nil), nil))
	}
	if err == nil {
		err = out.Commit(pebble.Sync)
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return b.store.wrapError(fmt.Sprintf("set the position of %d shards", len(b.replays)), err)
	}
	return nil
}
