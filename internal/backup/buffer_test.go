package backup

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

func markOf(index uint64) archive.Mark { return archive.Mark{Index: index, Time: int64(index)} }

func appendTo(b *logBuffer, shard int, previous, index uint64, size int) {
	batches := [][]byte{make([]byte, size)}
	at := time.Unix(0, int64(index))
	b.append(shard, group.AppliedEntry{Index: index, Previous: previous, Time: at, Batches: batches}, at)
}

// Whatever the buffer has dropped, it returns either all entries after a mark or none.
func TestBufferReturnsUnbrokenSequences(t *testing.T) {
	const limit = 1 << 20
	b, random := newLogBuffer(limit), rand.New(rand.NewPCG(1, 2))
	var last [3]uint64
	found := 0
	for range 3000 {
		shard := random.IntN(len(last))
		appendTo(b, shard, last[shard], last[shard]+1, 64+random.IntN(20<<10))
		last[shard]++
		from := last[shard] - min(last[shard], random.Uint64N(60))
		if random.IntN(50) == 0 {
			b.release(shard, from)
		}
		chunks, ok := b.tail(shard).after(markOf(from))
		for _, c := range chunks {
			for e, err := range archive.Entries(c.data) {
				if from++; err != nil || e.Mark != markOf(from) {
					t.Fatalf("got entry %v, %v, want %d", e.Mark, err, from)
				}
			}
		}
		if ok {
			found++
		}
		if ok && from != last[shard] || b.size() > limit {
			t.Fatalf("the entries end at %d of %d, and the buffer has %d bytes", from, last[shard], b.size())
		}
	}
	if found < 500 || found > 2500 {
		t.Errorf("%d of 3000 marks were found, want both outcomes to be common", found)
	}
}

func TestBufferRejectsBrokenSequences(t *testing.T) {
	b := newLogBuffer(1 << 20)
	for index := range uint64(3) {
		appendTo(b, 0, index, index+1, 1)
	}
	if _, ok := b.tail(0).after(archive.Mark{Index: 2, Time: 99}); ok {
		t.Error("the buffer continues an entry of another history")
	}
	appendTo(b, 0, 8, 9, 1)
	if _, ok := b.tail(0).after(markOf(3)); ok {
		t.Error("the buffer continues across entries that a snapshot replaced")
	}
}

func TestBufferPrefersShardsThatItShips(t *testing.T) {
	b := newLogBuffer(1 << 20)
	b.pin(0, true)
	appendTo(b, 0, 0, 1, 1)
	appendTo(b, 0, 1, 2, 1)
	for index := range uint64(100) {
		appendTo(b, 1, index+10, index+11, 100<<10)
	}
	if _, ok := b.tail(0).after(markOf(1)); !ok {
		t.Error("a follower's entries displaced the owner's")
	}
}
