package control

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// The control group has 5, 3 or 1 voters: the most that the number of nodes allows.
const (
	manyVoters = 5
	someVoters = 3
)

// member describes a node and its replica of the control group.
type member struct {
	id   raft.ServerID
	name string
	zone string
	// state is Left for a replica that is not in the table.
	state table.State

	present  bool // in the configuration
	voter    bool
	healthy  bool
	caughtUp bool
}

func (n member) ready() bool { return n.present && n.healthy && n.caughtUp }

// nextStep returns the next change to the control group's configuration, or StepNone if none is
// needed or possible. Every node becomes a member, and chooseVoters selects the voters. No step
// leaves the group without a healthy quorum, and a single voter grows to three only once both new
// replicas have caught up.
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

// retireVoter demotes or removes one surplus voter, preferring departed and then unhealthy ones. A
// surplus leader transfers leadership first.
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

// chooseVoters selects the target voters. It prefers the leader, then healthy voters, then healthy
// nodes, then the least represented zone.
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

// voterRank orders candidate voters lexicographically.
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
