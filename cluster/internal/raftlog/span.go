package raftlog

import "github.com/hashicorp/raft"

// logCache holds a log's index range and its cached entries. It is guarded by Log.mu.
type logCache struct {
	first       uint64 // 0: the log is empty
	last        uint64
	tail        entryCache // the newest entries
	ahead       entryCache // read-ahead for a sequential reader
	truncations uint64     // incremented by every deletion
}

// next returns the index that the next entry must have. fixed is false for an empty log.
func (s *logCache) next() (index uint64, fixed bool) { return s.last + 1, s.last > 0 }

// stored records newly appended entries.
func (s *logCache) stored(logs []*raft.Log) {
	if s.first == 0 {
		s.first = logs[0].Index
	}
	s.last = logs[len(logs)-1].Index
	s.tail.push(logs)
}

// find looks for an entry in memory.
func (s *logCache) find(index uint64) (l raft.Log, found bool) {
	l, found = s.tail.get(index)
	if !found {
		l, found = s.ahead.get(index)
	}
	if index == s.last {
		s.ahead.clear() // a sequential reader has reached the end
	}
	return l, found
}

// read caches entries read from disk, unless the log has been truncated since the read began.
func (s *logCache) read(logs []*raft.Log, truncations uint64) {
	if s.truncations == truncations {
		s.ahead.clear()
		s.ahead.push(logs)
	}
}

// truncate records the deletion of a prefix or suffix.
func (s *logCache) truncate(first, last uint64) {
	s.tail.truncate(first, last)
	s.ahead.truncate(first, last)
	s.truncations++
	switch {
	case first <= s.first && last >= s.last:
		s.first, s.last = 0, 0
	case first <= s.first:
		s.first = max(s.first, last+1)
	default:
		s.last = min(s.last, first-1)
	}
}

// reset records the deletion of all entries.
func (s *logCache) reset() { *s = logCache{truncations: s.truncations + 1} }
