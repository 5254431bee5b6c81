package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// logFormatVersion is the format version of the database's keys and records.
const logFormatVersion = 1

// The memtables get more memory than the cache, because most entries are deleted before compaction.
const (
	logMemTableBytes = 32 << 20
	logCacheBytes    = 8 << 20
	defaultLogFiles  = 256
)

// MemoryBytes estimates the memory used by the logs of the given number of shards.
func MemoryBytes(shards int) int64 {
	return 2*logMemTableBytes + logCacheBytes + int64(shards)*entryCacheBytes
}

// DB stores the Raft logs, terms, votes and snapshot metadata of all shards of a node.
//
// Database-wide keys are 'm' followed by a name. A replica's keys are 'g', the shard (4 bytes), the
// replica number (8 bytes) and a kind byte, so each replica is one key range. Numbers are
// big-endian.
type DB struct {
	// Immutable after Open.
	db     *pebble.DB
	path   string
	stored func(entries, bytes int, latency time.Duration)
	fatal  func(error)
	faults fault.Set
	load   *overload.Monitor

	entries groupCommitter
	writes  stallDetector
	closing sync.RWMutex // read-locked by callers that may race with Close
	closed  bool         // guarded by closing
}

// databaseIdentity says which data directory a log database belongs to.
type databaseIdentity struct {
	Version   int    `json:"version"`
	Directory string `json:"directory"`
}

// Config configures a DB.
type Config struct {
	FS        vfs.FS
	Path      string // an existing directory
	Directory replica.DirectoryID
	Create    bool // create the database if it does not exist
	Log       *slog.Logger
	// Stored, if set, reports each durable write of entries. latency includes the wait for the
	// sync.
	Stored func(entries, bytes int, latency time.Duration)
	Fatal  func(error) // does not return
	Faults fault.Set
	Load   *overload.Monitor // extends StallLimit under CPU overload; may be nil
	Files  int               // approximate limit on open files; 0 selects the default
}

// Open opens the database. It fails if the database is corrupt, has another format version, or
// belongs to another data directory.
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
	// The default scheduler ticks ten times per second to notice a changed concurrency limit, which
	// keeps an idle node busy. The limit never changes here.
	opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	opts.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	db, err := pebble.Open(cfg.Path, opts)
	if errors.Is(err, pebble.ErrDBDoesNotExist) {
		return nil, fmt.Errorf("cluster: open log database %s: it is missing, so acknowledged writes may be lost; keep the "+
			"directory, and see docs/operations/disaster-recovery.md: %w", cfg.Path, codec.ErrDataLoss)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster: open log database %s: %w: %w", cfg.Path, codec.ErrCorrupt, err)
	}
	if cfg.Stored == nil {
		cfg.Stored = func(int, int, time.Duration) {}
	}
	d := &DB{db: db, path: cfg.Path, stored: cfg.Stored, fatal: cfg.Fatal, faults: cfg.Faults, load: cfg.Load}
	if err := d.checkMeta(cfg.Directory, cfg.Create); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return d, nil
}

func (d *DB) checkMeta(directory replica.DirectoryID, create bool) error {
	data, err := d.get(metaKey("format"))
	if errors.Is(err, pebble.ErrNotFound) && create {
		data, err := json.Marshal(databaseIdentity{Version: logFormatVersion, Directory: directory.String()})
		if err != nil {
			return fmt.Errorf("cluster: encode format of the log database: %w", err)
		}
		return d.set(metaKey("format"), data)
	}
	if err != nil {
		return fmt.Errorf("cluster: read format of log database %s: %w: %w", d.path, codec.ErrCorrupt, err)
	}
	var meta databaseIdentity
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

// NextStart durably increments and returns the directory's start counter. The first value is 1.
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

// check ends the process if a write failed. The disk contents are then undefined, so continuing or
// retrying could acknowledge writes that are not durable.
func (d *DB) check(err error) error {
	if err != nil {
		d.fatal(fmt.Errorf("cluster: write log database %s: %w", d.path, err))
	}
	return err
}

// DiskBytes returns the database's size on disk, or 0 after Close.
func (d *DB) DiskBytes() uint64 {
	d.closing.RLock()
	defer d.closing.RUnlock()
	if d.closed {
		return 0
	}
	return d.db.Metrics().DiskSpaceUsage()
}

// StallLimit is how long a write may take before the database counts as stalled.
const StallLimit = 500 * time.Millisecond

// Stalled reports whether a write has been in progress for longer than StallLimit, not counting
// the time that it may have waited for a processor. It takes no lock.
func (d *DB) Stalled() bool {
	return d.writes.stalled(StallLimit) && d.writes.stalled(StallLimit+d.load.Grace())
}

// SimulateStall registers a write that stays in progress until end is called. It is for tests.
func (d *DB) SimulateStall() (end func()) {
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

// Replicas returns, in ascending order, the numbers of the shard's replicas that have data here.
func (d *DB) Replicas(shard placement.ShardID) ([]uint64, error) {
	iter, err := d.db.NewIter(&pebble.IterOptions{LowerBound: keysOf(shard, 0), UpperBound: keysOf(shard+1, 0)})
	if err != nil {
		return nil, fmt.Errorf("cluster: list replicas of shard %d: %w", shard, err)
	}
	var numbers []uint64
	for ok := iter.First(); ok; {
		number := replicaNumber(iter.Key())
		numbers = append(numbers, number)
		ok = iter.SeekGE(keysOf(shard, number+1))
	}
	if err := iter.Close(); err != nil {
		return nil, fmt.Errorf("cluster: list replicas of shard %d: %w: %w", shard, codec.ErrCorrupt, err)
	}
	return numbers, nil
}

// Drop durably deletes all data of one replica. Its disk space is freed in the background.
func (d *DB) Drop(shard placement.ShardID, number uint64) error {
	err := d.db.DeleteRange(keysOf(shard, number), keysOf(shard, number+1), pebble.Sync)
	if err == nil {
		_, err = d.db.AsyncFlush() // compactions do not see the deletion while it is in a memtable
	}
	return d.check(err)
}

func metaKey(name string) []byte { return append([]byte{'m'}, name...) }

// pebbleLogger adapts Pebble's logger to slog. Messages about flushes and compactions are logged at
// debug level.
type pebbleLogger struct {
	log   *slog.Logger
	fatal func(error)
}

// Infof implements pebble.Logger.
func (l pebbleLogger) Infof(format string, args ...any) {
	l.log.Debug("log database", "text", fmt.Sprintf(format, args...))
}

// Errorf implements pebble.Logger.
func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("log database", "text", fmt.Sprintf(format, args...))
}

// Fatalf implements pebble.Logger. It must not return, or Pebble would ignore the failed write.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.fatal(fmt.Errorf("cluster: log database: "+format, args...))
}

// Kinds of keys of one replica, in key order.
const (
	keyLog            = 'l' // followed by the 8-byte index
	keySnapshot       = 'p'
	keyPendingInstall = 'r' // marks a received snapshot that is not yet restored
	keyStable         = 's' // followed by the raft.StableStore key
)

type replicaKeyPrefix []byte

func keysOf(shard placement.ShardID, number uint64) replicaKeyPrefix {
	prefix := binary.BigEndian.AppendUint32([]byte{'g'}, uint32(shard))
	return binary.BigEndian.AppendUint64(prefix, number)
}

func replicaNumber(key []byte) uint64 { return binary.BigEndian.Uint64(key[5:]) }

// of returns the key, or key prefix, of the given kind.
func (k replicaKeyPrefix) of(kind byte) []byte {
	return append(append(make([]byte, 0, len(k)+9), k...), kind)
}

func (k replicaKeyPrefix) entry(index uint64) []byte {
	return binary.BigEndian.AppendUint64(k.of(keyLog), index)
}

func (k replicaKeyPrefix) index(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(k)+1:]) }

// putEntry writes an entry's key to dst, which must be entryBytes long.
func (k replicaKeyPrefix) putEntry(dst []byte, index uint64) {
	n := copy(dst, k)
	dst[n] = keyLog
	binary.BigEndian.PutUint64(dst[n+1:], index)
}

func (k replicaKeyPrefix) entryBytes() int { return len(k) + 9 }

func (k replicaKeyPrefix) stable(name []byte) []byte { return append(k.of(keyStable), name...) }

// stallDetector tracks the oldest write in progress. Queries take no lock, so they never block.
type stallDetector struct {
	oldest atomic.Pointer[writeInProgress] // nil when idle

	mu     sync.Mutex         // guards the following field
	writes []*writeInProgress // oldest first
}

type writeInProgress struct {
	start time.Time
	done  bool // guarded by stallDetector.mu
}

// begin registers a write. The caller must pass the result to end.
func (w *stallDetector) begin() *writeInProgress {
	p := &writeInProgress{start: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, p)
	w.oldest.Store(w.writes[0])
	return p
}

func (w *stallDetector) end(p *writeInProgress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.done = true
	n := 0
	for n < len(w.writes) && w.writes[n].done {
		w.writes[n] = nil
		n++
	}
	if w.writes = w.writes[n:]; len(w.writes) == 0 {
		w.writes = nil
		w.oldest.Store(nil)
		return
	}
	w.oldest.Store(w.writes[0])
}

func (w *stallDetector) stalled(d time.Duration) bool {
	p := w.oldest.Load()
	return p != nil && time.Since(p.start) > d
}
