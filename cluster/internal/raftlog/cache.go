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

// next returns the index that the next entry must have, or false if the log is empty.
func (s *logCache) next() (index uint64, fixed bool) { return s.last + 1, s.last > 0 }

func (s *logCache) stored(logs []*raft.Log) {
	if s.first == 0 {
		s.first = logs[0].Index
	}
	s.last = logs[len(logs)-1].Index
	s.tail.push(logs)
}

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

func (s *logCache) reset() { *s = logCache{truncations: s.truncations + 1} }

// entryCacheBytes limits an entryCache. Caching the newest entries lets replication avoid disk
// reads.
const entryCacheBytes = 256 << 10

// entryCache holds a run of consecutive log entries. It is not safe for concurrent use.
type entryCache struct {
	logs  []raft.Log // consecutive indexes, oldest first
	bytes int        // total size of their data
}

// push adds entries. If an index is not consecutive, the entries cached so far are discarded.
func (t *entryCache) push(logs []*raft.Log) {
	for _, l := range logs {
		if n := len(t.logs); n > 0 && t.logs[n-1].Index+1 != l.Index {
			t.clear()
		}
		t.logs = append(t.logs, *l)
		t.bytes += len(l.Data)
	}
	drop := 0
	for t.bytes > entryCacheBytes {
		t.bytes -= len(t.logs[drop].Data)
		t.logs[drop] = raft.Log{} // release the data
		drop++
	}
	t.logs = t.logs[drop:]
}

func (t *entryCache) get(index uint64) (raft.Log, bool) {
	if len(t.logs) == 0 || index < t.logs[0].Index || index > t.logs[len(t.logs)-1].Index {
		return raft.Log{}, false
	}
	return t.logs[index-t.logs[0].Index], true
}

// truncate removes an inclusive range of entries. If that would leave a gap in the cache, it also
// removes all later entries.
func (t *entryCache) truncate(first, last uint64) {
	if len(t.logs) == 0 {
		return
	}
	oldest, newest := t.logs[0].Index, t.logs[len(t.logs)-1].Index
	switch {
	case last < oldest || first > newest:
	case first > oldest: // remove a suffix
		for _, l := range t.logs[first-oldest:] {
			t.bytes -= len(l.Data)
		}
		clear(t.logs[first-oldest:])
		t.logs = t.logs[:first-oldest]
	case last < newest: // remove a prefix
		for i := range last + 1 - oldest {
			t.bytes -= len(t.logs[i].Data)
			t.logs[i] = raft.Log{}
		}
		t.logs = t.logs[last+1-oldest:]
	default:
		t.clear()
	}
}

func (t *entryCache) clear() { *t = entryCache{} }
