package spec

// idleOwner returns the shard's owner if no change is in progress.
func (s *SplitState) idleOwner(shard int8) (node int8, ok bool) {
	node, ok = s.owner(shard)
	return node, ok && s.logs[shard].commit == s.logs[shard].last
}

// rebalance lets the rebalancer act on a report of the shard's owner. It may take any step that the
// scenario allows, not only the one that package placement would choose.
func (m *splitSuccessors) rebalance(shard int8) {
	owner, ok := m.from.idleOwner(shard)
	if !ok || shard >= m.from.recorded() {
		return
	}
	if m.from.nodes[owner].replicas[shard].covers != m.coverage(shard, m.from.recorded()) && !m.StepWhilePending {
		return
	}
	m.send(owner, rebalanceStep{kind: splitStep, shard: shard})
	for i := range m.Nodes {
		n := &m.from.nodes[i]
		switch listed := n.listed.numbers[shard]; {
		case listed == 0 && m.from.adds < m.Adds && !n.lost:
			s := m.add(optional, event("the table adds a replica of shard %d on %d", shard, i))
			s.adds++
			s.nodes[i].listed.numbers[shard] = added
			s.outdate(shard)
			m.done(s)
		case listed == original && n.voterAt(shard, m.from.logs[shard].last) == 0:
			s := m.add(needsControl, event("the table drops the replica of shard %d on %d", shard, i))
			s.nodes[i].listed.numbers[shard] = 0
			s.outdate(shard)
			m.done(s)
		case listed == original:
			m.send(i, rebalanceStep{kind: removeStep, shard: shard})
		case listed == added:
			m.send(i, rebalanceStep{kind: promoteStep, shard: shard})
		}
	}
}

// send executes a step that concerns node i, or delays it.
func (m *splitSuccessors) send(i int8, step rebalanceStep) {
	if !m.executable(i, step) {
		return
	}
	m.done(m.execute(i, step))
	if !m.DelaySteps {
		return
	}
	for j := range m.from.nodes {
		if m.from.nodes[j].delayed.kind != noStep {
			return
		}
	}
	s := m.add(optional, event("a step for shard %d that concerns %d is delayed", step.shard, i))
	s.nodes[i].delayed = step
}

func (m *splitSuccessors) executable(i int8, step rebalanceStep) bool {
	s, shard := m.from, step.shard
	owner, ok := s.idleOwner(shard)
	if !ok {
		return false
	}
	last, n := s.logs[shard].last, &s.nodes[i]
	complete, all := s.count(shard, last, func(n *splitNode) bool { return n.votes(shard, last) && n.replicas[shard].last == last })
	switch step.kind {
	case splitStep:
		child := s.shards()
		return child <= m.Splits && child == s.recorded() && m.parent(child) == shard && (complete == all || m.SplitWithLaggingVoter)
	case promoteStep:
		return n.voterAt(shard, last) == 0 && n.replicas[shard].number == added && n.replicas[shard].last > 0
	case removeStep:
		return s.removals < m.Removals && all == int(m.Nodes) && i != owner
	default:
		return false
	}
}

func (m *splitSuccessors) execute(i int8, step rebalanceStep) (s *SplitState) {
	shard := step.shard
	owner, _ := m.from.owner(shard)
	switch step.kind {
	case promoteStep:
		s = m.add(optional, event("shard %d promotes %d", shard, i))
		voter := &s.nodes[i].voter[shard][added-1]
		*voter = voter.from(s.propose(shard, owner), true)
	case removeStep:
		s = m.add(optional, event("shard %d removes %d", shard, i))
		s.removals++
		voter := &s.nodes[i].voter[shard][original-1]
		*voter = voter.from(s.propose(shard, owner), false)
	default:
		s = m.add(optional, event("%d ends its epoch of shard %d and proposes Split", owner, shard))
		s.logs[shard].splits |= only(s.propose(shard, owner))
	}
	s.outdate(shard)
	return s
}

// record enters the newest child in the table, with a copy of its parent's list of replicas.
func (m *splitSuccessors) record() {
	child := m.from.recorded()
	if child == m.from.shards() {
		return
	}
	if _, owned := m.from.owner(child); !owned && !m.RecordEarly {
		return
	}
	s := m.add(needsControl, event("the table records shard %d", child))
	for i := range s.nodes {
		listed := &s.nodes[i].listed
		listed.shards++
		listed.numbers[child] = listed.numbers[m.parent(child)]
	}
	m.done(s)
}

// deliver lets node i learn the current table, or lets the delayed step that concerns it arrive.
func (m *splitSuccessors) deliver(i int8) {
	n := &m.from.nodes[i]
	if n.table != n.listed && !n.lost {
		s := m.add(needsControl, event("%d learns the table", i))
		s.nodes[i].table = n.listed
		m.done(s)
	}
	if n.delayed.kind != noStep && m.executable(i, n.delayed) {
		s := m.execute(i, n.delayed)
		s.nodes[i].delayed = rebalanceStep{}
		m.done(s)
	}
}
