package backup

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

const (
	// checkInterval is how often the coordinator checks whether a full backup is due.
	checkInterval = 5 * time.Second
	// maxFailurePause limits the exponential backoff after failures.
	maxFailurePause = 5 * time.Minute
)

// scheduler takes full backups and prunes the archive while its node owns coordinatorShard. Its only
// durable state is the archive. If the ownership moves during a backup, two backups may run at once,
// which is harmless.
type scheduler struct {
	// Immutable.
	archive *archive.Archive
	source  archive.Source
	node    *cluster.Node
	cfg     Schedule
	log     *slog.Logger

	// Owned by run.
	epoch  uint64            // ownership epoch in which newest was read
	newest *archive.Manifest // nil if there is no scheduled backup

	lastSuccess                 atomic.Int64 // Unix seconds; 0 unless this node is the coordinator
	fullFailures, pruneFailures atomic.Uint64
}

func (s *scheduler) run(ctx context.Context) {
	check := min(checkInterval, s.cfg.Interval)
	for pause, backoff := min(check, time.Second), check; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		began := time.Now()
		err := s.step(ctx)
		// Backups that repeated gaps make necessary take at most half of the time.
		if pause = max(check, min(time.Since(began), s.cfg.Interval)); err == nil || ctx.Err() != nil {
			backoff = check
			continue
		}
		s.fullFailures.Add(1)
		s.log.Error("scheduled backup failed", "error", err, "retry_in", backoff)
		pause, backoff = backoff, min(2*backoff, maxFailurePause)
	}
}

// step takes a backup if one is due.
func (s *scheduler) step(ctx context.Context) error {
	epoch, _ := s.node.Ownership(coordinatorShard) // 0 if this node is not the owner
	if epoch == 0 {
		s.lastSuccess.Store(0)
		return nil
	}
	if epoch != s.epoch {
		if err := s.readNewest(ctx); err != nil {
			return err
		}
		s.epoch = epoch
	}
	if reason, err := s.due(ctx); reason == "" {
		return err
	}
	// The previous coordinator may have finished a backup in the meantime.
	if err := s.readNewest(ctx); err != nil {
		return err
	}
	reason, err := s.due(ctx)
	if reason == "" {
		return err
	}
	b, err := s.archive.Create(ctx, s.source, true, nil)
	if err != nil {
		return err
	}
	s.log.Info("backup complete", "id", b.ID, "reason", reason, "objects", b.Objects, "bytes", b.Bytes, "took", b.Finished.Sub(b.Started))
	if err := s.archive.Prune(ctx, s.node.HistoryID(), time.Now(), s.cfg.Retention); err != nil && ctx.Err() == nil {
		s.pruneFailures.Add(1)
		s.log.Warn("could not delete expired backups; the next backup retries", "error", err)
	}
	return s.readNewest(ctx)
}

func (s *scheduler) readNewest(ctx context.Context) error {
	newest, err := s.archive.NewestScheduled(ctx, s.node.HistoryID())
	if err != nil {
		return err
	}
	if s.newest = newest; newest != nil {
		s.lastSuccess.Store(newest.Finished.Unix())
	}
	return nil
}

// due returns why a backup is needed, or "".
func (s *scheduler) due(ctx context.Context) (reason string, err error) {
	switch {
	case s.newest == nil:
		return "first", nil
	case time.Since(s.newest.Started) >= s.cfg.Interval:
		return "interval", nil
	case s.cfg.RPO <= 0:
		return "", nil
	}
	positions, err := s.archive.Positions(ctx, s.node.HistoryID())
	for shard, snapshot := range s.newest.Shards {
		if p := positions.Newest(shard); p.Generation != snapshot.Generation && p.Time.After(s.newest.Finished) {
			return "gap", nil
		}
	}
	return "", err
}
