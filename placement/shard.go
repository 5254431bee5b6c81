package placement

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// Limits and default of a cluster's shard count.
const (
	MinShards     = 1
	MaxShards     = 1024
	DefaultShards = 32
)

// Shards per expected node. Four keep the owners balanced. More make log entries smaller, which costs
// CPU time on every write.
const (
	shardsPerNode    = 4
	minDerivedShards = 16
)

// ShardsFor returns the default shard count of a cluster that is formed by the given number of
// nodes. A node that starts alone gives no indication of the eventual size, and gets DefaultShards.
func ShardsFor(nodes int) int {
	if nodes <= 1 {
		return DefaultShards
	}
	shards := minDerivedShards
	for shards < MaxShards && shards/shardsPerNode < nodes {
		shards *= 2
	}
	return shards
}

// TooFewShards reports whether a cluster should double its shards, because some of its nodes are
// bound to own at least 50% more than others.
func TooFewShards(shards, nodes int) bool { return shards < MaxShards && nodes > 1 && shards < 3*nodes }

// ShardID identifies a partition of the object ID space, counting from 0. Each shard has one Raft
// group.
type ShardID uint32

// ShardOf returns an object's shard among the given number of shards, by linear hashing (Litwin, 1980)
// of the first 8 bytes of its ID, big endian. If the number is a power of two, the result is that hash
// modulo shards. The rule is part of the disk format.
//
// Each further shard takes half of the objects of one other shard, its [Parent].
func ShardOf(id [32]byte, shards int) ShardID {
	shard := lowBits(id, bits.Len(uint(shards-1)))
	if int(shard) >= shards {
		return Parent(shard)
	}
	return shard
}

func lowBits(id [32]byte, n int) ShardID {
	return ShardID(binary.BigEndian.Uint64(id[:8]) & (1<<n - 1))
}

// Parent returns the shard whose split creates child, which must not be 0.
func Parent(child ShardID) ShardID { return child &^ (1 << (bits.Len32(uint32(child)) - 1)) }

// Doubled returns the smallest power of two above shards.
func Doubled(shards int) int { return 1 << bits.Len(uint(shards)) }

// ValidateShards returns an error unless a cluster can be created with, or grow to, that many shards.
// While it grows, it passes through all numbers in between.
func ValidateShards(shards int) error {
	if shards < MinShards || shards > MaxShards || bits.OnesCount(uint(shards)) != 1 {
		return fmt.Errorf("placement: number of shards %d: want a power of two from %d to %d", shards, MinShards, MaxShards)
	}
	return nil
}
