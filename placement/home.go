package placement

import "slices"

// chooseOwners picks each shard's preferred owner from its replica set: the ring's choice if the
// set and the bounds allow, otherwise the previous one. It never moves replicas.
//
// The bounds can always be met. Splitting each shard's ownership equally over its set gives every
// node a third of its replica count, which is within the bounds, and a fractional assignment
// implies an integral one.
func (l *layout) chooseHomes() []int {
	count := make([]int, len(l.nodes))
	for shard, home := range l.home {
		if home != none && l.has(shard, home) { // balance may have moved the replica
			count[home]++
		} else {
			l.home[shard] = none
		}
	}
	for shard := range l.home {
		if l.home[shard] == none {
			l.home[shard] = l.newHome(shard, count)
			count[l.home[shard]]++
		}
	}
	l.followRing(count)
	for node := range l.nodes {
		for count[node] > l.mostHomes && l.passHome(node, count, func(to int) bool { return count[to] < l.mostHomes }) {
		}
		for count[node] < l.fewestHomes && l.takeHome(node, count) {
		}
	}
	l.followRing(count) // respects the bounds and makes the result a fixed point
	return l.home
}

func (l *layout) newHome(shard int, count []int) int {
	best, bestRank := none, rank{}
	for _, node := range l.sets[shard] {
		r := rank{truth(node == l.ring[shard]), -count[node]}
		if best == none || r.above(bestRank, l.affinity[shard][node], l.affinity[shard][best]) {
			best, bestRank = node, r
		}
	}
	return best
}

// followRing switches shards to the ring's choice where sets and bounds allow. It repeats because
// one switch can make room for another.
func (l *layout) followRing(count []int) {
	for moved := true; moved; {
		moved = false
		for shard, home := range l.home {
			ring := l.ring[shard]
			if home == ring || !l.has(shard, ring) || count[ring] >= l.mostHomes || count[home] <= l.fewestHomes {
				continue
			}
			l.home[shard] = ring
			count[home]--
			count[ring]++
			moved = true
		}
	}
}

// pullOwnership moves one shard to an underloaded node from the most loaded node that can reach it.
func (l *layout) takeHome(needy int, count []int) bool {
	givers := make([]int, len(l.nodes))
	for node := range givers {
		givers[node] = node
	}
	slices.SortStableFunc(givers, func(a, b int) int { return count[b] - count[a] })
	for _, giver := range givers {
		if count[giver] > l.fewestHomes && l.passHome(giver, count, func(to int) bool { return to == needy }) {
			return true
		}
	}
	return false
}

// pushOwnership shifts one unit of ownership from a node to any node that may accepts, along the
// shortest augmenting path of shards. It reports whether a path exists.
func (l *layout) passHome(from int, count []int, may func(to int) bool) bool {
	via := make([]int, len(l.nodes)) // the shard through which each node was reached
	for node := range via {
		via[node] = none
	}
	queue := []int{from}
	for len(queue) > 0 {
		node := queue[0]
		queue = queue[1:]
		for shard, home := range l.home {
			if home != node {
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
func (l *layout) moveAlong(via []int, start, end int) {
	for node := end; node != start; {
		shard := via[node]
		node, l.home[shard] = l.home[shard], node
	}
}
