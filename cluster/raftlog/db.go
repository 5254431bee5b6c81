package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// logFormatVersion is the newest form of the log database: its keys and records.
const logFormatVersion = 1

// Sizes of the log database. Entries live briefly: most are cut off before they
// are ever compacted, so memory goes to the memtables and little to the cache.
const (
	logMemTableBytes = 32 << 20
	logCacheBytes    = 8 << 20
	defaultLogFiles  = 256
)

// LogBytes returns about how much memory the logs of so many shards take: two
// memtables, the cache, and the newest entries of each.
func LogBytes(shards int) int64 {
	return 2*logMemTableBytes + logCacheBytes + int64(shards)*tailBytes
}

// DB is the one database that holds the Raft logs, terms, votes and snapshot
// stubs of all groups of a node, so that all of them share one sync.
//
// Keys are: 'm' and a name for what belongs to the database; 'g', shard (4
// bytes), replica number (8 bytes) and a kind for what belongs to one replica,
// so that a replica is one key range. Numbers in keys are big endian.
type DB struct {
	// Fixed after Open.
	db     *pebble.DB
	path   string
	stored func(entries, bytes int, latency time.Duration)
	fatal  func(error)
	faults fault.Set

	writes  writesInProgress // of entries, terms and votes
	closing sync.RWMutex     // held for reading while a reader that nobody waits for uses db
	closed  bool             // guarded by closing
}

// logMeta says which data directory a log database belongs to.
type logMeta struct {
	Version   int    `json:"version"`
	Directory string `json:"directory"`
}

// Config is what Open needs.
type Config struct {
	FS        vfs.FS
	Path      string // an existing directory
	Directory replica.DirectoryID
	Create    bool // whether a database that is not there yet may be made
	Log       *slog.Logger
	// stored reports one durable write of entries: latency is that of one sync and
	// whatever it waited for. nil: nobody wants to know.
	Stored func(entries, bytes int, latency time.Duration)
	Fatal  func(error) // does not return
	Faults fault.Set
	Files  int // that may be open, more or less; 0 = defaultLogFiles
}

// Open opens the database. Damage, another version and another directory's
// database are errors, and nothing is changed.
func Open(cfg Config) (*DB, error) {
	cache := pebble.NewCache(logCacheBytes)
	defer cache.Unref()
	opts := &pebble.Options{
		FS:                    cfg.FS,
		Cache:                 cache,
		FormatMajorVersion:    pebble.FormatNewest,
		MemTableSize:          logMemTableBytes,
		L0CompactionThreshold: 4,
		MaxOpenFiles:          defaultLogFiles,
		ErrorIfNotExists:      !cfg.Create,
		Logger:                pebbleLogger{log: cfg.Log, fatal: cfg.Fatal},
	}
	if cfg.Files > 0 {
		opts.MaxOpenFiles = cfg.Files
	}
	if cfg.FS != vfs.Default {
		// The usual scheduler ticks ten times a second, to notice that more
		// compactions may run at once; a week of virtual time would be six million
		// ticks. The limit of this database never changes.
		opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	}
	opts.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	db, err := pebble.Open(cfg.Path, opts)
	if errors.Is(err, pebble.ErrDBDoesNotExist) {
		return nil, fmt.Errorf("cluster: open log database %s: it is gone, and with it acknowledged writes: restore the "+
			"directory from a backup: %w", cfg.Path, codec.ErrDataLoss)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: open log database %s: %w: %w", cfg.Path, codec.ErrCorrupt, err)
	}
	if cfg.Stored == nil {
		cfg.Stored = func(int, int, time.Duration) {}
	}
	d := &DB{db: db, path: cfg.Path, stored: cfg.Stored, fatal: cfg.Fatal, faults: cfg.Faults}
	if err := d.checkMeta(cfg.Directory, cfg.Create); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return d, nil
}

// checkMeta makes sure that the database is of this version and this directory.
func (d *DB) checkMeta(directory replica.DirectoryID, create bool) error {
	data, err := d.get(metaKey("format"))
	if errors.Is(err, pebble.ErrNotFound) && create {
		data, err := json.Marshal(logMeta{Version: logFormatVersion, Directory: directory.String()})
		if err != nil {
			return fmt.Errorf("cluster: encode format of the log database: %w", err)
		}
		return d.set(metaKey("format"), data)
	}
	if err != nil {
		return fmt.Errorf("cluster: read format of log database %s: %w: %w", d.path, codec.ErrCorrupt, err)
	}
	var meta logMeta
	if err := json.Unmarshal(data, &meta); err != nil {
		return fmt.Errorf("cluster: decode format of log database %s: %w: %w", d.path, codec.ErrCorrupt, err)
	}
	if meta.Version != logFormatVersion {
		return fmt.Errorf("cluster: log database %s has format %d, this program knows %d: %w", d.path, meta.Version,
			logFormatVersion, codec.ErrUnknownVersion)
	}
	if meta.Directory != directory.String() {
		return fmt.Errorf("cluster: log database %s belongs to data directory %s, not to %s: %w", d.path, meta.Directory,
			directory, codec.ErrCorrupt)
	}
	return nil
}

// NextStart counts the starts of this directory: 1, 2, 3… Two calls never give
// the same number, whatever happens in between.
func (d *DB) NextStart() (uint64, error) {
	data, err := d.get(metaKey("start"))
	if err != nil && !errors.Is(err, pebble.ErrNotFound) {
		return 0, fmt.Errorf("cluster: read start number: %w", err)
	}
	if err == nil && len(data) != 8 {
		return 0, fmt.Errorf("cluster: read start number: %w", codec.ErrCorrupt)
	}
	start := uint64(1)
	if err == nil {
		start = binary.BigEndian.Uint64(data) + 1
	}
	return start, d.set(metaKey("start"), binary.BigEndian.AppendUint64(nil, start))
}

// get returns a copy of a value, or pebble.ErrNotFound.
func (d *DB) get(key []byte) ([]byte, error) {
	value, closer, err := d.db.Get(key)
	if err != nil {
		return nil, err
	}
	data := append([]byte{}, value...)
	return data, closer.Close()
}

// set stores a value and returns when it is durable.
func (d *DB) set(key, value []byte) error {
	write := d.writes.begin()
	defer d.writes.end(write)
	return d.check(d.db.Set(key, value, pebble.Sync))
}

// check ends the process when a write failed. After a failed write or sync the
// disk may hold anything: to go on, or to try again, could acknowledge what a
// crash then takes away.
func (d *DB) check(err error) error {
	if err != nil {
		d.fatal(fmt.Errorf("cluster: write log database %s: %w", d.path, err))
	}
	return err
}

// DiskBytes returns how much disk the database takes; 0 when it is closed.
func (d *DB) DiskBytes() uint64 {
	d.closing.RLock()
	defer d.closing.RUnlock()
	if d.closed {
		return 0
	}
	return d.db.Metrics().DiskSpaceUsage()
}

// StallLimit is how long a write may wait before the node falls silent.
const StallLimit = 500 * time.Millisecond

// Stalled reports whether the oldest write that is going on has been waiting for
// longer than StallLimit. It takes no lock.
func (d *DB) Stalled() bool { return d.writes.stalled(StallLimit) }

// Hang counts a write as going on until the returned function is called, as if a sync did
// not return. It is for tests of what a node does then.
func (d *DB) Hang() (end func()) {
	write := d.writes.begin()
	return func() { d.writes.end(write) }
}

// Close closes the database. All groups must have been shut down.
func (d *DB) Close() error {
	d.closing.Lock()
	defer d.closing.Unlock()
	d.closed = true
	if err := d.db.Close(); err != nil {
		return fmt.Errorf("cluster: close log database: %w", err)
	}
	return nil
}

// Replicas returns the numbers of the replicas of the shard of which the log
// database has anything, in ascending order.
func (d *DB) Replicas(shard placement.ShardID) ([]uint64, error) {
	iter, err := d.db.NewIter(&pebble.IterOptions{LowerBound: keysOf(shard, 0), UpperBound: keysOf(shard+1, 0)})
	if err != nil {
		return nil, fmt.Errorf("cluster: look for replicas of shard %d: %w", shard, err)
	}
	var numbers []uint64
	for ok := iter.First(); ok; {
		number := replicaNumber(iter.Key())
		numbers = append(numbers, number)
		ok = iter.SeekGE(keysOf(shard, number+1))
	}
	if err := iter.Close(); err != nil {
		return nil, fmt.Errorf("cluster: look for replicas of shard %d: %w: %w", shard, codec.ErrCorrupt, err)
	}
	return numbers, nil
}

// Drop removes everything of one replica, durably.
func (d *DB) Drop(shard placement.ShardID, number uint64) error {
	return d.check(d.db.DeleteRange(keysOf(shard, number), keysOf(shard, number+1), pebble.Sync))
}

func metaKey(name string) []byte { return append([]byte{'m'}, name...) }
