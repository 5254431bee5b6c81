package group

// Limits on the trailing log, which is kept after a snapshot so that a slightly lagging follower
// does not need the whole snapshot.
const (
	trailingBytes = 8 << 20
	// minTrailing exceeds the number of entries that a leader can append without a quorum
	// (maxInflight plus a few of Raft's own). A deposed leader's log therefore never extends past a
	// snapshot that replaces it.
	minTrailing = 64
	// maxTrailing applies to shards with small entries.
	maxTrailing = snapshotEntries
)

// trailingLogs returns how many entries to keep, given the number and size of recent entries.
func trailingLogs(followers bool, entries, logBytes int64) uint64 {
	if !followers {
		return 0
	}
	if entries <= 0 || logBytes <= 0 {
		return maxTrailing
	}
	return uint64(min(max(entries*trailingBytes/logBytes, minTrailing), maxTrailing))
}

func (c *logCompactor) setTrailingLogs(entries, logBytes int64) error {
	n := trailingLogs(c.members.current().Followers, entries, logBytes)
	if c.short {
		n = min(n, minTrailing)
	}
	return c.raft.SetTrailingLogs(n)
}
