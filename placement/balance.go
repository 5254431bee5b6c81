package placement

// replicaMove replaces one node of a shard's replica set.
type replicaMove struct {
	shard, slot int
	from, to    int
}

// balance greedily moves replicas until no move is worthwhile. New nodes receive their share.
// Replicas move between existing nodes only to restore a load bound. A join therefore moves few
// replicas besides those that the new node receives.
//
// Moves have three goals, in order of priority: meet the load bounds, spread replicas over zones,
// and even out load. The loop terminates because each move advances one goal without harming a goal
// of higher priority.
func (l *assignmentBuilder) balance() {
	budget := 0 // limits the moves that no load bound requires
	for _, fresh := range l.fresh {
		budget += btoi(fresh) * (9*len(l.sets)/(2*len(l.nodes)) + 3)
	}
	for moves := 0; ; moves++ {
		m, needed := l.bestMove()
		if m.to == none || !needed && moves >= budget {
			return
		}
		l.sets[m.shard][m.slot] = m.to
		l.load[m.from]--
		l.load[m.to]++
	}
}

// bestMove returns the best move and whether a load bound requires it. If no move is worthwhile,
// best.to is none.
func (l *assignmentBuilder) bestMove() (best replicaMove, needed bool) {
	best.to = none
	var bestRank candidateRank
	targets := l.targets()
	for shard, set := range l.sets {
		for slot, from := range set {
			for _, to := range targets {
				if !l.fresh[to] && !l.needed(from, to) || l.has(shard, to) {
					continue
				}
				m := replicaMove{shard, slot, from, to}
				r, worth := l.rate(m)
				if worth && (best.to == none || r.above(bestRank, l.affinity[shard][to], l.affinity[best.shard][best.to])) {
					best, bestRank = m, r
				}
			}
		}
	}
	return best, best.to != none && l.needed(best.from, best.to)
}

// targets returns the nodes that may receive a replica. Normally only new nodes may. While any node
// is outside the load bounds, all nodes may.
func (l *assignmentBuilder) targets() []int {
	var all, fresh []int
	broken := false
	for node, load := range l.load {
		all = append(all, node)
		if l.fresh[node] {
			fresh = append(fresh, node)
		}
		broken = broken || load < l.low || load > l.high
	}
	if broken {
		return all
	}
	return fresh
}

// needed reports whether the move would reduce a violation of the load bounds.
func (l *assignmentBuilder) needed(from, to int) bool {
	return l.load[from] > l.high && l.load[to] < l.high || l.load[to] < l.low && l.load[from] > l.low
}

// rate ranks a move and reports whether it is worthwhile. A move may leave a shard in fewer zones
// only if a load bound requires that move.
func (l *assignmentBuilder) rate(m replicaMove) (r candidateRank, worth bool) {
	from, to := l.load[m.from], l.load[m.to]
	needed := l.needed(m.from, m.to)
	gain := l.zoneGain(m.shard, m.from, m.to)
	wider := gain > 0 && from > l.low && to < l.full
	nearer := gain >= 0 && from >= to+2
	r = candidateRank{
		btoi(needed),
		btoi(gain >= 0 && from > l.full),
		gain,
		btoi(m.to == l.ring[m.shard]) - btoi(m.from == l.ring[m.shard]),
		from - to,
	}
	return r, needed || wider || nearer
}
