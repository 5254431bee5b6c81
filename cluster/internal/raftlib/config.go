package raftlib

import (
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// DefaultHeartbeatTimeout is how long followers wait for a leader, and a leader for a quorum. It is
// recorded when the cluster is created and has no flag, because leases require the same value on
// all nodes.
const DefaultHeartbeatTimeout = 500 * time.Millisecond

const (
	// commitTimeout only affects how soon an idle follower learns the commit index. Raft's default
	// doubles the CPU usage of idle groups.
	commitTimeout = time.Second
	// maxAppendEntries limits both the entries per append and Raft's proposal queue.
	maxAppendEntries = 256
)

// Keys under which Raft stores a vote.
const (
	VoteTerm      = "LastVoteTerm"
	VoteCandidate = "LastVoteCand"
)

// Config returns the Raft configuration for a replica. Raft's snapshot timer is disabled, because
// shards take snapshots by log size.
func Config(id raft.ServerID, timeout time.Duration, trailing uint64, log *slog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = id
	conf.HeartbeatTimeout = timeout
	conf.ElectionTimeout = timeout
	conf.LeaderLeaseTimeout = timeout
	conf.CommitTimeout = max(commitTimeout, timeout/4) // tests that simulate days use very long timeouts
	conf.MaxAppendEntries = maxAppendEntries
	conf.BatchApplyCh = true
	conf.TrailingLogs = trailing
	conf.SnapshotInterval = math.MaxInt64 / 4 // Raft waits up to twice that
	conf.SnapshotThreshold = math.MaxUint64
	conf.NoLegacyTelemetry = true
	conf.NoSnapshotRestoreOnStart = true
	conf.ShutdownOnRemove = false // a replica is stopped before its data is removed
	conf.Logger = NewLogger(log)
	return conf
}
