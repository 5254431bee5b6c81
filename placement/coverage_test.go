package placement

import (
	"encoding/binary"
	"testing"
)

func idWithHash(hash uint64) (id [32]byte) {
	binary.BigEndian.PutUint64(id[:], hash)
	return id
}

// At every shard count, ShardOf names the one shard that covers an object, and the next shard takes
// objects from its parent alone.
func TestCoveragesPartitionObjects(t *testing.T) {
	for shards := 1; shards <= MaxShards; shards++ {
		for hash := range uint64(MaxShards) {
			id := idWithHash(hash | 0xabc<<MaxDepth)
			shard := ShardOf(id, shards)
			c := CoverageOf(shard, shards)
			if int(shard) >= shards || !c.Has(id) || !c.Valid() {
				t.Fatalf("%d shards: hash %d is in %+v", shards, hash, c)
			}
			if c.Shards() > shards || CoverageOf(shard, c.Shards()) != c {
				t.Fatalf("%d shards: %+v.Shards() = %d", shards, c, c.Shards())
			}
			if next := ShardOf(id, shards+1); next != shard && (int(next) != shards || Parent(next) != shard || c.Child() != next) {
				t.Fatalf("shard %d takes hash %d from %+v to shard %d", shards, hash, c, next)
			}
		}
	}
}

func TestCoverageOverlaps(t *testing.T) {
	const shards = 13
	for a := range ShardID(shards) {
		whole := CoverageOf(a, shards)
		for b := range ShardID(shards) {
			if got := whole.Overlaps(CoverageOf(b, shards)); got != (a == b) {
				t.Errorf("shard %d overlaps shard %d: %t", a, b, got)
			}
		}
		parent, child := whole.Split()
		if parent.Overlaps(child) || !whole.Overlaps(child) || !child.Overlaps(whole) || child != CoverageOf(child.Shard, shards) {
			t.Errorf("%+v splits into %+v and %+v", whole, parent, child)
		}
		if want := int(child.Shard) + 1; parent.Shards() != want || child.Shards() != want {
			t.Errorf("the halves of %+v imply %d and %d shards, want %d", whole, parent.Shards(), child.Shards(), want)
		}
	}
}

func TestDoubled(t *testing.T) {
	for shards, want := range map[int]int{1: 2, 16: 32, 17: 32, 31: 32, 512: MaxShards} {
		if got := Doubled(shards); got != want {
			t.Errorf("Doubled(%d) = %d, want %d", shards, got, want)
		}
	}
}
