package backup

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// checkInterval is the longest time between two checks of the location.
	checkInterval = 5 * time.Second
	// maxFailurePause limits the exponential backoff after failures.
	maxFailurePause = 5 * time.Minute
)

// scheduler checks what the location can restore, takes full backups and prunes, while its node owns
// coordinatorShard. It decides by what it reads from the archive. If the ownership moves during a backup,
// two backups may run at once, which is harmless.
type scheduler struct {
	// Immutable once run has started.
	archive *archive.Archive
	source  archive.Source
	node    *cluster.Node
	now     func() clock.Reading
	health  *health
	cfg     Schedule
	log     *slog.Logger
	faults  fault.Set

	// Owned by the job in progress, or else by run.
	backupRetry, pruneRetry attempts
	pruneDue                bool                     // the log may have files that no backup needs
	repaired                map[int]archive.Position // by shard: the newest positions before the last backup

	fullFailures, pruneFailures atomic.Uint64
}

// attempts spaces out the repetitions of a job.
type attempts struct {
	count int
	until time.Time
}

func (a *attempts) elapsed() bool { return !time.Now().Before(a.until) }

// pause returns the time between the last attempt and the next.
func (a *attempts) pause(first time.Duration) time.Duration {
	return retry.Backoff{First: first, Max: maxFailurePause}.After(a.count)
}

func (a *attempts) extend(first time.Duration) {
	a.count++
	a.until = time.Now().Add(a.pause(first))
}

// job is the work that a check has found. It runs beside further checks.
type job struct {
	catalog *archive.Catalog
	prune   bool
	expired []string // IDs of the backups to delete
	reason  string   // why a backup is needed, or ""
}

func (s *scheduler) checkPeriod() time.Duration {
	if s.cfg.RPO > 0 {
		return min(checkInterval, s.cfg.Interval, max(s.cfg.RPO/2, time.Second))
	}
	return min(checkInterval, s.cfg.Interval)
}

func (s *scheduler) run(ctx context.Context) {
	started := time.Now()
	var watcher *archive.Watcher
	var working chan struct{} // closed when the job in progress ends; nil if there is none
	for pause := time.Second; ; pause = s.checkPeriod() {
		select {
		case <-time.After(pause):
		case <-working:
			working = nil
		case <-ctx.Done():
			if working != nil {
				<-working
			}
			return
		}
		if _, err := s.node.Ownership(coordinatorShard); err != nil {
			watcher = nil
			s.health.reset()
			continue
		}
		if watcher == nil {
			watcher = s.archive.Watch(s.node.HistoryID())
		}
		now := s.now()
		catalog, point, err := watcher.Check(ctx, now.Earliest)
		if ctx.Err() != nil {
			continue
		}
		if point != nil && s.faults.Has(fault.IgnoreBackupDamage) {
			err = nil
		}
		if s.health.update(catalog, point, err); catalog == nil || working != nil {
			continue
		}
		j := job{catalog: catalog, expired: watcher.Abandoned(), reason: s.due(catalog, point, err, now)}
		if now.Trusted && err == nil { // old backups stay while the newest cannot be restored
			j.expired = append(j.expired, catalog.Expired(now.Earliest, archive.Retention{
				Period: s.cfg.Retention, MaxPause: 2 * (s.cfg.Interval + checkInterval), Observed: time.Since(started),
			})...)
		}
		if s.admit(&j) {
			done := make(chan struct{})
			working = done
			go func() { defer close(done); s.work(ctx, j) }()
		}
	}
}

// due returns why a backup is needed, or "". point and err are the result of the check.
func (s *scheduler) due(catalog *archive.Catalog, point *archive.Point, err error, now clock.Reading) (reason string) {
	newest := catalog.NewestScheduled()
	_, damaged := errors.AsType[*archive.DamageError](err)
	switch {
	case newest == nil:
		return "first"
	case damaged:
		return "damage"
	case point != nil && point.Misdated, newest.Finished.Sub(now.Latest) > archive.MaxSkew:
		return "clock"
	case now.Earliest.Sub(newest.Started) >= s.cfg.Interval:
		return "interval"
	case s.cfg.RPO <= 0:
		return ""
	}
	for shard, generation := range catalog.Generations(newest) {
		// If no node ships a shard, its position stays the same, and a second backup would not help either.
		p := catalog.Newest(shard)
		last, ok := s.repaired[shard]
		if p.Generation != generation && (!ok || p.Generation != last.Generation || !p.Time.Equal(last.Time)) {
			return "gap"
		}
	}
	return ""
}

// admit removes from a job what must wait, and reports whether anything is left.
func (s *scheduler) admit(j *job) bool {
	if j.reason == "" {
		s.backupRetry.count = 0
	}
	if !s.backupRetry.elapsed() {
		j.reason = ""
	}
	j.prune = (s.pruneDue || len(j.expired) > 0) && s.pruneRetry.elapsed()
	return j.prune || j.reason != ""
}

// work prunes first, because the backup may need the space.
func (s *scheduler) work(ctx context.Context, j job) {
	if j.prune {
		s.prune(ctx, j.expired)
	}
	if j.reason == "" {
		return
	}
	began := time.Now()
	b, err := s.archive.Create(ctx, s.source, true, nil)
	if ctx.Err() != nil {
		return
	}
	s.pruneDue = true
	s.backupRetry.extend(s.checkPeriod()) // also after a success, until a check finds that it has helped
	if err != nil {
		s.fullFailures.Add(1)
		s.log.Error("scheduled backup failed", "error", err, "retry_in", s.backupRetry.pause(s.checkPeriod()))
		return
	}
	if j.reason == "interval" {
		s.backupRetry.count = 0
	}
	// Backups that repeated gaps make necessary take at most half of the time.
	s.backupRetry.until = time.Now().Add(min(max(s.backupRetry.pause(s.checkPeriod()), time.Since(began)), s.cfg.Interval))
	s.repaired = make(map[int]archive.Position)
	for shard := range s.node.Shards() {
		s.repaired[shard] = j.catalog.Newest(shard)
	}
	s.log.Info("backup complete", "id", b.ID, "reason", j.reason, "objects", b.Objects, "bytes", b.Bytes, "took", time.Since(began))
}

func (s *scheduler) prune(ctx context.Context, expired []string) {
	err := s.archive.Prune(ctx, s.node.HistoryID(), s.node.Shards(), expired)
	if s.pruneDue = err != nil; err == nil || ctx.Err() != nil {
		s.pruneRetry = attempts{until: time.Now().Add(s.checkPeriod())}
		return
	}
	s.pruneFailures.Add(1)
	s.pruneRetry.extend(s.checkPeriod())
	s.log.Warn("could not delete expired backups", "error", err, "retry_in", s.pruneRetry.pause(s.checkPeriod()))
}
