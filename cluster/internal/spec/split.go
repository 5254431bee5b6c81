package spec

// SplitScenario bounds the split model. The counts are limits: the search also tries fewer events,
// and tries them in every order.
type SplitScenario struct {
	Nodes  int8 // at most maxNodes
	Voters int8 // of shard 0 at the start

	Splits      int8 // 1 or 2
	ChildSplits bool // the second split divides shard 1 instead of shard 0

	Adds       int8 // 0 or 1: replicas that are added, and then promoted
	Removals   int8 // voters that are removed, and then dropped; only from a group that spans all nodes
	Crashes    int8 // crashes of a node, or losses of one leadership
	LostDisks  int8
	DelaySteps bool // one step of the rebalancer at a time may be delayed
}

// SplitRules selects a variant of the split model. If only the scenario is set, all rules are
// enforced. The numbers are those of the rules in DESIGN.md.
type SplitRules struct {
	SplitScenario

	SplitWithLaggingVoter bool // 1: propose Split although a voter lacks entries

	LeaseDuringSplit  bool // 2: confirm reads until Split is applied
	CoverageFromTable bool // 2: let the node's table decide which objects an epoch covers
	RestartIndexes    bool // 2: start the child's log at index 1

	LogBeforeSync bool // 3: start the child's log without syncing the state

	OpenWhileCovered bool // 4: open a replica whose objects another local replica covers

	WaitForTable         bool // 5: open a child only when the table lists it
	SnapshotWhilePending bool // 5: send snapshots of the parent
	TruncateWhilePending bool // 5: truncate the parent's log
	StepWhilePending     bool // 5: keep rebalancing the parent
	AcceptStaleStep      bool // 5: execute a step that is based on a report from before the split
	RecordEarly          bool // 5: record the split before the child has an owner

	EmptyNeverVotes bool // 6: an inherited replica does not vote while it is empty

	StartAtFirstDepth bool // 7: a new replica covers all that its shard ever covered
	ReplayFromStart   bool // 7: a new replica may receive the log from its first entry
	ShallowSnapshot   bool // 7: install a snapshot that covers more than the replica does
}

// First returns the initial state, in which shard 0 has its voters but no leader.
func (c SplitScenario) First() (s SplitState) {
	s.logs[0] = shardLog{start: 1, commit: 1, last: 1}
	for i := range int8(maxNodes) {
		n := &s.nodes[i]
		n.listed.shards = 1
		if i < c.Voters {
			n.listed.numbers[0] = original
			n.voter[0][original-1] = bitSet(0).from(0, true)
			n.replicas[0] = shardReplica{covers: c.coverage(0, 1), number: original, applied: 1, last: 1, open: true, opened: original}
		}
		n.table = n.listed
	}
	return s
}

func (c SplitScenario) parent(child int8) int8 {
	if child == 2 && c.ChildSplits {
		return 1
	}
	return 0
}

// coverage returns the objects of a shard when the given number of shards exist. For a shard that
// does not exist by then, it returns the objects with which that shard will start.
func (c SplitScenario) coverage(shard, shards int8) bitSet {
	objects := only(shard)
	for child := max(shard+1, shards); child < maxShards; child++ {
		if objects.has(c.parent(child)) {
			objects |= only(child)
		}
	}
	return objects
}

// coverageAt returns the objects of a shard after the committed entry at index.
func (c SplitScenario) coverageAt(s *SplitState, shard, index int8) bitSet {
	objects := c.coverage(shard, 0)
	for child := shard + 1; child < s.shards(); child++ {
		if c.parent(child) == shard && s.logs[child].born <= index {
			objects &^= c.coverage(child, 0)
		}
	}
	return objects
}

// pending reports whether the node's replica has split further than the node's table says.
func (c SplitScenario) pending(n *splitNode, shard int8) bool {
	return n.replicas[shard].number != 0 && c.coverage(shard, n.table.shards)&^n.replicas[shard].covers != 0
}

// progress says whether a transition is certain to happen if it stays possible.
type progress int8

const (
	optional     progress = iota // a fault, or a decision of the rebalancer
	certain                      // needs only the shards' own replicas
	needsControl                 // certain while the control group has a leader
)

// splitSuccessors collects the transitions from one state.
type splitSuccessors struct {
	*SplitRules

	from     *SplitState
	steps    []Transition[SplitState]
	possible [needsControl + 1]bool
}

// Next returns the transitions from s.
func (r SplitRules) Next(s SplitState) []Transition[SplitState] {
	const typicalSteps = 12
	m := splitSuccessors{SplitRules: &r, from: &s, steps: make([]Transition[SplitState], 0, typicalSteps)}
	if m.openChild(); len(m.steps) > 0 {
		return m.steps
	}
	for shard := range s.shards() {
		leader, led := s.leader(shard)
		for i := range r.Nodes {
			if led {
				m.replicate(shard, leader, i)
			} else {
				m.elect(shard, i)
			}
			m.reconcile(shard, i)
		}
		m.rebalance(shard)
	}
	m.record()
	for i := range r.Nodes {
		m.deliver(i)
		m.fail(i)
	}
	if violation := m.stuck(); violation != "" {
		m.steps = append(m.steps, Transition[SplitState]{event("no replica can make progress"), s, violation})
	}
	return m.steps
}

// openChild reduces the search. Only a crash can tell a child that is not open yet from one that is
// slow. Once no crash is left, opening it is therefore the only transition that has to be tried.
func (m *splitSuccessors) openChild() {
	if m.from.crashes < m.Crashes {
		return
	}
	for shard := range m.from.shards() {
		for i := range m.Nodes {
			if replica := &m.from.nodes[i].replicas[shard]; replica.applied > 0 && !replica.open && len(m.steps) == 0 {
				m.reconcile(shard, i)
			}
		}
	}
}

// add adds a transition and returns its target, which the caller changes and then passes to done.
func (m *splitSuccessors) add(p progress, e TransitionLabel) *SplitState {
	m.possible[p] = true
	m.steps = append(m.steps, Transition[SplitState]{TransitionLabel: e, To: *m.from})
	return &m.steps[len(m.steps)-1].To
}

// violate reports that the latest transition breaks an invariant.
func (m *splitSuccessors) violate(violation string) {
	if step := &m.steps[len(m.steps)-1]; step.Violation == "" {
		step.Violation = violation
	}
}

// done completes the latest transition. It commits and applies what it can, clears irrelevant
// fields, and checks the invariants. Only Split is applied by a transition of its own: applying other
// entries at once merely lets an owner start as early as possible.
func (m *splitSuccessors) done(s *SplitState) {
	for shard := range s.shards() {
		m.commit(s, shard)
		log := &s.logs[shard]
		for i := range m.Nodes {
			n := &s.nodes[i]
			replica := &n.replicas[shard]
			for replica.applied < min(replica.last, log.commit) && !log.splits.has(replica.applied+1) {
				if replica.applied++; log.opens.has(replica.applied) {
					n.write(m.coverageAt(s, shard, replica.applied), replica.applied)
				}
			}
			if replica.retained != 0 && !m.pending(n, shard) {
				replica.retained = 0
			}
			if n.delayed.stale && !m.AcceptStaleStep {
				n.delayed = rebalanceStep{}
			}
		}
	}
	m.violate(m.violation(s))
}

// commit commits the log once a quorum has its last entry, which is always of the leader's term. A
// committed Split creates the child's group, with the parent's configuration.
func (m *splitSuccessors) commit(s *SplitState, shard int8) {
	log := &s.logs[shard]
	stored := func(n *splitNode) bool { return n.votes(shard, log.last) && n.replicas[shard].last == log.last }
	if _, led := s.leader(shard); log.commit == log.last || !led || !s.quorum(shard, log.last, stored) {
		return
	}
	if log.opens.has(log.last) {
		m.violate(m.epochViolation(s, shard))
	}
	if split := log.splits.highest(); split > log.commit {
		child, start := s.shards(), split
		if m.RestartIndexes {
			start = 1
		}
		s.logs[child] = shardLog{born: split, start: start, commit: start, last: start}
		for i := range s.nodes {
			if number := s.nodes[i].voterAt(shard, split); number != 0 {
				s.nodes[i].voter[child][number-1] = bitSet(0).from(0, true)
			}
		}
	}
	log.commit = log.last
}

// propose appends an entry to the leader's log and returns its index.
func (s *SplitState) propose(shard, leader int8) int8 {
	s.logs[shard].last++
	s.nodes[leader].replicas[shard].last++
	return s.logs[shard].last
}

// elect makes node i the leader if a quorum would vote for it. The entries that it lacks are
// discarded everywhere, and it proposes its Open entry.
func (m *splitSuccessors) elect(shard, i int8) {
	last := m.from.nodes[i].replicas[shard].last
	// A replica is promoted only after it has received state, so every empty voter is inherited.
	grants := func(n *splitNode) bool {
		own := n.replicas[shard].last
		return n.votes(shard, last) && own <= last && (own > 0 || !m.EmptyNeverVotes)
	}
	if last == 0 || !m.from.nodes[i].votes(shard, last) || !m.from.quorum(shard, last, grants) {
		return
	}
	s := m.add(certain, event("%d is elected in shard %d", i, shard))
	log := &s.logs[shard]
	if last < log.commit {
		m.violate("a leader lacks a committed entry")
		return
	}
	log.last, log.opens, log.splits = last, log.opens.upTo(last), log.splits.upTo(last)
	for j := range s.nodes {
		n := &s.nodes[j]
		n.replicas[shard].last = min(n.replicas[shard].last, last)
		for k, voter := range n.voter[shard] {
			n.voter[shard][k] = voter.from(last, voter.has(last))
		}
	}
	s.nodes[i].replicas[shard].leader = true
	log.opens |= only(s.propose(shard, i))
	s.outdate(shard)
	m.done(s)
}

// replicate lets the replica on node i receive an entry or a snapshot, or apply a Split entry.
func (m *splitSuccessors) replicate(shard, leader, i int8) {
	log, n, sender := &m.from.logs[shard], &m.from.nodes[i], &m.from.nodes[leader]
	replica, source := &n.replicas[shard], &sender.replicas[shard]
	if nonVoter := replica.open && replica.number == added; !nonVoter && !n.votes(shard, log.last) {
		return
	}
	pending := m.pending(sender, shard)
	if replica.last < log.last && (replica.last > 0 || m.ReplayFromStart && shard == 0) {
		// The leader may have any entry, but is certain to have only those that it cannot truncate.
		p, retained := optional, source.applied
		if pending && !m.TruncateWhilePending {
			retained = source.retained
		}
		if replica.last >= retained {
			p = certain
		}
		s := m.add(p, event("%d stores entry %d of shard %d", i, replica.last+1, shard))
		s.nodes[i].replicas[shard].last++
		m.done(s)
	}
	if replica.last < source.applied && (!pending || m.SnapshotWhilePending) && (source.covers&^replica.covers == 0 || m.ShallowSnapshot) {
		m.install(shard, leader, i)
	}
	if next := replica.applied + 1; log.splits.has(next) && next <= min(replica.last, log.commit) {
		m.applySplit(shard, i)
	}
}

// install replaces all that the replica covered with the leader's current state.
func (m *splitSuccessors) install(shard, leader, i int8) {
	sender := &m.from.nodes[leader]
	source := &sender.replicas[shard]
	s := m.add(certain, event("%d installs a snapshot of shard %d at entry %d", i, shard, source.applied))
	n := &s.nodes[i]
	replica := &n.replicas[shard]
	n.write(replica.covers, 0)
	for o := range int8(maxShards) {
		n.write(source.covers&only(o), sender.objects[o])
	}
	replica.covers, replica.applied, replica.last, replica.retained = source.covers, source.applied, source.applied, source.applied
	n.sync()
	m.done(s)
}

// applySplit moves objects from the parent's state to a new state of the child, in one unsynced
// write. The leader that proposed the entry then opens its next epoch.
func (m *splitSuccessors) applySplit(shard, i int8) {
	index, p := m.from.nodes[i].replicas[shard].applied+1, certain
	if log := &m.from.logs[shard]; log.commit < log.last {
		p = optional // a new leader may not know yet that the entry has committed
	}
	child := shard + 1
	for m.parent(child) != shard || m.from.logs[child].born != index {
		child++
	}
	s := m.add(p, event("%d applies the Split entry of shard %d", i, shard))
	n := &s.nodes[i]
	replica := &n.replicas[shard]
	if !m.pending(n, shard) {
		replica.retained = replica.applied
	}
	replica.applied, replica.covers = index, replica.covers&^m.coverage(child, 0)
	m.create(n, child, shardReplica{covers: m.coverage(child, 0), number: replica.number, applied: s.logs[child].start, unsynced: true})
	if replica.leader && replica.last == index {
		s.logs[shard].opens |= only(s.propose(shard, i))
	}
	m.done(s)
}

func (m *splitSuccessors) create(n *splitNode, shard int8, replica shardReplica) {
	if replica.opened = n.replicas[shard].opened; replica.number <= replica.opened {
		m.violate("a replica is created again, and forgets its term and vote")
	}
	n.replicas[shard] = replica
}

// wanted returns the number of the replica that the node should run, or 0.
func (m *splitSuccessors) wanted(n *splitNode, shard int8) int8 {
	if shard < n.table.shards {
		return n.table.numbers[shard]
	}
	if parent := &n.replicas[m.parent(shard)]; !parent.covers.has(shard) && !m.WaitForTable {
		return parent.number
	}
	return 0
}

// reconcile lets node i delete or open its replica of a shard.
func (m *splitSuccessors) reconcile(shard, i int8) {
	before := &m.from.nodes[i]
	have, want := before.replicas[shard], m.wanted(before, shard)
	switch {
	case before.covered(shard) && !m.OpenWhileCovered:
	case have.number != 0 && have.number != want && shard < before.table.shards:
		s := m.add(certain, event("%d deletes its replica of shard %d", i, shard))
		n := &s.nodes[i]
		n.write(have.covers, 0)
		n.replicas[shard] = shardReplica{opened: have.opened}
		n.sync()
		m.done(s)
	case want != 0 && !have.open:
		s := m.add(certain, event("%d opens its replica of shard %d", i, shard))
		n := &s.nodes[i]
		switch {
		case have.number == 0 && m.StartAtFirstDepth:
			m.create(n, shard, shardReplica{covers: m.coverage(shard, 0), number: want})
		case have.number == 0:
			m.create(n, shard, shardReplica{covers: m.coverage(shard, n.table.shards), number: want})
		case !m.LogBeforeSync:
			n.sync()
		}
		replica := &n.replicas[shard]
		replica.last, replica.open, replica.opened = replica.applied, true, want
		m.done(s)
	}
}

// fail lets node i lose a leadership, crash, or lose its disk. A node that crashes restarts at once,
// because one that is down cannot be told from one that is slow.
func (m *splitSuccessors) fail(i int8) {
	before := &m.from.nodes[i]
	if m.from.losses < m.LostDisks && !before.lost {
		s := m.add(optional, event("%d loses its disk", i))
		s.losses++
		s.nodes[i] = splitNode{voter: before.voter, listed: before.listed, lost: true}
		m.done(s)
	}
	if m.from.crashes == m.Crashes {
		return
	}
	leads := 0
	for shard := range int8(maxShards) {
		if before.replicas[shard].leader {
			leads++
			s := m.add(optional, event("%d stops leading shard %d", i, shard))
			s.crashes++
			s.nodes[i].replicas[shard].leader = false
			m.done(s)
		}
		if before.replicas[shard].unsynced {
			m.crash(i, shard, event("%d crashes and loses its state from the creation of shard %d on", i, shard))
		}
	}
	if leads > 1 {
		m.crash(i, maxShards, event("%d crashes", i))
	}
}

// crash restarts node i with the state that it had before it created the given shard. Losing other
// unsynced entries has no effect, because the replica applies them again.
func (m *splitSuccessors) crash(i, firstLost int8, e TransitionLabel) {
	s := m.add(optional, e)
	s.crashes++
	n := &s.nodes[i]
	for child := int8(maxShards - 1); child >= firstLost; child-- {
		replica, shard := &n.replicas[child], m.parent(child)
		if !replica.unsynced {
			continue
		}
		if replica.open {
			m.violate("a replica has a log but no state")
		}
		*replica = shardReplica{opened: replica.opened}
		parent := &n.replicas[shard]
		parent.applied = s.logs[child].born - 1
		parent.covers = m.coverageAt(s, shard, parent.applied)
		n.write(parent.covers, m.value(s, shard, parent.applied))
	}
	for shard := range n.replicas {
		n.replicas[shard].leader = false
	}
	n.sync()
	m.done(s)
}
