package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// StepKind is the action of a [Step].
type StepKind uint8

// Kinds of steps.
const (
	// StepNone means that the group matches the wanted placement.
	StepNone StepKind = iota
	// StepWait means that the group must wait for a leader, for a quorum, or for a lagging replica.
	StepWait
	// StepLost means that too many voters lost their data to form a quorum. Recovery could lose
	// acknowledged writes, so it is left to an operator.
	StepLost
	// StepAddNonvoter adds a new replica on Node.
	StepAddNonvoter
	// StepPromote makes Replica a voter.
	StepPromote
	// StepTransfer transfers leadership to Replica.
	StepTransfer
	// StepDemote makes Replica a non-voter.
	StepDemote
	// StepRemove removes Replica from the configuration.
	StepRemove
	// StepSplit moves half of the shard's objects to a new shard. Next never returns it.
	StepSplit
)

// String returns the kind as logs show it.
func (k StepKind) String() string {
	names := [...]string{"none", "wait", "lost", "add_nonvoter", "promote", "transfer", "demote", "remove", "split"}
	if int(k) >= len(names) {
		return fmt.Sprintf("step(%d)", k)
	}
	return names[k]
}

// Step is one change to a Raft group, or the reason why there is none.
type Step struct {
	Kind    StepKind
	Node    NodeID    // empty for StepNone, StepWait, StepLost and StepSplit
	Replica ReplicaID // empty for these and StepAddNonvoter
}

// Next returns the next change that moves a group to the wanted nodes. The first wanted node is the
// preferred owner. If three or more nodes are wanted, all become voters. Otherwise only the
// preferred owner does.
//
// These guarantees hold for any input, regardless of the order of replicas:
//
//   - A change requires a leader, a healthy quorum and no change in progress, and preserves a
//     healthy quorum.
//   - The leader is never removed or demoted.
//   - Only a healthy, caught-up replica is promoted or made leader.
//   - A group gains a second voter only if a third is also ready, or if leadership must move to the
//     preferred owner. A group with two healthy voters immediately grows to three or shrinks to
//     one.
//
// The steps converge to the wanted group once all its replicas are ready.
func Next(group Group, wanted []NodeID) Step {
	if len(wanted) == 0 {
		return Step{Kind: StepWait}
	}
	voters := group.voters()
	if !hasQuorum(voters, func(r Replica) bool { return !r.DiskLost }) {
		return Step{Kind: StepLost}
	}
	leads := func(r Replica) bool { return r.ID == group.Leader }
	if group.Busy || !slices.ContainsFunc(voters, leads) || !hasQuorum(voters, func(r Replica) bool { return r.Healthy }) {
		return Step{Kind: StepWait}
	}
	p := newStepPlanner(group, wanted)
	if len(voters) == 2 {
		if s := p.leaveTwoVoters(); s.Kind != StepNone {
			return s
		}
	}
	for _, rule := range []func() Step{p.dropNonvoter, p.addNonvoter, p.promote, p.transfer, p.retire} {
		if s := rule(); s.Kind != StepNone {
			return s
		}
	}
	if p.converged() {
		return Step{}
	}
	return Step{Kind: StepWait}
}

// stepPlanner holds the inputs of Next. Its rules return StepNone if they do not apply.
type stepPlanner struct {
	group  Group
	voters []Replica // current voters
	wanted []NodeID
	target []NodeID // wanted voters, preferred owner first
}

func newStepPlanner(group Group, wanted []NodeID) *stepPlanner {
	target := wanted[:1]
	if len(wanted) >= ReplicationFactor {
		target = wanted
	}
	return &stepPlanner{group: group, voters: group.voters(), wanted: wanted, target: target}
}

// leaveTwoVoters grows or shrinks a group of two voters, which would stop if either voter failed.
func (p *stepPlanner) leaveTwoVoters() Step {
	if s := p.promote(); s.Kind != StepNone && len(p.target) >= ReplicationFactor {
		return s
	}
	other := p.voters[0]
	if other.ID == p.group.Leader {
		other = p.voters[1]
	}
	if len(p.target) == 1 && other.Node == p.target[0] && other.ready() {
		return Step{StepTransfer, other.Node, other.ID}
	}
	return p.drop(other)
}

// dropNonvoter removes an unwanted non-voter, which is always safe.
func (p *stepPlanner) dropNonvoter() Step {
	for _, r := range p.sortedReplicas() {
		if !r.Voter && !p.keeps(r, p.wanted) {
			return Step{StepRemove, r.Node, r.ID}
		}
	}
	return Step{}
}

// addNonvoter adds a missing replica. It does not wait for replicas that were added earlier, so all
// new replicas catch up in parallel.
func (p *stepPlanner) addNonvoter() Step {
	for _, node := range p.wanted {
		if _, ok := p.group.replicaOn(node); !ok && !p.group.DeferAdds {
			return Step{Kind: StepAddNonvoter, Node: node}
		}
	}
	return Step{}
}

// promote makes a ready replica a voter. This preserves a healthy quorum: the group gains one
// healthy voter, and the quorum size grows by at most one.
func (p *stepPlanner) promote() Step {
	var ready []Replica
	for _, node := range p.target {
		if r, ok := p.group.replicaOn(node); ok && !r.Voter && r.ready() {
			ready = append(ready, r)
		}
	}
	switch {
	case len(ready) == 0:
		return Step{}
	case len(p.target) >= ReplicationFactor && len(p.voters) == 1 && len(ready) == 1:
		return Step{} // wait for a second ready replica, or the group would be left with two voters
	case len(p.voters) > max(len(p.target), ReplicationFactor):
		return Step{} // retire a replaced voter first
	}
	return Step{StepPromote, ready[0].Node, ready[0].ID}
}

// transfer makes the preferred owner the leader.
func (p *stepPlanner) transfer() Step {
	owner, ok := p.group.replicaOn(p.target[0])
	if !ok || owner.ID == p.group.Leader || !owner.Voter || !owner.ready() {
		return Step{}
	}
	return Step{StepTransfer, owner.Node, owner.ID}
}

// retire demotes or removes a surplus voter. A group shrinks from three voters to one only after
// the preferred owner has become leader. This minimizes the time spent with two voters.
func (p *stepPlanner) retire() Step {
	if len(p.voters) <= len(p.target) {
		return Step{}
	}
	owner, ok := p.group.replicaOn(p.target[0])
	if len(p.voters) <= ReplicationFactor && len(p.target) == 1 && (!ok || owner.ID != p.group.Leader) {
		return Step{}
	}
	leaderGoes := false
	for _, r := range p.surplus() {
		if r.ID == p.group.Leader {
			leaderGoes = true
			continue
		}
		if p.safeWithout(r) {
			return p.drop(r)
		}
	}
	if leaderGoes {
		return p.transferToAny()
	}
	return Step{}
}

// transferToAny moves leadership to any wanted voter that is ready. It is used when the leader must
// be retired but the preferred owner cannot take over yet.
func (p *stepPlanner) transferToAny() Step {
	for _, node := range p.target {
		if r, ok := p.group.replicaOn(node); ok && r.Voter && r.ready() {
			return Step{StepTransfer, r.Node, r.ID}
		}
	}
	return Step{}
}

// surplus returns the unwanted voters. Those that lost their disk come first, then unhealthy ones.
func (p *stepPlanner) surplus() []Replica {
	var surplus []Replica
	for _, r := range p.sortedReplicas() {
		if r.Voter && !p.keeps(r, p.target) {
			surplus = append(surplus, r)
		}
	}
	slices.SortStableFunc(surplus, func(a, b Replica) int {
		return cmp.Or(btoi(b.DiskLost)-btoi(a.DiskLost), btoi(a.Healthy)-btoi(b.Healthy))
	})
	return surplus
}

// safeWithout reports whether the other voters have a healthy quorum.
func (p *stepPlanner) safeWithout(gone Replica) bool {
	rest := slices.DeleteFunc(slices.Clone(p.voters), func(r Replica) bool { return r.ID == gone.ID })
	return hasQuorum(rest, func(r Replica) bool { return r.Healthy })
}

// drop demotes a voter if its replica is still wanted, and removes it otherwise.
func (p *stepPlanner) drop(r Replica) Step {
	if p.keeps(r, p.wanted) {
		return Step{StepDemote, r.Node, r.ID}
	}
	return Step{StepRemove, r.Node, r.ID}
}

// keeps reports whether r is the usable replica on one of the given nodes.
func (p *stepPlanner) keeps(r Replica, nodes []NodeID) bool {
	kept, ok := p.group.replicaOn(r.Node)
	return ok && kept.ID == r.ID && slices.Contains(nodes, r.Node)
}

func (p *stepPlanner) converged() bool {
	if len(p.group.Replicas) != len(p.wanted) || len(p.voters) != len(p.target) {
		return false
	}
	for _, node := range p.target {
		if r, ok := p.group.replicaOn(node); !ok || !r.Voter {
			return false
		}
	}
	owner, _ := p.group.replicaOn(p.target[0])
	return owner.ID == p.group.Leader
}

func (p *stepPlanner) sortedReplicas() []Replica {
	return slices.SortedFunc(slices.Values(p.group.Replicas), func(a, b Replica) int { return cmp.Compare(a.ID, b.ID) })
}
