package control

import (
	"log/slog"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

const moveLogPeriod = 10 * time.Second

// progressLogger logs a periodic summary during a rebalance and one line when it completes.
type moveLog struct {
	log   *slog.Logger
	begun time.Time // zero when idle
	said  time.Time
	seen  map[placement.ShardID]bool // shards that made a step
	lost  map[placement.ShardID]bool // shards whose quorum was lost as of the last round

	failing time.Time // first failure or last warning; zero after a successful round
}

func newMoveLog(log *slog.Logger) *moveLog {
	return &moveLog{log: log, seen: make(map[placement.ShardID]bool)}
}

// logLostShards logs each lost shard once.
func (l *moveLog) found(steps []placement.Step) {
	lost := make(map[placement.ShardID]bool)
	for i, step := range steps {
		id := placement.ShardID(i)
		if step.Kind != placement.StepLost {
			continue
		}
		lost[id] = true
		if !l.lost[id] {
			l.log.Error("shard lost: a quorum of its replicas lost their data; operator action required", "shard", id)
		}
	}
	l.lost = lost
}

// logProgress records one round. A short period in which shards only wait is not logged.
func (l *moveLog) note(m Moves, now time.Time) {
	left, moved := 0, len(l.seen)
	for _, move := range m.Steps {
		if move.Step == placement.StepLost {
			continue // see logLostShards
		}
		left++
		if l.seen[move.Shard] {
			moved--
		}
		if move.Step != placement.StepWait {
			l.seen[move.Shard] = true
		}
	}
	switch {
	case m.Settled:
		if len(l.seen) > 0 || l.said.After(l.begun) {
			l.log.Info("rebalance complete", "moved", len(l.seen), "took", now.Sub(l.begun).Round(time.Millisecond))
		}
		l.begun, l.said = time.Time{}, time.Time{}
		clear(l.seen)
	case l.begun.IsZero():
		l.begun, l.said = now, now
	case now.Sub(l.said) >= moveLogPeriod:
		l.said = now
		l.log.Info("rebalance in progress", "moved", moved, "left", left)
	}
}

// logError records the result of a round. Rounds fail briefly whenever a node restarts, so only
// persistent failure is a warning.
func (l *moveLog) tried(err error, now time.Time) {
	const text = "rebalance step failed"
	switch {
	case err == nil:
		l.failing = time.Time{}
	case l.failing.IsZero():
		l.failing = now
		l.log.Debug(text, "error", err)
	case now.Sub(l.failing) >= moveLogPeriod:
		l.failing = now
		l.log.Warn(text, "error", err)
	default:
		l.log.Debug(text, "error", err)
	}
}
