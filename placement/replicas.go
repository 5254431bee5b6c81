package placement

import (
	"cmp"
	"slices"
)

// ReplicationFactor is the number of replicas of a shard, given enough nodes.
const ReplicationFactor = 3

// Wanted returns the nodes that should hold each shard. The preferred owner comes first, and the
// others are sorted by name. current is the previous result; it may name former members and is
// empty for a new cluster. shards is from 1 to MaxShards.
//
// The result does not depend on the order of members, or on the order of the non-owners in current.
// If no replica set has to change, the preferred owners of current stay, because [Relieve] may have
// chosen them. So if current is the result for the same members, Wanted returns it unchanged.
//
// The following holds for n = min(len(members), max(shards, [ReplicationFactor])):
//
//   - A replica set has min(3, n) nodes. A node is removed from a set only because it has left the
//     cluster, or to balance load.
//   - If a replica set changes, a node is the preferred owner of between floor(0.75 × shards/n) - 1
//     and ceil(1.25 × shards/n) + 1 shards.
//   - A node has floor(0.75 × 3·shards/n) - 1 to ceil(1.25 × 3·shards/n) + 1 replicas.
//   - A node added to a set comes from a zone that the set lacks, if these bounds permit.
//   - A join moves at most 1.5 × 3·shards/n + 3 replicas, if current came from Wanted.
//
// With two nodes, the preferred owner is the only voter.
func Wanted(shards int, members []Member, current [][]NodeID) [][]NodeID {
	if len(members) == 0 {
		return make([][]NodeID, shards)
	}
	l := newAssignmentBuilder(shards, members, current)
	l.fill()
	l.balance()
	if wanted := l.result(); sameReplicas(wanted, current) {
		return wanted
	}
	l.chooseOwners()
	return l.result()
}

func sameReplicas(a, b [][]NodeID) bool {
	return slices.EqualFunc(a, b, func(x, y []NodeID) bool {
		return slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y)))
	})
}

// result returns the placement in the format of Wanted.
func (l *assignmentBuilder) result() [][]NodeID {
	wanted := make([][]NodeID, len(l.sets))
	for shard, owner := range l.owner {
		set := slices.Clone(l.sets[shard])
		slices.SortFunc(set, func(a, b int) int {
			return cmp.Or(btoi(b == owner)-btoi(a == owner), cmp.Compare(a, b))
		})
		for _, node := range set {
			wanted[shard] = append(wanted[shard], l.nodes[node].ID)
		}
	}
	return wanted
}

// assignmentBuilder is the working state of Wanted. Nodes are represented as indexes into nodes, which is
// sorted by name so that ties break deterministically.
type assignmentBuilder struct {
	// Immutable after newAssignmentBuilder.
	nodes    []Member
	ring     []int      // by shard: the ring's choice of owner
	affinity [][]uint64 // by shard and node: rendezvous score, higher is better
	size     int        // replicas per shard

	minOwned, maxOwned int // bounds on shards owned per node

	low   int    // minimum replicas per node
	fair  int    // average replicas per node, rounded up
	full  int    // load at which a node stops taking replicas for zone diversity
	high  int    // maximum replicas per node
	fresh []bool // nodes that held no replica before

	sets  [][]int
	owner []int // by shard; none until chosen
	load  []int // replicas per node
}

const none = -1

// newAssignmentBuilder starts from the current placement, without former members.
func newAssignmentBuilder(shards int, members []Member, current [][]NodeID) *assignmentBuilder {
	ranked := holders(shards, members, current)
	nodes := sorted(ranked)
	n, size := len(nodes), min(ReplicationFactor, len(nodes))
	l := &assignmentBuilder{
		nodes:    nodes,
		size:     size,
		minOwned: 3*shards/(4*min(n, shards)) - 1,
		maxOwned: ceilDiv(5*shards, 4*min(n, shards)) + 1,
		low:      3*size*shards/(4*n) - 1,
		fair:     ceilDiv(size*shards, n),
		full:     ceilDiv(5*size*shards, 4*n),
		high:     ceilDiv(5*size*shards, 4*n) + 1,
		sets:     make([][]int, shards),
		owner:    make([]int, shards),
		load:     make([]int, n),
	}
	index := make(map[NodeID]int, n)
	for i, m := range nodes {
		index[m.ID] = i
	}
	// The ring cannot have more nodes than shards. This excludes nodes only if there are one or two shards.
	onRing := sorted(ranked[:min(n, shards)])
	l.ring = ringOwners(shards, onRing)
	for shard := range shards {
		l.ring[shard] = index[onRing[l.ring[shard]].ID]
		scores := make([]uint64, n)
		for i, m := range nodes {
			scores[i] = hash(shard, m.ID)
		}
		l.affinity = append(l.affinity, scores)
		l.owner[shard] = none
		if shard < len(current) {
			l.keep(shard, current[shard], index)
		}
	}
	for _, load := range l.load {
		l.fresh = append(l.fresh, load == 0)
	}
	return l
}

// keep copies a current replica set into the builder, sorted and without former members.
func (l *assignmentBuilder) keep(shard int, set []NodeID, index map[NodeID]int) {
	for i, id := range set {
		node, member := index[id]
		if !member || l.has(shard, node) || len(l.sets[shard]) == l.size {
			continue
		}
		l.sets[shard] = append(l.sets[shard], node)
		l.load[node]++
		if i == 0 {
			l.owner[shard] = node
		}
	}
	slices.Sort(l.sets[shard])
}

// fill completes all replica sets, smallest first, so that every shard has one replica before any
// has two.
func (l *assignmentBuilder) fill() {
	for size := range l.size {
		for shard, set := range l.sets {
			if len(set) > size {
				continue
			}
			node := l.best(shard)
			l.sets[shard] = append(set, node)
			l.load[node]++
		}
	}
}

// best returns the next node for a replica set, among the nodes with room. It prefers, in order: a
// zone that the set lacks, the node that the hash ring suggests, a below-average load, and a high
// rendezvous score.
func (l *assignmentBuilder) best(shard int) int {
	best, bestRank := none, candidateRank{}
	for node := range l.nodes {
		if l.has(shard, node) {
			continue
		}
		r := candidateRank{
			btoi(l.load[node] < l.full),
			l.zoneGain(shard, none, node),
			btoi(node == l.ring[shard]),
			btoi(l.load[node] < l.fair),
		}
		if best == none || r.above(bestRank, l.affinity[shard][node], l.affinity[shard][best]) {
			best, bestRank = node, r
		}
	}
	return best
}

// zoneGain returns how many zones a replica set gains when one node replaces another. If from is
// none, the new node is simply added.
func (l *assignmentBuilder) zoneGain(shard, from, to int) int {
	lost, won := from != none, true
	for _, node := range l.sets[shard] {
		if node != from {
			lost = lost && l.nodes[node].Zone != l.nodes[from].Zone
			won = won && l.nodes[node].Zone != l.nodes[to].Zone
		}
	}
	return btoi(won) - btoi(lost)
}

func (l *assignmentBuilder) has(shard, node int) bool { return slices.Contains(l.sets[shard], node) }

// candidateRank orders candidates lexicographically; higher is better.
type candidateRank [5]int

// above reports whether r beats other. Affinity breaks ties.
func (r candidateRank) above(other candidateRank, affinity, otherAffinity uint64) bool {
	if c := slices.Compare(r[:], other[:]); c != 0 {
		return c > 0
	}
	return affinity > otherAffinity
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func ceilDiv(a, b int) int { return (a + b - 1) / b }
