package backup

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/backup/blob"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// Schedule mirrors holdfast.BackupConfig, with its defaults applied.
type Schedule struct {
	Location   string
	Recipients []string
	Interval   time.Duration
	Retention  time.Duration
	RPO        time.Duration
}

// MaxAge returns the age at which Health.RestorableUntil is a problem. The extra minute covers a failover.
func (s Schedule) MaxAge() time.Duration {
	if s.RPO > 0 {
		return s.RPO + time.Minute
	}
	return 2*s.Interval + time.Minute
}

// Config configures a Service.
type Config struct {
	Schedule *Schedule // if nil, the node only serves the snapshots of manual backups
	// MemoryBytes can lower the size of the buffer for log entries from BufferBytes.
	MemoryBytes int64
	Clock       *clock.Monitor
	Log         *slog.Logger

	// Only tests set these fields.
	Store  blob.Store // replaces the store at the location
	Faults fault.Set
}

// finalRoundTimeout limits the time that a stopping node spends on shipping its last entries.
const finalRoundTimeout = 3 * time.Second

// Service runs a node's backup tasks. Call New, Observe, Attach, Start and Close in that order. Close may
// follow any of them.
type Service struct {
	// Immutable.
	log       *slog.Logger
	now       func() clock.Reading
	faults    fault.Set
	schedule  Schedule
	archive   *archive.Archive // nil without a schedule
	shipper   *shipper         // nil without continuous backup
	scheduler *scheduler       // nil without a schedule
	snapshots chan struct{}    // semaphore
	ctx       context.Context  // done at Close
	cancel    context.CancelFunc

	// Set by Attach.
	node  *cluster.Node
	store *store.Store
	peers *peers.AdminRPC // nil on a standalone node

	started              bool
	shipping, scheduling sync.WaitGroup
}

// New returns a service. It does not contact the location.
func New(cfg Config) (*Service, error) {
	s := &Service{log: cfg.Log, now: cfg.Clock.Read, faults: cfg.Faults, snapshots: make(chan struct{}, maxSnapshots)}
	if cfg.Faults.Has(fault.TrustBackupClock) {
		s.now = func() clock.Reading {
			own := cfg.Clock.Report().Time
			return clock.Reading{Earliest: own, Latest: own, Trusted: true}
		}
	}
	if cfg.Schedule != nil {
		var err error
		s.schedule = *cfg.Schedule
		s.archive, err = archive.Open(archive.Config{Location: s.schedule.Location, Recipients: s.schedule.Recipients, Store: cfg.Store})
		if err != nil {
			return nil, err
		}
		s.scheduler = &scheduler{
			archive: s.archive, source: scheduledSource{s}, now: s.now, cfg: s.schedule, log: s.log,
			health: &health{now: s.now, maxAge: s.schedule.MaxAge(), log: s.log}, faults: cfg.Faults,
		}
	}
	if s.schedule.RPO > 0 {
		s.shipper = &shipper{
			archive: s.archive, buffer: newLogBuffer(int(min(cfg.MemoryBytes, BufferBytes))), now: s.now, log: s.log,
			wake: make(chan struct{}, 1), roundDone: make(chan struct{}),
			interval: s.schedule.RPO / 2, // the other half is for the upload
		}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Observe adds the callbacks that continuous backup needs to those in e.
func (s *Service) Observe(e *group.Events) {
	shipper, before := s.shipper, e.WithDefaults()
	if shipper == nil {
		return
	}
	e.EntryApplied = func(shard placement.ShardID, entry group.AppliedEntry) {
		at := entryTime(entry.Time, s.now())
		if s.faults.Has(fault.TrustEntryTime) {
			at = entry.Time
		}
		if shipper.buffer.append(int(shard), entry, at) {
			shipper.notify()
		}
	}
	e.SnapshotInstalled = func(shard placement.ShardID, bytes int64, latency time.Duration, err error) {
		shipper.buffer.reset(int(shard))
		before.SnapshotInstalled(shard, bytes, latency, err)
	}
	e.OwnershipChanged = func(shard placement.ShardID, epoch uint64) {
		before.OwnershipChanged(shard, epoch)
		shipper.notify()
	}
}

// Attach connects the service to the node's components. Call it before rpc.Serve. rpc may be nil.
func (s *Service) Attach(node *cluster.Node, state *store.Store, rpc *peers.AdminRPC) {
	if s.node, s.store, s.peers = node, state, rpc; rpc != nil {
		rpc.Handle("POST "+ShardPath+"{shard}", admin.Handler(func(r *http.Request) (any, error) { return s.serve(r, s.openLocal) }, s.log))
	}
}

// Start starts the scheduled and continuous backups. Call it once the node's replicas are open.
func (s *Service) Start() {
	s.started = true
	if s.scheduler != nil {
		s.scheduler.node = s.node
		s.scheduling.Go(func() { s.scheduler.run(s.ctx) })
	}
	if s.shipper != nil {
		s.shipper.node, s.shipper.depth = s.node, s.store.Depth
		s.shipping.Go(func() { s.shipper.run(s.ctx) })
		s.shipping.Go(func() { s.shipper.history.watch(s.ctx, s.node, s.now, s.shipper.notify) })
	}
}

// Close aborts the backups and snapshot streams in progress, and ships the last entries. Call it after
// the objects have stopped writing and before the cluster is closed. It takes at most 3 s, whatever the
// location does.
func (s *Service) Close(ctx context.Context) {
	s.cancel()
	s.shipping.Wait()
	if s.shipper != nil && s.started {
		ctx, cancel := context.WithTimeout(ctx, finalRoundTimeout)
		defer cancel()
		if err := s.shipper.round(ctx); err != nil && !errors.Is(err, errWaiting) {
			s.log.Warn("stopping before the last writes were backed up", "error", err)
		}
	}
	s.scheduling.Wait() // an aborted backup has deleted its files meanwhile
	if s.archive != nil {
		s.archive.Close()
	}
}

// Stats describes the scheduled and continuous backups of a node. It is zero if they are disabled.
type Stats struct {
	Health

	Interval, RPO, MaxAge time.Duration
	BufferBytes           int
	Gaps                  uint64

	FullFailures, LogFailures, PruneFailures uint64
}

// Stats returns current statistics. It is safe for concurrent use.
func (s *Service) Stats() Stats {
	stats := Stats{Interval: s.schedule.Interval}
	if c := s.scheduler; c != nil {
		stats.Health, stats.MaxAge = c.health.get(), s.schedule.MaxAge()
		stats.FullFailures, stats.PruneFailures = c.fullFailures.Load(), c.pruneFailures.Load()
	}
	if c := s.shipper; c != nil {
		stats.RPO, stats.BufferBytes = s.schedule.RPO, c.buffer.size()
		stats.Gaps, stats.LogFailures = c.gaps.Load(), c.failures.Load()
	}
	return stats
}
