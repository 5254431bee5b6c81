package placement

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// Limits and default of a cluster's shard count. The count is a power of two, so that a later
// release can split each shard by using one more bit of the object ID.
const (
	MinShards     = 1
	MaxShards     = 256
	DefaultShards = 32
)

// Shards per expected node. Four keep the owners balanced and leave room for fourfold growth. More
// make log entries smaller, which costs CPU time on every write.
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

// ShardID identifies a fixed partition of the object ID space, counting from 0. Each shard has one
// Raft group.
type ShardID uint32

// ShardOf returns an object's shard: the first 8 bytes of its ID, big endian, modulo shards. The
// rule is part of the disk format. Data is keyed by shard, so changing the rule would make existing
// objects unreachable.
func ShardOf(id [32]byte, shards int) ShardID {
	return ShardID(binary.BigEndian.Uint64(id[:8]) % uint64(shards))
}

// ValidateShards returns an error unless shards is a valid shard count.
func ValidateShards(shards int) error {
	if shards < MinShards || shards > MaxShards || bits.OnesCount(uint(shards)) != 1 {
		return fmt.Errorf("placement: number of shards %d: want a power of two from %d to %d", shards, MinShards, MaxShards)
	}
	return nil
}
