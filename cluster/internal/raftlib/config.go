package raftlib

import (
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// DefaultHeartbeatTimeout is how long a group's followers wait for its leader;
// an election takes about as long, and so does a leader that hears of no quorum.
// It is recorded when the cluster is created, and there is no flag for it: leases
// rest on all nodes having the same.
const DefaultHeartbeatTimeout = 500 * time.Millisecond

const (
	// commitTimeout delays only how soon an idle follower learns the last commit
	// index; the library's default costs half of the CPU of idle groups.
	commitTimeout = time.Second
	// maxAppendEntries bounds an append and the library's queue of proposals.
	maxAppendEntries = 256
)

// Names by which the library knows a vote.
const (
	VoteTerm      = "LastVoteTerm"
	VoteCandidate = "LastVoteCand"
)

// Config is the library's configuration for one replica. The library's own
// snapshot timer is off: snapshots are taken by bytes (snapshotter).
func Config(id raft.ServerID, timeout time.Duration, trailing uint64, log *slog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = id
	conf.HeartbeatTimeout = timeout
	conf.ElectionTimeout = timeout
	conf.LeaderLeaseTimeout = timeout
	conf.CommitTimeout = max(commitTimeout, timeout/4) // a quarter only in virtual time, where days pass
	conf.MaxAppendEntries = maxAppendEntries
	conf.BatchApplyCh = true
	conf.TrailingLogs = trailing
	conf.SnapshotInterval = math.MaxInt64 / 4 // the library waits up to twice that
	conf.SnapshotThreshold = math.MaxUint64
	conf.NoLegacyTelemetry = true
	conf.NoSnapshotRestoreOnStart = true
	conf.ShutdownOnRemove = false // a replica is stopped before its data is removed
	conf.Logger = NewLogger(log)
	return conf
}
