package placement

import "slices"

// chooseOwners picks each shard's preferred owner from its replica set. It takes the node that the
// hash ring suggests where possible, and otherwise keeps the previous owner. It never moves
// replicas.
//
// The bounds on shards owned per node can always be met. If each replica owned a third of its
// shard, every node would be within the bounds. Choosing owners is a network flow problem, and such
// a problem has an integer solution whenever it has a fractional one.
func (l *assignmentBuilder) chooseOwners() {
	count := make([]int, len(l.nodes))
	for shard, owner := range l.owner {
		if owner != none && l.has(shard, owner) { // balance may have moved the replica
			count[owner]++
		} else {
			l.owner[shard] = none
		}
	}
	for shard := range l.owner {
		if l.owner[shard] == none {
			l.owner[shard] = l.pickOwner(shard, count)
			count[l.owner[shard]]++
		}
	}
	l.followRing(count)
	for node := range l.nodes {
		for count[node] > l.maxOwned && l.pushOwnership(node, count, func(to int) bool { return count[to] < l.maxOwned }) {
		}
		for count[node] < l.minOwned && l.pullOwnership(node, count) {
		}
	}
	l.followRing(count) // the chains may have made room
}

func (l *assignmentBuilder) pickOwner(shard int, count []int) int {
	best, bestRank := none, candidateRank{}
	for _, node := range l.sets[shard] {
		r := candidateRank{btoi(node == l.ring[shard]), -count[node]}
		if best == none || r.above(bestRank, l.affinity[shard][node], l.affinity[shard][best]) {
			best, bestRank = node, r
		}
	}
	return best
}

// followRing gives each shard to the owner that the hash ring suggests, if that node has a replica
// and the load bounds allow it. It repeats, because one change can make room for another.
func (l *assignmentBuilder) followRing(count []int) {
	for moved := true; moved; {
		moved = false
		for shard, owner := range l.owner {
			ring := l.ring[shard]
			if owner == ring || !l.has(shard, ring) || count[ring] >= l.maxOwned || count[owner] <= l.minOwned {
				continue
			}
			l.owner[shard] = ring
			count[owner]--
			count[ring]++
			moved = true
		}
	}
}

// pullOwnership makes an underloaded node own one more shard. It tries the busiest donors first.
func (l *assignmentBuilder) pullOwnership(target int, count []int) bool {
	sources := make([]int, len(l.nodes))
	for node := range sources {
		sources[node] = node
	}
	slices.SortStableFunc(sources, func(a, b int) int { return count[b] - count[a] })
	for _, source := range sources {
		if count[source] > l.minOwned && l.pushOwnership(source, count, func(to int) bool { return to == target }) {
			return true
		}
	}
	return false
}

// pushOwnership shifts the load of one shard from the given node to any node that the predicate
// accepts. It may have to change the owners of several shards in a chain (an augmenting path). It
// applies the shortest such chain and reports whether one exists.
func (l *assignmentBuilder) pushOwnership(from int, count []int, may func(to int) bool) bool {
	via := make([]int, len(l.nodes)) // the shard through which each node was reached
	for node := range via {
		via[node] = none
	}
	queue := []int{from}
	for len(queue) > 0 {
		node := queue[0]
		queue = queue[1:]
		for shard, owner := range l.owner {
			if owner != node {
				continue
			}
			for _, next := range l.sets[shard] {
				if next == from || via[next] != none {
					continue
				}
				via[next] = shard
				if may(next) {
					l.moveAlong(via, from, next)
					count[from]--
					count[next]++
					return true
				}
				queue = append(queue, next)
			}
		}
	}
	return false
}

// moveAlong applies an augmenting path, from end back to start.
func (l *assignmentBuilder) moveAlong(via []int, start, end int) {
	for node := end; node != start; {
		shard := via[node]
		node, l.owner[shard] = l.owner[shard], node
	}
}
