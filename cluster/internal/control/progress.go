package control

import (
	"log/slog"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

// RebalanceProgress is the result of the rebalancer's last round. It is zero except on the control leader.
type RebalanceProgress struct {
	// Leading reports whether this node is the control leader.
	Leading bool
	// Steps lists the current steps in shard order.
	Steps []ShardStep
	// Ownerless is the number of shards for which no node proved its ownership.
	Ownerless int
	// Copy is nil unless data remains to be copied.
	Copy *CopyProgress
	// Settled reports that no work remains.
	Settled bool
	// Busy lists the busy nodes that no handover can relieve, busiest first.
	Busy []BusyNode
}

// ShardStep is the current rebalancing step of a shard.
type ShardStep struct {
	Shard placement.ShardID
	Step  placement.StepKind
	Node  placement.NodeID
}

// progressOf summarizes the steps of a round. The slice is indexed by shard.
func progressOf(steps []placement.Step) RebalanceProgress {
	m := RebalanceProgress{Settled: true}
	for i, step := range steps {
		if step.Kind == placement.StepNone {
			continue
		}
		if step.Kind != placement.StepLost { // the rebalancer cannot repair a lost shard
			m.Settled = false
		}
		m.Steps = append(m.Steps, ShardStep{Shard: placement.ShardID(i), Step: step.Kind, Node: step.Node})
	}
	return m
}

const progressLogInterval = 10 * time.Second

// progressLogger logs a periodic summary during a rebalance and one line when it completes.
type progressLogger struct {
	log        *slog.Logger
	started    time.Time // zero when idle
	lastLogged time.Time
	seen       map[placement.ShardID]bool // shards that made a step
	lost       map[placement.ShardID]bool // shards whose quorum was lost as of the last round

	failing time.Time // when the failures began or were last logged as a warning; zero after a successful round
}

func newProgressLogger(log *slog.Logger) *progressLogger {
	return &progressLogger{log: log, seen: make(map[placement.ShardID]bool)}
}

// logLostShards logs each lost shard once.
func (l *progressLogger) logLostShards(steps []placement.Step) {
	lost := make(map[placement.ShardID]bool)
	for i, step := range steps {
		id := placement.ShardID(i)
		if step.Kind != placement.StepLost {
			continue
		}
		lost[id] = true
		if !l.lost[id] {
			l.log.Error("shard lost: a quorum of its replicas lost their data; see 'holdfast recover shards'", "shard", id)
		}
	}
	l.lost = lost
}

// logProgress logs a round's progress. It logs nothing if shards only wait briefly and none moves.
func (l *progressLogger) logProgress(m RebalanceProgress, now time.Time) {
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
		if len(l.seen) > 0 || l.lastLogged.After(l.started) {
			l.log.Info("rebalance complete", "moved", len(l.seen), "took", now.Sub(l.started).Round(time.Millisecond))
		}
		l.started, l.lastLogged = time.Time{}, time.Time{}
		clear(l.seen)
	case l.started.IsZero():
		l.started, l.lastLogged = now, now
	case now.Sub(l.lastLogged) >= progressLogInterval:
		l.lastLogged = now
		attrs := []any{"moved", moved, "left", left}
		if m.Copy != nil {
			attrs = append(attrs, "copied_bytes", m.Copy.CopiedBytes, "total_bytes", m.Copy.TotalBytes)
		}
		l.log.Info("rebalance in progress", attrs...)
	}
}

// logError logs the error of a round. Rounds fail briefly whenever a node restarts, so it logs at
// debug level, and warns only if the failures last for progressLogInterval.
func (l *progressLogger) logError(err error, now time.Time) {
	const text = "rebalance step failed"
	switch {
	case err == nil:
		l.failing = time.Time{}
	case l.failing.IsZero():
		l.failing = now
		l.log.Debug(text, "error", err)
	case now.Sub(l.failing) >= progressLogInterval:
		l.failing = now
		l.log.Warn(text, "error", err)
	default:
		l.log.Debug(text, "error", err)
	}
}
