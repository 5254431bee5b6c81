package raftlog

import "github.com/hashicorp/raft"

// entryCacheBytes limits an entryCache. Caching the newest entries lets replication avoid disk
// reads.
const entryCacheBytes = 256 << 10

// entryCache holds a run of consecutive log entries. It is not safe for concurrent use.
type entryCache struct {
	logs  []raft.Log // consecutive indexes, oldest first
	bytes int        // total size of their data
}

// push adds entries. An entry that does not follow the newest starts a new run.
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

// get returns the entry at index, if it is in the run.
func (t *entryCache) get(index uint64) (raft.Log, bool) {
	if len(t.logs) == 0 || index < t.logs[0].Index || index > t.logs[len(t.logs)-1].Index {
		return raft.Log{}, false
	}
	return t.logs[index-t.logs[0].Index], true
}

// truncate removes the entries from first to last, and any later ones that would follow a gap.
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
