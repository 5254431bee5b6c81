package placement

import (
	"cmp"
	"maps"
	"slices"
)

// The thresholds of balancing by load, as multiples of the mean load of a node. The gap between the
// first two is the hysteresis.
const (
	// BusyRatio is the load above which a node should give up shards.
	BusyRatio = 1.25
	// targetRatio is the load at which it stops doing so.
	targetRatio = 1.1
	// minGain is the least relief that is worth any handover.
	minGain = 0.05
	// minShardLoad is the least load that is worth the handover of one shard.
	minShardLoad = 0.005
)

// NodeLoads returns the load of each node that holds a replica, and their mean. load is indexed by
// shard, in any unit. A shard's load counts for its preferred owner.
func NodeLoads(wanted [][]NodeID, load []float64) (nodes map[NodeID]float64, mean float64) {
	nodes = make(map[NodeID]float64)
	for node := range holding(wanted) {
		nodes[node] = 0
	}
	for shard, set := range wanted {
		nodes[set[0]] += load[shard]
		mean += load[shard] / float64(len(nodes))
	}
	return nodes, mean
}

// Relieve changes preferred owners so that the load of a busy node falls towards 1.1 times the mean.
// It returns the new placement, or nil if it finds no worthwhile change. It changes no replica set,
// and no shard for which movable returns false.
//
// A node that takes a shard may pass others on. The busy node and all nodes whose load rises end at
// least 5% of the mean below the busy node's former load. Repeated calls therefore converge.
func Relieve(busy NodeID, wanted [][]NodeID, load []float64, movable func(ShardID) bool) [][]NodeID {
	s := ownerSearch{sets: wanted, load: load, owner: make([]NodeID, len(wanted))}
	before, mean := NodeLoads(wanted, load)
	s.nodes = maps.Clone(before)
	for shard, set := range wanted {
		s.owner[shard] = set[0]
		if load[shard] > minShardLoad*mean && movable(ShardID(shard)) {
			s.shards = append(s.shards, shard)
		}
	}
	slices.SortStableFunc(s.shards, func(a, b int) int { return cmp.Compare(load[b], load[a]) })
	names := slices.Sorted(maps.Keys(before))
	var peak NodeID // the busiest of the nodes that the change is answerable for
	for {
		peak = busy
		for _, node := range names {
			if s.nodes[node] > max(before[node]+minShardLoad*mean/2, s.nodes[peak]) {
				peak = node
			}
		}
		s.limit, s.visited = s.nodes[peak]-minShardLoad*mean, make(map[NodeID]bool)
		if s.nodes[peak] <= targetRatio*mean || !s.shed(peak) {
			break
		}
	}
	if s.nodes[peak] >= before[busy]-minGain*mean {
		return nil
	}
	relieved := make([][]NodeID, len(wanted))
	for shard, set := range wanted {
		others := slices.DeleteFunc(slices.Sorted(slices.Values(set)), func(node NodeID) bool { return node == s.owner[shard] })
		relieved[shard] = slices.Insert(others, 0, s.owner[shard])
	}
	return relieved
}

// ownerSearch is the working state of Relieve. The best assignment is NP-hard to find, so this is a
// local search with ejection chains.
type ownerSearch struct {
	// Immutable.
	sets   [][]NodeID
	load   []float64
	shards []int // those that may move, heaviest first

	owner   []NodeID // by shard
	nodes   map[NodeID]float64
	limit   float64         // the load that the current step must get below
	visited map[NodeID]bool // nodes that have tried to shed in the current step
}

// shed moves shards away from a node until its load is within the limit. If that is impossible, it
// changes nothing and returns false. It prefers moves that need no further move.
func (s *ownerSearch) shed(from NodeID) bool {
	if s.nodes[from] <= s.limit {
		return true
	}
	if s.visited[from] {
		return false
	}
	s.visited[from] = true
	owner, nodes := slices.Clone(s.owner), maps.Clone(s.nodes)
	for s.nodes[from] > s.limit {
		if !slices.ContainsFunc(s.movesFrom(from), s.try) {
			s.owner, s.nodes = owner, nodes
			return false
		}
	}
	return true
}

type ownerMove struct {
	shard int
	to    NodeID
	peak  float64 // the higher of the two nodes' loads after the move
}

// movesFrom returns the possible moves of a node's shards, best first.
func (s *ownerSearch) movesFrom(from NodeID) (moves []ownerMove) {
	for _, shard := range s.shards {
		for _, to := range s.sets[shard] {
			if s.owner[shard] == from && to != from {
				moves = append(moves, ownerMove{shard, to, max(s.nodes[from]-s.load[shard], s.nodes[to]+s.load[shard])})
			}
		}
	}
	slices.SortStableFunc(moves, func(a, b ownerMove) int { return cmp.Compare(a.peak, b.peak) })
	return moves
}

// try makes a move if the receiving node can then get within the limit.
func (s *ownerSearch) try(m ownerMove) bool {
	from := s.owner[m.shard]
	s.assign(m.shard, m.to)
	if s.shed(m.to) {
		return true
	}
	s.assign(m.shard, from)
	return false
}

func (s *ownerSearch) assign(shard int, to NodeID) {
	s.nodes[s.owner[shard]] -= s.load[shard]
	s.nodes[to] += s.load[shard]
	s.owner[shard] = to
}
