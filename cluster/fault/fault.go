package fault

// Fault is an injected bug or adverse condition.
type Fault uint8

// Injected bugs.
const (
	// NoFence applies entries regardless of epoch and sequence number.
	NoFence Fault = iota
	// OwnBeforeOpen lets a new leader act as the shard's owner before its Open entry is applied.
	OwnBeforeOpen
	// LeaseFromResponse starts a lease when the response arrives, not when the request was sent.
	LeaseFromResponse
	// VoteAfterRestart lets a replica vote immediately after it starts.
	VoteAfterRestart
	// VoteEmpty lets a replica without a configuration vote.
	VoteEmpty
	// NoElectionTrigger leaves election timing to hashicorp/raft.
	NoElectionTrigger
	// IgnoreStall lets a node with a stalled disk keep sending heartbeats.
	IgnoreStall
	// LogBeforeState resets the log before a received snapshot is restored.
	LogBeforeState
	// AckBeforeSync acknowledges log entries before they are durable.
	AckBeforeSync
	// SnapshotNoSync records a snapshot without syncing the state.
	SnapshotNoSync
	// PromiseAll lets a node agree to bootstrap a cluster with every node that asks.
	PromiseAll
	// DeleteReplicaEarly deletes a replica's data while its group may still depend on it.
	DeleteReplicaEarly
	// AcceptStaleRound performs membership changes from earlier rebalancer rounds.
	AcceptStaleRound
	// IgnoreSequence applies entries of the current epoch regardless of sequence number.
	IgnoreSequence
	// IgnoreHistory follows a leader without comparing term histories.
	IgnoreHistory
	// CoverageFromTable lets an owner serve the objects that it has split off until its table has their shard.
	CoverageFromTable
)

// Adverse conditions that a correct node must tolerate.
const (
	// RejectProposals rejects occasional proposals within a term, as a failed leadership transfer
	// does.
	RejectProposals Fault = iota + 16
	// ShortLog truncates logs aggressively, so that a briefly absent replica needs a snapshot.
	ShortLog
)

// Injected bugs of backups.
const (
	// IgnoreBackupDamage does not notice that files of a backup are missing or damaged.
	IgnoreBackupDamage Fault = iota + 24
	// TrustBackupClock dates backups by the node's own clock, even if that is known to be wrong.
	TrustBackupClock
	// TrustEntryTime archives the time of a log entry, even if the leader's clock was wrong.
	TrustEntryTime
)
