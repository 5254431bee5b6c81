package group

// Limits on the trailing log, which is kept after a snapshot so that a slightly lagging follower
// does not need the whole snapshot.
const (
	trailBytes = 8 << 20
	// minTrailing exceeds the number of entries that a leader can append without a quorum
	// (maxInflight plus a few of Raft's own). A deposed leader's log therefore never extends past a
	// snapshot that replaces it.
	minTrail = 64
	// maxTrailing applies to shards with small entries.
	maxTrail = snapshotEntries
)

// trailingLogs returns how many entries to keep, given the number and size of recent entries.
func trail(followers bool, entries, logBytes int64) uint64 {
	if !followers {
		return 0
	}
	if entries <= 0 || logBytes <= 0 {
		return maxTrail
	}
	return uint64(min(max(entries*trailBytes/logBytes, minTrail), maxTrail))
}

func (c *checkpoints) leaveTrail(entries, logBytes int64) error {
	n := trail(c.members.now().Followers, entries, logBytes)
	if c.short {
		n = min(n, minTrail)
	}
	return c.raft.LeaveTrail(n)
}
