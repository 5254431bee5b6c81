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
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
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

// finalRoundTimeout limits the time that a stopping node spends on shipping its last entries.
const finalRoundTimeout = 3 * time.Second

// Service runs a node's backup tasks. Call New, Observe, Attach, Start and Close in that order. Close may
// follow any of them.
type Service struct {
	// Immutable.
	log       *slog.Logger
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

	started bool
	running sync.WaitGroup
}

// New returns a service. If schedule is nil, the node only serves the snapshots of manual backups.
// memoryBytes can lower the size of the buffer for log entries from BufferBytes.
func New(schedule *Schedule, memoryBytes int64, log *slog.Logger) (*Service, error) {
	s := &Service{log: log, snapshots: make(chan struct{}, maxSnapshots)}
	if schedule != nil {
		var err error
		if s.archive, err = archive.Open(archive.Config{Location: schedule.Location, Recipients: schedule.Recipients}); err != nil {
			return nil, err
		}
		s.schedule = *schedule
		s.scheduler = &scheduler{archive: s.archive, source: scheduledSource{s}, cfg: s.schedule, log: log}
	}
	if s.schedule.RPO > 0 {
		s.shipper = &shipper{
			archive: s.archive, buffer: newLogBuffer(int(min(memoryBytes, BufferBytes))), log: log,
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
		if shipper.buffer.append(int(shard), entry) {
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
		s.running.Go(func() { s.scheduler.run(s.ctx) })
	}
	if s.shipper != nil {
		s.shipper.node, s.shipper.shards = s.node, make([]shardLog, s.node.Shards())
		s.shipper.publish(time.Now(), true)
		s.running.Go(func() { s.shipper.run(s.ctx) })
		s.running.Go(func() { s.shipper.history.watch(s.ctx, s.node, s.shipper.notify) })
	}
}

// Close aborts the backups and snapshot streams in progress, and ships the last entries. Call it after
// the objects have stopped writing and before the cluster is closed.
func (s *Service) Close(ctx context.Context) {
	s.cancel()
	s.running.Wait()
	if s.shipper != nil && s.started {
		ctx, cancel := context.WithTimeout(ctx, finalRoundTimeout)
		defer cancel()
		if err := s.shipper.round(ctx); err != nil && !errors.Is(err, errWaiting) {
			s.log.Warn("stopping before the last writes were backed up", "error", err)
		}
	}
	if s.archive != nil {
		s.archive.Close()
	}
}

// Stats describes the scheduled and continuous backups of a node. It is zero if they are disabled.
type Stats struct {
	Interval, RPO time.Duration
	// LastSuccess is the Unix time at which the newest scheduled backup finished. It is 0 unless this
	// node takes the scheduled backups.
	LastSuccess int64
	Lag         time.Duration // age of the oldest acknowledged write that may not be in the archive
	BufferBytes int
	Gaps        uint64

	FullFailures, LogFailures, PruneFailures uint64
}

// Stats returns current statistics. It is safe for concurrent use.
func (s *Service) Stats() Stats {
	stats := Stats{Interval: s.schedule.Interval}
	if c := s.scheduler; c != nil {
		stats.LastSuccess, stats.FullFailures, stats.PruneFailures = c.lastSuccess.Load(), c.fullFailures.Load(), c.pruneFailures.Load()
	}
	if c := s.shipper; c != nil {
		stats.RPO, stats.Lag, stats.BufferBytes = s.schedule.RPO, c.lag(), c.buffer.size()
		stats.Gaps, stats.LogFailures = c.gaps.Load(), c.failures.Load()
	}
	return stats
}
