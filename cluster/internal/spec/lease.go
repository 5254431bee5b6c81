package spec

import (
	"fmt"
	"slices"
)

// Size of the model.
const (
	voters      = 3
	replicas    = voters + 1 // the last is a non-voter
	maxTerm     = 3          // one leader, its successor, and one more
	maxMessages = 2          // in flight at a time

	// timeout is both the heartbeat timeout and the lease duration, in ticks. A real lease is 10%
	// shorter to allow for clock drift.
	timeout = 2
)

// LeaseRules selects a variant of the lease model. The zero value enforces all rules.
type LeaseRules struct {
	Follower bool // include a non-voter
	Messages int  // limit on messages in flight; 0 means maxMessages

	LeaseFromReceipt  bool // start the lease when the response arrives, not when the append was sent
	TrustLateResponse bool // treat any response in the term as proof of leadership, as VerifyLeader does
	NonVotersCount    bool // count non-voters toward the lease
	VoteAfterRestart  bool // vote immediately after a restart
	TimeoutNowAnyTerm bool // obey a TimeoutNow from any term
	LeaseInHandover   bool // keep the lease during a leadership transfer
}

// replicaState is the state of one replica. Ages are in ticks and stop growing at the timeout.
type replicaState struct {
	term   int8
	leader bool
	ended  bool           // the lease was given up for this term
	heard  int8           // age of the last leader contact
	up     int8           // uptime
	acked  [replicas]int8 // age of the last append that each replica acknowledged
}

type messageKind int8

const (
	none messageKind = iota
	appendEntries
	appendResponse
	timeoutNow
)

type message struct {
	kind     messageKind
	from, to int8
	term     int8
	age      int8 // since the append was sent
}

// LeaseState is a state of the lease model.
type LeaseState struct {
	replicas [replicas]replicaState
	messages [maxMessages]message
}

// NewLeaseState returns the initial state, with no leader and no recent restart.
func NewLeaseState() (s LeaseState) {
	for i := range s.replicas {
		s.replicas[i] = replicaState{heard: timeout, up: timeout, acked: noAcks()}
	}
	return s
}

func noAcks() (ages [replicas]int8) {
	for i := range ages {
		ages[i] = timeout
	}
	return ages
}

// canonical clears irrelevant fields and sorts the messages, so that equivalent states compare
// equal.
func (s LeaseState) canonical() LeaseState {
	for i := range s.replicas {
		one := &s.replicas[i]
		if one.leader {
			one.heard = timeout
		} else {
			one.ended, one.acked = false, noAcks()
		}
	}
	for k := range s.messages {
		m := &s.messages[k]
		to := s.replicas[m.to]
		// Stale appends, and responses to a former leader, have no effect.
		if m.kind == appendEntries && m.term < to.term || m.kind == appendResponse && (!to.leader || to.term != m.term) {
			*m = message{}
		}
		if m.kind == timeoutNow {
			m.from, m.age = 0, 0
		}
	}
	slices.SortFunc(s.messages[:], func(a, b message) int { return a.rank() - b.rank() })
	return s
}

// rank is a unique sort key.
func (m message) rank() int {
	const base = 8
	return (((int(m.kind)*base+int(m.from))*base+int(m.to))*base+int(m.term))*base + int(m.age)
}

// Next returns the transitions from s.
func (r LeaseRules) Next(s LeaseState) (steps []Transition[LeaseState]) {
	add := func(e TransitionLabel, to LeaseState, violation string) {
		to = to.canonical()
		if violation == "" {
			violation = r.violation(to)
		}
		steps = append(steps, Transition[LeaseState]{e, to, violation})
	}
	add(event("a tick passes"), tick(s), "")
	there := int8(voters)
	if r.Follower {
		there++
	}
	for i := range there {
		one := s.replicas[i]
		// The replicas are interchangeable, so only replica 0 needs to be tried as the first
		// leader.
		if r.mayVote(one) && i < voters && (i == 0 || one.term > 0) {
			r.elect(s, i, false, add)
		}
		if restarted := s; one.up == timeout { // one restart at a time is enough
			restarted.replicas[i] = replicaState{term: one.term, heard: timeout, acked: noAcks()}
			add(event("%d restarts", i), restarted, "")
		}
		if !one.leader {
			continue
		}
		if !r.leased(s, i) {
			down := s
			down.replicas[i].leader = false
			add(event("%d steps down", i), down, "")
		}
		for j := range there {
			if j == i {
				continue
			}
			if sent, ok := r.send(s, message{appendEntries, i, j, one.term, 0}); ok {
				add(event("%d sends an append to %d", i, j), sent, "")
			}
			if transfer, ok := r.send(s, message{timeoutNow, i, j, one.term, 0}); ok && j < voters {
				transfer.replicas[i].ended = !r.LeaseInHandover
				add(event("%d hands over to %d", i, j), transfer, "")
			}
		}
	}
	for k, m := range s.messages {
		if m.kind != none {
			lost := s
			lost.messages[k] = message{}
			add(event("a message is lost"), lost, "")
			r.deliver(s, k, add)
		}
	}
	return steps
}

func tick(s LeaseState) LeaseState {
	older := func(age *int8) { *age = min(*age+1, timeout) }
	for i := range s.replicas {
		one := &s.replicas[i]
		older(&one.heard)
		older(&one.up)
		for j := range one.acked {
			older(&one.acked[j])
		}
	}
	for k := range s.messages {
		if s.messages[k].kind != none {
			older(&s.messages[k].age)
		}
	}
	return s
}

func (r LeaseRules) send(s LeaseState, m message) (LeaseState, bool) {
	most := maxMessages
	if r.Messages > 0 {
		most = r.Messages
	}
	for k := maxMessages - most; k < maxMessages; k++ { // the canonical method sorts empty slots to the front
		if s.messages[k].kind == none {
			s.messages[k] = m
			return s, true
		}
	}
	return s, false
}

// mayVote reports whether a replica is free to vote for a new leader.
func (r LeaseRules) mayVote(one replicaState) bool {
	return !one.leader && one.heard == timeout && (one.up == timeout || r.VoteAfterRestart)
}

// elect adds a transition for each quorum that could elect the candidate. In a leadership transfer,
// voters ignore their current leader.
func (r LeaseRules) elect(s LeaseState, candidate int8, transfer bool, add func(TransitionLabel, LeaseState, string)) {
	term := s.replicas[candidate].term + 1
	if term > maxTerm {
		return
	}
	for ballot := range 1 << voters {
		count, all := 0, ballot>>candidate&1 == 1
		elected := s
		for i := range voters {
			if ballot>>i&1 == 0 {
				continue
			}
			count++
			one := &elected.replicas[i]
			if int8(i) != candidate {
				all = all && one.term < term && (transfer || r.mayVote(*one))
			}
			one.term, one.leader, one.ended = term, false, false
		}
		if !all || count <= voters/2 {
			continue
		}
		elected.replicas[candidate].leader = true
		elected.replicas[candidate].acked = noAcks()
		add(event("%d is elected in term %d", candidate, term), elected, "")
	}
}

func (r LeaseRules) deliver(s LeaseState, k int, add func(TransitionLabel, LeaseState, string)) {
	m := s.messages[k]
	s.messages[k] = message{}
	to := &s.replicas[m.to]
	switch m.kind {
	case appendEntries:
		if m.term < to.term {
			return // as if it were lost
		}
		if m.term > to.term {
			to.term, to.leader, to.ended = m.term, false, false
		}
		to.heard = 0
		s.messages[k] = message{appendResponse, m.to, m.from, m.term, m.age}
		add(event("%d acknowledges an append that %d sent in term %d", m.to, m.from, m.term), s, "")
	case appendResponse:
		if !to.leader || m.term != to.term {
			return
		}
		violation := ""
		if r.TrustLateResponse && s.ledLater(m.to) {
			violation = fmt.Sprintf("%d trusts a delayed response and serves a stale read", m.to)
		}
		to.acked[m.from] = m.age
		if r.LeaseFromReceipt {
			to.acked[m.from] = 0
		}
		add(event("%d receives the response of %d in term %d", m.to, m.from, m.term), s, violation)
	case timeoutNow:
		if !to.leader && (m.term == to.term || r.TimeoutNowAnyTerm) {
			r.elect(s, m.to, true, add)
		}
	case none:
	}
}

// leased reports whether a quorum, including leader i, has acknowledged a recent append.
func (r LeaseRules) leased(s LeaseState, i int8) bool {
	one := s.replicas[i]
	if !one.leader || one.ended {
		return false
	}
	asked := voters
	if r.NonVotersCount {
		asked = replicas
	}
	count := 1
	for j := range asked {
		if int8(j) != i && one.acked[j] < timeout {
			count++
		}
	}
	return count > voters/2
}

// ledLater reports whether another replica leads in a later term.
func (s *LeaseState) ledLater(i int8) bool {
	for _, other := range s.replicas {
		if other.leader && other.term > s.replicas[i].term {
			return true
		}
	}
	return false
}

// violation describes a replica that holds a lease despite a later leader, or returns "".
func (r LeaseRules) violation(s LeaseState) string {
	for i := range int8(voters) {
		if r.leased(s, i) && s.ledLater(i) {
			return fmt.Sprintf("%d has a lease in term %d while another leads in a later term", i, s.replicas[i].term)
		}
	}
	return ""
}
