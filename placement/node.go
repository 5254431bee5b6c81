package placement

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// NodeID is a node's name. It is tied to the data directory, not to an address.
type NodeID string

// Member is a node that is eligible to hold shards.
type Member struct {
	ID NodeID
	// Zone is a failure domain, such as a rack or data center. The empty string counts as one zone.
	Zone string
}

// Gateways returns the members that hold no replica in the wanted placement and only forward
// requests. A cluster has such members if it has more nodes than shards.
func Gateways(members []Member, wanted [][]NodeID) []NodeID {
	holds := holding(wanted)
	var gateways []NodeID
	for _, m := range sorted(members) {
		if !holds[m.ID] {
			gateways = append(gateways, m.ID)
		}
	}
	return gateways
}

// holders selects the members that get replicas, at most max(shards, ReplicationFactor). A joining
// node never displaces a member that already holds replicas. The result is in hash order.
func holders(shards int, members []Member, current [][]NodeID) []Member {
	holds := holding(current)
	ranked := sorted(members)
	slices.SortStableFunc(ranked, func(a, b Member) int {
		return cmp.Or(btoi(holds[b.ID])-btoi(holds[a.ID]), byHash(a, b))
	})
	ranked = ranked[:min(len(ranked), max(shards, ReplicationFactor))]
	slices.SortStableFunc(ranked, byHash)
	return ranked
}

func byHash(a, b Member) int { return cmp.Compare(hash(0, a.ID), hash(0, b.ID)) }

func holding(sets [][]NodeID) map[NodeID]bool {
	holds := make(map[NodeID]bool)
	for _, set := range sets {
		for _, id := range set {
			holds[id] = true
		}
	}
	return holds
}

func sorted(members []Member) []Member {
	s := slices.Clone(members)
	slices.SortFunc(s, func(a, b Member) int {
		return cmp.Or(strings.Compare(string(a.ID), string(b.ID)), strings.Compare(a.Zone, b.Zone))
	})
	return slices.CompactFunc(s, func(a, b Member) bool { return a.ID == b.ID })
}

// hash is the rendezvous hash of a number and a node. It must remain XXH64, or different releases
// would compute different placements.
func hash(number int, id NodeID) uint64 {
	key := binary.BigEndian.AppendUint64(make([]byte, 0, 64), uint64(number))
	return xxhash.Sum64(append(key, id...))
}
