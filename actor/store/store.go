package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// ErrClosed means that the Store was closed before the call.
var ErrClosed = errors.New("actor: state store is closed")

// CacheBytes is the size of the block cache, including the memtables.
const CacheBytes = 48 << 20

// Pebble tuning. Memtables count against the size of the block cache. CacheBytes must therefore be
// much larger than two memtables, or no room is left for blocks.
const (
	memTableBytes  = 8 << 20
	memTables      = 4 // writes stall beyond this count
	defaultFiles   = 512
	bloomBits      = 10 // per key; 1% false positives
	maxCompactions = 2
)

// Config configures Open.
type Config struct {
	Dir string // created if missing; must hold no other files
	FS  vfs.FS // defaults to the OS file system
	// InitialShards is the number of shards with which the cluster was created. It is required, and must
	// never change for a directory.
	InitialShards int

	// AlarmSet, if not nil, is called from Apply after the commit, once for each
	// object whose alarm a batch set. It must not block.
	AlarmSet func(shard uint32, due int64)
	// JobSet is like AlarmSet for jobs. It gets the earliest due time of each kind that Apply has stored.
	JobSet func(shard uint32, kind record.JobKind, due int64)

	// Fatal is called when a write or sync fails. It must not return. The default panics.
	Fatal func(msg string)

	Log   *slog.Logger // nil disables logging
	Files int          // soft limit on open files; defaults to 512
}

// Store is a node's state store. It implements cluster.StateMachine. It is safe for concurrent use,
// except that Create, Apply, Split, Restore and Clear must be serialized per shard.
type Store struct {
	// Immutable.
	dir        string
	fs         vfs.FS
	db         *pebble.DB
	tables     sstable.WriterOptions // for ingestion
	lock       *pebble.Lock
	prefixes   int // Config.InitialShards
	alarmSet   func(shard uint32, due int64)
	jobSet     func(shard uint32, kind record.JobKind, due int64)
	log        *slog.Logger
	background context.Context //nolint:containedctx // canceled by Close
	cancel     context.CancelFunc

	skips skippedBatches

	// claiming is held while a shard's coverage changes, and while a shard relies on having no relative.
	claiming sync.Mutex

	mu       sync.RWMutex // guards the following fields; never held while calling Pebble
	closed   bool
	appliers map[uint32]*applier // by shard; each is owned by the goroutine that applies the shard
	depths   map[uint32]int      // by shard, as stored; written with claiming held
	refs     sync.WaitGroup      // operations and snapshots that Close waits for
}

// Open opens or creates the state store in cfg.Dir.
func Open(cfg Config) (*Store, error) {
	if cfg.Dir == "" || placement.ValidateShards(cfg.InitialShards) != nil {
		return nil, errors.New("actor: open state store: Dir and a valid InitialShards are required")
	}
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Fatal == nil {
		cfg.Fatal = func(msg string) { panic(msg) }
	}
	lock, err := claimDirectory(cfg.FS, cfg.Dir)
	if err != nil {
		return nil, err
	}
	opts := databaseOptions(cfg, lock)
	db, err := pebble.Open(cfg.Dir, opts)
	if err != nil {
		if pebble.IsCorruptionError(err) {
			err = fmt.Errorf("%w: %w", record.ErrCorrupt, err)
		}
		return nil, errors.Join(fmt.Errorf("actor: open state store %s: %w", cfg.Dir, err), lock.Close())
	}
	s := &Store{
		dir:      cfg.Dir,
		fs:       cfg.FS,
		db:       db,
		tables:   opts.MakeWriterOptions(len(opts.Levels)-1, db.TableFormat()),
		lock:     lock,
		prefixes: cfg.InitialShards,
		alarmSet: cfg.AlarmSet,
		jobSet:   cfg.JobSet,
		log:      cfg.Log,
		skips:    skippedBatches{last: make(map[actor.ID]uint64)},
		appliers: make(map[uint32]*applier),
		depths:   make(map[uint32]int),
	}
	s.background, s.cancel = context.WithCancel(context.Background())
	if err := errors.Join(s.removeIngestDir(), s.loadDepths(), s.repairNameIndex()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func databaseOptions(cfg Config, lock *pebble.Lock) *pebble.Options {
	log := pebbleLogger{log: cfg.Log, fatal: cfg.Fatal}
	opts := &pebble.Options{
		FS:     cfg.FS,
		Lock:   lock,
		Logger: log,
		EventListener: &pebble.EventListener{
			DataCorruption: log.corrupted,
		},
		// By default, Pebble upgrades the format in steps. That code uses a global variable, which
		// synctest bubbles cannot share.
		FormatMajorVersion:          pebble.FormatNewest,
		CacheSize:                   CacheBytes,
		MemTableSize:                memTableBytes,
		MemTableStopWritesThreshold: memTables,
		MaxOpenFiles:                defaultFiles,
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, maxCompactions },
	}
	if cfg.Files > 0 {
		opts.MaxOpenFiles = cfg.Files
	}
	// The default scheduler ticks ten times a second, which keeps an idle node busy. This one checks
	// the concurrency limit after every flush and compaction, which is when the limit can change.
	opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBits)
	}
	opts.EnsureDefaults() // for MakeWriterOptions
	return opts
}

// Close waits for operations in progress and closes the store. Only Sync guarantees durability.
func (s *Store) Close() error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return ErrClosed
	}
	s.cancel()
	s.refs.Wait()
	if err := errors.Join(s.db.Close(), s.lock.Close()); err != nil {
		return fmt.Errorf("actor: close state store %s: %w", s.dir, err)
	}
	return nil
}

// Sync makes all earlier Apply calls durable.
func (s *Store) Sync() error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	// A synced record in the write-ahead log makes all records before it durable.
	if err := s.db.LogData(nil, pebble.Sync); err != nil {
		return s.wrapError("sync", err)
	}
	return nil
}

// Metrics holds storage engine statistics.
type Metrics struct {
	DiskBytes      uint64
	MemTableBytes  uint64
	CompactionDebt uint64 // estimated bytes waiting for compaction
}

// Metrics returns current statistics. It is too expensive for hot paths.
func (s *Store) Metrics() (Metrics, error) {
	if err := s.acquire(); err != nil {
		return Metrics{}, err
	}
	defer s.refs.Done()
	m := s.db.Metrics()
	return Metrics{
		DiskBytes:      m.DiskSpaceUsage(),
		MemTableBytes:  m.MemTable.Size,
		CompactionDebt: m.Compact.EstimatedDebt,
	}, nil
}

// Size estimates the bytes that a shard occupies on disk, without recent writes. It returns 0 if it cannot tell.
// Relatives get shares of their total size that match their shares of the object IDs.
func (s *Store) Size(shard uint32) int64 {
	if s.acquire() != nil {
		return 0
	}
	defer s.refs.Done()
	c, ok := s.stored(shard)
	if !ok {
		return 0
	}
	shares := 1.0
	for _, relative := range s.relatives(shard) {
		shares += math.Ldexp(1, c.Depth-relative.Depth)
	}
	span := prefixSpan(c.prefix)
	size, _ := s.db.EstimateDiskUsage(span.LowerBound, span.UpperBound) // whoever reads the data reports the error
	return int64(float64(size) / shares)
}

// acquire keeps the store open until the caller calls s.refs.Done.
func (s *Store) acquire() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return ErrClosed
	}
	s.refs.Add(1)
	return nil
}

// wrapError adds the operation and directory to err, and maps Pebble corruption to ErrCorrupt.
func (s *Store) wrapError(op string, err error) error {
	if pebble.IsCorruptionError(err) {
		err = fmt.Errorf("%w: %w", record.ErrCorrupt, err)
	}
	return fmt.Errorf("actor: %s in state store %s: %w", op, s.dir, err)
}

// pebbleLogger adapts slog for Pebble. A failed write or sync is fatal, because the contents of the
// disk are then unknown.
type pebbleLogger struct {
	log   *slog.Logger
	fatal func(msg string)
}

func (l pebbleLogger) Infof(format string, args ...any) {
	l.log.Debug("state store event", "event", fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("state store error", "error", fmt.Sprintf(format, args...))
}

// Fatalf must not return, or Pebble would continue as if the write had succeeded.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	msg := fmt.Sprintf("actor: state store: "+format, args...)
	l.fatal(msg)
	panic(msg)
}

// corrupted replaces Pebble's default handler, which exits the process even where Open or a read could
// return an error. It logs the corruption, because a compaction that finds some has no caller to tell.
func (l pebbleLogger) corrupted(info pebble.DataCorruptionInfo) {
	l.log.Error("state store is corrupt", "path", info.Path, "error", info.Details)
}
