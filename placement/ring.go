package placement

import (
	"github.com/buraksezer/consistent"
	"github.com/cespare/xxhash/v2"
)

// Parameters of the consistent hash ring. They must be the same in all releases.
const (
	ringPoints = 20   // virtual nodes per member
	ringLoad   = 1.25 // maximum load relative to the average
)

// ringOwners returns, for each shard, the index of the member that the ring selects. members must
// be non-empty and unique. It must also be sorted, because the order decides hash collisions. The
// ring library panics if there are more members than shards.
//
// The library caps a member at ceil(1.25 × floor(shards/members)) shards. That is at least
// floor(shards/members) + 1, so all shards fit.
func ringOwners(shards int, members []Member) []int {
	points := make([]consistent.Member, len(members))
	for i, m := range members {
		points[i] = ringMember{name: string(m.ID) + ringNameSuffix, index: i}
	}
	ring := consistent.New(points, consistent.Config{
		Hasher:            ringHasher{},
		PartitionCount:    shards,
		ReplicationFactor: ringPoints,
		Load:              ringLoad,
	})
	owners := make([]int, shards)
	for shard := range owners {
		member, ok := ring.GetPartitionOwner(shard).(ringMember)
		if !ok {
			panic("placement: the ring returned an unknown member")
		}
		owners[shard] = member.index
	}
	return owners
}

// ringNameSuffix terminates member names, which contain no slash. The library names virtual nodes by appending
// a number. Without the suffix, number 10 of "node-1" and number 0 of "node-11" would both be "node-110".
const ringNameSuffix = "/"

type ringMember struct {
	name  string
	index int
}

func (m ringMember) String() string { return m.name }

type ringHasher struct{}

func (ringHasher) Sum64(key []byte) uint64 { return xxhash.Sum64(key) }
