package placement

import (
	"errors"
	"math/bits"
)

// MaxDepth is the depth of every shard in a cluster with MaxShards.
const MaxDepth = 10

// Coverage is the set of objects that a shard holds between two of its splits: those whose hash
// agrees with Shard in the lowest Depth bits. Two coverages are either disjoint or nested.
type Coverage struct {
	Shard ShardID
	Depth int
}

// ErrCoverage means that a replica would get objects that belong to another shard.
var ErrCoverage = errors.New("the objects belong to another shard")

// CoverageOf returns the coverage of a shard among the given number of shards. For a shard that does
// not exist yet, it returns the coverage with which that shard will start.
func CoverageOf(shard ShardID, shards int) Coverage {
	c := Coverage{Shard: shard, Depth: bits.Len32(uint32(shard))}
	for int(c.Child()) < shards {
		c.Depth++
	}
	return c
}

// Valid reports whether some cluster has a shard with this coverage.
func (c Coverage) Valid() bool { return c.Depth >= bits.Len32(uint32(c.Shard)) && c.Depth <= MaxDepth }

// Has reports whether c includes an object.
func (c Coverage) Has(id [32]byte) bool { return lowBits(id, c.Depth) == c.Shard }

// Overlaps reports whether c and other have objects in common.
func (c Coverage) Overlaps(other Coverage) bool {
	return (c.Shard^other.Shard)&(1<<min(c.Depth, other.Depth)-1) == 0
}

// Child returns the shard that the next split creates.
func (c Coverage) Child() ShardID { return c.Shard | 1<<c.Depth }

// Split returns the two halves of c.
func (c Coverage) Split() (parent, child Coverage) {
	return Coverage{c.Shard, c.Depth + 1}, Coverage{c.Child(), c.Depth + 1}
}

// Shards returns the smallest number of shards with which a cluster has this coverage.
func (c Coverage) Shards() int { return int(c.Shard|1<<c.Depth/2) + 1 }
