package control

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Voters of the control group: so many as can be of this list.
const (
	manyVoters = 5 // from so many nodes on
	someVoters = 3
)

// member is what the control leader knows about a node and its replica of
// the control group.
type member struct {
	id   raft.ServerID // as the table has it, or as the configuration has one that the table has not
	name string
	zone string
	// state of the node; Left for a replica that the table does not have.
	state table.State

	present  bool // in the configuration
	voter    bool
	healthy  bool
	caughtUp bool
}

func (n member) ready() bool { return n.present && n.healthy && n.caughtUp }

// nextStep returns the next change of the control group's configuration: every
// node is a member, 3 of them voters, 5 from 5 nodes on. StepNone: it is as it
// should be, or nothing can be done now. leader is this node's replica. No step
// leaves the healthy voters without a majority; from one voter the group goes to
// three only when both newcomers have caught up.
func nextStep(nodes []member, leader raft.ServerID) (placement.StepKind, raft.ServerID) {
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b member) int { return cmp.Compare(a.id, b.id) })
	target := chooseVoters(nodes, leader)
	voters := 0
	for _, n := range nodes {
		voters += truth(n.voter)
		if n.present && !n.voter && n.state == table.Left {
			return placement.StepRemove, n.id
		}
		if !n.present && n.state != table.Left {
			return placement.StepAddNonvoter, n.id
		}
	}
	var promotable []raft.ServerID
	for _, n := range nodes {
		if n.present && !n.voter && slices.Contains(target, n.id) && n.ready() {
			promotable = append(promotable, n.id)
		}
	}
	missing := 0
	for _, id := range target {
		if !slices.ContainsFunc(nodes, func(n member) bool { return n.id == id && n.voter }) {
			missing++
		}
	}
	waits := voters == 1 && len(target) >= someVoters && len(promotable) < 2
	if len(promotable) > 0 && !waits && voters < max(len(target), someVoters)+1 {
		return placement.StepPromote, promotable[0]
	}
	if missing > 0 && voters <= len(target) && !slices.ContainsFunc(nodes,
		func(n member) bool { return n.voter && n.state == table.Left }) {
		return placement.StepWait, ""
	}
	return retire(nodes, target, leader)
}

// retire takes the vote from a voter that shall have none, those first
// that are of least use. The leader hands over before.
func retire(nodes []member, target []raft.ServerID, leader raft.ServerID) (placement.StepKind, raft.ServerID) {
	var surplus []member
	for _, n := range nodes {
		if n.voter && !slices.Contains(target, n.id) {
			surplus = append(surplus, n)
		}
	}
	slices.SortStableFunc(surplus, func(a, b member) int {
		return cmp.Or(truth(b.state == table.Left)-truth(a.state == table.Left), truth(a.healthy)-truth(b.healthy))
	})
	for _, gone := range surplus {
		if gone.id == leader {
			for _, n := range nodes {
				if n.voter && n.id != leader && slices.Contains(target, n.id) && n.ready() {
					return placement.StepTransfer, n.id
				}
			}
			continue
		}
		rest, healthy := 0, 0
		for _, n := range nodes {
			if n.voter && n.id != gone.id {
				rest++
				healthy += truth(n.healthy)
			}
		}
		if healthy <= rest/2 {
			continue
		}
		if gone.state == table.Left {
			return placement.StepRemove, gone.id
		}
		return placement.StepDemote, gone.id
	}
	return placement.StepNone, ""
}

// chooseVoters chooses who shall vote: a node that votes stays a voter, unless it is gone;
// newcomers come from zones of which there are fewest.
func chooseVoters(nodes []member, leader raft.ServerID) []raft.ServerID {
	var fit []member
	for _, n := range nodes {
		if n.state == table.In {
			fit = append(fit, n)
		}
	}
	want := 1
	switch {
	case len(fit) >= manyVoters:
		want = manyVoters
	case len(fit) >= someVoters:
		want = someVoters
	}
	zones := make(map[string]int)
	var target []raft.ServerID
	for len(target) < min(want, len(fit)) {
		best := -1
		for i, n := range fit {
			if slices.Contains(target, n.id) {
				continue
			}
			if best < 0 || rank(n, leader, zones).above(rank(fit[best], leader, zones)) {
				best = i
			}
		}
		target = append(target, fit[best].id)
		zones[fit[best].zone]++
	}
	return target
}

// preference orders candidates for a vote; the first difference decides.
type preference [4]int

func (p preference) above(other preference) bool {
	return slices.Compare(p[:], other[:]) > 0
}

func rank(n member, leader raft.ServerID, zones map[string]int) preference {
	return preference{truth(n.id == leader), truth(n.voter && n.healthy), truth(n.healthy), -zones[n.zone]}
}

func truth(b bool) int {
	if b {
		return 1
	}
	return 0
}
