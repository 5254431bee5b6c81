package raftlog

import "github.com/hashicorp/raft"

// logCache holds a log's index range and its cached entries. It is guarded by Log.mu.
type span struct {
	first uint64 // 0: the log is empty
	last  uint64
	tail  logTail // the newest entries
	ahead logTail // read-ahead for a sequential reader
	cuts  uint64  // incremented by every deletion
}

// next returns the index that the next entry must have. fixed is false for an empty log.
func (s *span) next() (index uint64, fixed bool) { return s.last + 1, s.last > 0 }

// stored records newly appended entries.
func (s *span) stored(logs []*raft.Log) {
	if s.first == 0 {
		s.first = logs[0].Index
	}
	s.last = logs[len(logs)-1].Index
	s.tail.push(logs)
}

// find looks for an entry in memory.
func (s *span) find(index uint64) (l raft.Log, found bool) {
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
func (s *span) read(logs []*raft.Log, cuts uint64) {
	if s.cuts == cuts {
		s.ahead.clear()
		s.ahead.push(logs)
	}
}

// truncate records the deletion of a prefix or suffix.
func (s *span) cut(first, last uint64) {
	s.tail.cut(first, last)
	s.ahead.cut(first, last)
	s.cuts++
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
func (s *span) empty() { *s = span{cuts: s.cuts + 1} }
