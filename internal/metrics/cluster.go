package metrics

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// ClusterEvents returns hooks that record replication metrics.
func (m *Registry) ClusterEvents() cluster.Events {
	e := cluster.Events{}
	m.addOwnership(&e)
	m.addLog(&e)
	m.addSnapshots(&e)
	verified := m.counters("shard_verifications_total", "Comparisons of a shard's replicas that this node ran, by outcome.", "outcome",
		labelValues(cluster.VerifyOutcomes()))
	e.ShardVerified = func(v cluster.Verification) { verified.of(v.Outcome.String()).Inc() }
	return e
}

func (m *Registry) addOwnership(e *cluster.Events) {
	won := m.counter("elections_won_total", "Shards that this node took over by winning an election. Planned handovers do not count.")
	lost := m.counter("leaderships_lost_total", "Shard leaderships that this node lost or transferred.")
	acquired := m.counter("ownerships_acquired_total", "Shard ownerships acquired by this node.")
	ended := m.counters("ownerships_ended_total", "Shard ownerships that ended on this node, by cause.", "cause",
		labelValues(group.EndCauses()))
	steps := m.counters2("rebalance_steps_total",
		"Rebalance steps that this node issued as control leader.", "step",
		stepNames(), "outcome", outcomes())

	e.LeadershipChanged = func(_ placement.ShardID, leader bool) {
		if !leader {
			lost.Inc()
		}
	}
	e.OwnershipBegan = func(_ placement.ShardID, cause group.OwnershipStartCause) {
		acquired.Inc()
		if cause == group.StartElected {
			won.Inc()
		}
	}
	e.OwnershipEnded = func(_ placement.ShardID, cause group.OwnershipEndCause) { ended.of(cause.String()).Inc() }
	e.ShardStepped = func(_ placement.ShardID, step placement.StepKind, err error) {
		steps.of(step.String()).of(okOrError(err)).Inc()
	}
}

func (m *Registry) addLog(e *cluster.Events) {
	entryBytes := m.histogram("log_entry_bytes", "Bytes of write batches per Raft log entry.", sizeBuckets())
	entryBatches := m.histogram("log_entry_batches", "Write batches per Raft log entry.", batchBuckets())
	resolved := m.histograms("proposal_duration_seconds", "Time from proposing a Raft log entry to learning its outcome.", latencyBuckets(),
		"outcome", commitOutcomes())
	stored := m.histogram("log_sync_duration_seconds", "Duration of Raft log writes, including queueing and fsync.", latencyBuckets())
	storedBytes := m.counter("log_written_bytes_total", "Bytes of entries written to the Raft log.")

	e.EntryResolved = func(_ placement.ShardID, batches, bytes int, latency time.Duration, err error) {
		entryBatches.Observe(float64(batches))
		entryBytes.Observe(float64(bytes))
		resolved.of(proposalOutcome(err)).Observe(latency.Seconds())
	}
	e.LogStored = func(_, bytes int, latency time.Duration) {
		stored.Observe(latency.Seconds())
		storedBytes.Add(float64(bytes))
	}
}

func (m *Registry) addSnapshots(e *cluster.Events) {
	taken := m.counters("snapshots_taken_total", "Shard snapshots taken. A snapshot makes the state durable and truncates the log.",
		"outcome", outcomes())
	took := m.histogram("snapshot_duration_seconds", "Time to take a shard snapshot and truncate the log.", latencyBuckets())
	sent := m.counters("snapshots_sent_total", "Shard snapshots sent to lagging followers.", "outcome", outcomes())
	sentBytes := m.counter("snapshot_sent_bytes_total", "Bytes of snapshots that followers installed.")
	installed := m.counters("snapshots_installed_total", "Shard snapshots received and installed by this node.", "outcome", outcomes())
	installedBytes := m.counter("snapshot_installed_bytes_total", "Bytes of snapshots installed by this node.")

	e.SnapshotTaken = func(_ placement.ShardID, _ uint64, latency time.Duration, err error) {
		taken.of(okOrError(err)).Inc()
		took.Observe(latency.Seconds())
	}
	e.SnapshotSent = func(_ placement.ShardID, bytes int64, _ time.Duration, err error) {
		sent.of(okOrError(err)).Inc()
		if err == nil {
			sentBytes.Add(float64(bytes))
		}
	}
	e.SnapshotInstalled = func(_ placement.ShardID, bytes int64, _ time.Duration, err error) {
		installed.of(okOrError(err)).Inc()
		if err == nil {
			installedBytes.Add(float64(bytes))
		}
	}
}

// stepNames lists the kinds of rebalance step that change a Raft group.
func stepNames() []string {
	return labelValues([]placement.StepKind{
		placement.StepAddNonvoter, placement.StepPromote, placement.StepTransfer, placement.StepDemote, placement.StepRemove, placement.StepSplit,
	})
}

// batchBuckets range from 1 to 512 batches per entry.
func batchBuckets() []float64 {
	const count = 10
	return prometheus.ExponentialBuckets(1, 2, count)
}

func proposalOutcome(err error) string {
	switch {
	case err == nil:
		return "committed"
	case errors.Is(err, group.ErrRejected):
		return "rejected"
	default:
		return "unknown"
	}
}
