package backup

import (
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/clock"
)

const (
	// BufferBytes is the memory in which a node holds log entries for continuous backup.
	BufferBytes = 64 << 20
	// chunkBytes is the size at which a chunk is complete.
	chunkBytes = 64 << 10
	// chunkSlack is extra capacity, so that a small entry does not reallocate a nearly complete chunk.
	chunkSlack = 8 << 10
)

// logBuffer holds the most recently applied entries of a node's replicas. Followers hold them too,
// so that a new owner can ship what its predecessor did not. At the limit it drops the oldest entries,
// first those of the shards that this node does not ship.
type logBuffer struct {
	limit int

	mu       sync.Mutex // guards the following fields
	tails    map[int]*logTail
	bytes    int // capacity of all chunks
	arrivals int // bytes added to pinned tails since append last asked for a shipment
}

// logTail is an unbroken sequence of one shard's entries.
type logTail struct {
	start  archive.Mark // the entry before the first chunk; zero until the replica applies an entry
	chunks []chunk
	pinned bool         // this node ships the shard
	origin archive.Mark // the parent's entry that created the shard, if this node has applied it
}

// chunk holds encoded entries. Its data is only appended to, so copies of a chunk stay valid.
type chunk struct {
	data []byte
	last archive.Mark
	at   int64 // archive.Entry.At of the last entry
}

func newLogBuffer(limit int) *logBuffer {
	return &logBuffer{limit: limit, tails: make(map[int]*logTail)}
}

func (t *logTail) last() archive.Mark {
	if len(t.chunks) == 0 {
		return t.start
	}
	return t.chunks[len(t.chunks)-1].last
}

func (b *logBuffer) tailLocked(shard int) *logTail {
	t := b.tails[shard]
	if t == nil {
		t = new(logTail)
		b.tails[shard] = t
	}
	return t
}

// entryTime returns archive.Entry.At for an entry that is applied now. An owner applies an entry before it
// acknowledges it, but a follower or a restarted node may do so much later.
func entryTime(appended time.Time, now clock.Reading) time.Time {
	switch {
	case appended.Sub(now.Latest) > archive.MaxSkew:
		return time.Time{} // unknown, so the entry is restored with the one before it
	case appended.After(now.Earliest):
		return appended.Add(-now.Latest.Sub(now.Earliest)) // it may be by the later clock, and the earlier may be right
	}
	return appended
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// append adds an entry; at is its entryTime. It reports whether so much has arrived that it should be
// shipped at once.
func (b *logBuffer) append(shard int, e group.AppliedEntry, at time.Time) (urgent bool) {
	mark := archive.Mark{Index: e.Index, Time: unixNano(e.Time)}
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.Child != 0 {
		child := b.tailLocked(int(e.Child))
		if child.origin = mark; child.last().Index < mark.Index {
			b.dropLocked(child, len(child.chunks))
			child.start = mark
		}
	}
	t := b.tailLocked(shard)
	if e.Previous == 0 || e.Previous != t.last().Index {
		b.dropLocked(t, len(t.chunks))
		t.start = mark
		return false
	}
	if len(t.chunks) == 0 {
		t.chunks = append(t.chunks, chunk{}) // stays small if the shard is idle
	} else if len(t.chunks[len(t.chunks)-1].data) >= chunkBytes {
		t.chunks = append(t.chunks, chunk{data: make([]byte, 0, chunkBytes+chunkSlack)})
		b.bytes += chunkBytes + chunkSlack
	}
	c := &t.chunks[len(t.chunks)-1]
	before := c.data
	c.last, c.at = mark, unixNano(at)
	c.data = archive.AppendEntry(c.data, mark, c.at, e.Batches)
	if b.bytes += cap(c.data) - cap(before); t.pinned {
		b.arrivals += len(c.data) - len(before)
	}
	for b.bytes > b.limit {
		b.dropLocked(b.victimLocked(), 1)
	}
	if urgent = b.arrivals > b.limit/8; urgent {
		b.arrivals = 0
	}
	return urgent
}

// victimLocked returns the tail whose first chunk is dropped next.
func (b *logBuffer) victimLocked() (victim *logTail) {
	for _, t := range b.tails {
		switch {
		case len(t.chunks) == 0:
		case victim == nil, victim.pinned && !t.pinned, victim.pinned == t.pinned && t.chunks[0].at < victim.chunks[0].at:
			victim = t
		}
	}
	return victim
}

// dropLocked removes the first n chunks of a tail.
func (b *logBuffer) dropLocked(t *logTail, n int) {
	for _, c := range t.chunks[:n] {
		t.start = c.last
		b.bytes -= cap(c.data)
	}
	t.chunks = slices.Delete(t.chunks, 0, n)
}

// reset forgets a shard's entries, because its state was replaced.
func (b *logBuffer) reset(shard int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.tailLocked(shard)
	b.dropLocked(t, len(t.chunks))
	t.start = archive.Mark{}
}

func (b *logBuffer) pin(shard int, pinned bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tailLocked(shard).pinned = pinned
}

// release drops the chunks that end at or before an index.
func (b *logBuffer) release(shard int, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, n := b.tailLocked(shard), 0
	for n < len(t.chunks) && t.chunks[n].last.Index <= index {
		n++
	}
	b.dropLocked(t, n)
}

func (b *logBuffer) size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bytes
}

// tail returns a copy of a shard's tail.
func (b *logBuffer) tail(shard int) logTail {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := *b.tailLocked(shard)
	t.chunks = slices.Clone(t.chunks)
	return t
}

// after returns the entries that follow mark. It returns false if the tail has lost some of them, or if
// mark belongs to another history.
func (t logTail) after(mark archive.Mark) ([]chunk, bool) {
	if mark == t.start {
		return t.chunks, true
	}
	i := slices.IndexFunc(t.chunks, func(c chunk) bool { return c.last.Index >= mark.Index })
	if i < 0 {
		return nil, false
	}
	for e, err := range archive.Entries(t.chunks[i].data) {
		switch {
		case err != nil || e.Mark != mark:
		case len(e.Rest) == 0:
			return t.chunks[i+1:], true
		default:
			return append([]chunk{{data: e.Rest, last: t.chunks[i].last, at: t.chunks[i].at}}, t.chunks[i+1:]...), true
		}
	}
	return nil, false
}
