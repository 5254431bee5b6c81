package spec

import "fmt"

// value returns what the shard's objects hold after the committed entry at index.
func (c SplitScenario) value(s *SplitState, shard, index int8) int8 {
	if epoch := s.logs[shard].opens.upTo(index).highest(); epoch > 0 {
		return epoch
	}
	if shard == 0 {
		return 0
	}
	return c.value(s, c.parent(shard), s.logs[shard].born)
}

// violation describes a safety invariant that s breaks, or returns "".
func (r *SplitRules) violation(s *SplitState) string {
	var covered [maxNodes]bitSet
	for shard := range s.shards() {
		for i := range r.Nodes {
			n := &s.nodes[i]
			replica := &n.replicas[shard]
			if covered[i]&replica.covers != 0 {
				return fmt.Sprintf("two replicas cover the same object on %d", i)
			}
			covered[i] |= replica.covers
			if replica.applied > 0 && !n.holds(replica.covers, r.value(s, shard, replica.applied)) {
				return fmt.Sprintf("the state does not match the log of shard %d on %d", shard, i)
			}
		}
		if s.overtaken(shard, r.served(s, shard)) {
			return fmt.Sprintf("the owner of shard %d can confirm a stale read", shard)
		}
		if !s.quorum(shard, s.logs[shard].commit, func(n *splitNode) bool { return n.lost || r.recoverable(s, n, shard) }) {
			return fmt.Sprintf("no quorum has the acknowledged writes of shard %d", shard)
		}
	}
	return ""
}

func (n *splitNode) holds(objects bitSet, value int8) bool {
	for o := range int8(maxShards) {
		if objects.has(o) && n.objects[o] != value {
			return false
		}
	}
	return true
}

// served returns the objects for which the shard's leader can confirm reads. A leader has a lease for
// as long as the lease model allows: until just before another leader of its own group is elected.
func (r *SplitRules) served(s *SplitState, shard int8) bitSet {
	i, led := s.leader(shard)
	_, owned := s.owner(shard)
	n := &s.nodes[i]
	switch {
	case owned && r.CoverageFromTable:
		return r.coverage(shard, n.table.shards)
	case owned, led && r.LeaseDuringSplit && n.replicas[shard].applied >= s.logs[shard].opens.highest():
		return n.replicas[shard].covers
	}
	return 0
}

// overtaken reports whether a later shard has begun an epoch that covers one of the objects.
func (s *SplitState) overtaken(shard int8, objects bitSet) bool {
	for later := shard + 1; later < s.shards(); later++ {
		if log := &s.logs[later]; objects.has(later) && log.commit > log.start {
			return true
		}
	}
	return false
}

// recoverable reports whether the node's voter has all committed entries of the shard. Until a child
// commits an entry of its own, a parent that has yet to apply its Split entry is as good.
func (r *SplitRules) recoverable(s *SplitState, n *splitNode, shard int8) bool {
	log, replica, parent := &s.logs[shard], &n.replicas[shard], &n.replicas[r.parent(shard)]
	if replica.number == n.voterAt(shard, log.commit) && max(replica.last, replica.applied) >= log.commit {
		return true
	}
	return shard > 0 && log.commit == log.start && parent.covers.has(shard) && parent.last >= log.born
}

// epochViolation checks the Open entry that is about to commit.
func (r *SplitRules) epochViolation(s *SplitState, shard int8) string {
	log := &s.logs[shard]
	if before := r.value(s, shard, log.commit); log.last <= before {
		return fmt.Sprintf("an object's epoch does not increase: %d follows %d", log.last, before)
	}
	return ""
}

// stuck checks liveness. Transitions that are certain never lead back to an earlier state, so every
// shard gets an owner unless they run out first.
//
// Only a change of membership can make a shard depend on the control group, and never while its
// split is unrecorded. Nothing is promised if a lost disk has cost a group its quorum, as it does
// with two voters.
func (m *splitSuccessors) stuck() string {
	s := m.from
	if m.possible[certain] {
		return ""
	}
	intact := func(n *splitNode) bool { return !n.lost }
	for shard := range s.shards() {
		if log := &s.logs[shard]; !s.quorum(shard, log.commit, intact) || !s.quorum(shard, log.last, intact) {
			return ""
		}
	}
	newest := s.shards() - 1
	for shard := range s.shards() {
		splitting := newest == s.recorded() && (shard == newest || shard == m.parent(newest))
		mayWait := m.possible[needsControl] && s.adds+s.removals > 0 && !splitting
		if _, owned := s.owner(shard); !owned && !mayWait {
			return fmt.Sprintf("no owner can be elected in shard %d", shard)
		}
	}
	return ""
}
