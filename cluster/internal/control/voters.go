package control

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// The control group has 5, 3 or 1 voters: the most that the number of nodes allows.
const (
	largeClusterVoters = 5
	smallClusterVoters = 3
)

// voterCandidate describes a node and its replica of the control group.
type voterCandidate struct {
	id   raft.ServerID
	name string
	zone string
	// state is the node's state in the table, or table.Left if the table does not list the replica.
	state table.NodeState

	present  bool // in the configuration
	voter    bool
	healthy  bool
	caughtUp bool
}

func (n voterCandidate) ready() bool { return n.present && n.healthy && n.caughtUp }

// nextStep returns the next change to the control group's configuration, or StepNone if none is
// needed or possible. Every node becomes a member, and chooseVoters selects the voters. No step
// leaves the group without a healthy quorum. A group grows from one voter to three only after both
// new replicas have caught up.
func nextStep(nodes []voterCandidate, leader raft.ServerID) (placement.StepKind, raft.ServerID) {
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b voterCandidate) int { return cmp.Compare(a.id, b.id) })
	target := chooseVoters(nodes, leader)
	voters := 0
	for _, n := range nodes {
		voters += btoi(n.voter)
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
		if !slices.ContainsFunc(nodes, func(n voterCandidate) bool { return n.id == id && n.voter }) {
			missing++
		}
	}
	waits := voters == 1 && len(target) >= smallClusterVoters && len(promotable) < 2
	if len(promotable) > 0 && !waits && voters < max(len(target), smallClusterVoters)+1 {
		return placement.StepPromote, promotable[0]
	}
	if missing > 0 && voters <= len(target) && !slices.ContainsFunc(nodes,
		func(n voterCandidate) bool { return n.voter && n.state == table.Left }) {
		return placement.StepWait, ""
	}
	return retireVoter(nodes, target, leader)
}

// retireVoter returns a step that demotes or removes one voter that is not in the target set. It
// picks voters on departed nodes first, then unhealthy voters. If it picks the leader, it returns a
// leadership transfer instead.
func retireVoter(nodes []voterCandidate, target []raft.ServerID, leader raft.ServerID) (placement.StepKind, raft.ServerID) {
	var surplus []voterCandidate
	for _, n := range nodes {
		if n.voter && !slices.Contains(target, n.id) {
			surplus = append(surplus, n)
		}
	}
	slices.SortStableFunc(surplus, func(a, b voterCandidate) int {
		return cmp.Or(btoi(b.state == table.Left)-btoi(a.state == table.Left), btoi(a.healthy)-btoi(b.healthy))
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
				healthy += btoi(n.healthy)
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
func chooseVoters(nodes []voterCandidate, leader raft.ServerID) []raft.ServerID {
	var eligible []voterCandidate
	for _, n := range nodes {
		if n.state == table.In {
			eligible = append(eligible, n)
		}
	}
	want := 1
	switch {
	case len(eligible) >= largeClusterVoters:
		want = largeClusterVoters
	case len(eligible) >= smallClusterVoters:
		want = smallClusterVoters
	}
	zones := make(map[string]int)
	var target []raft.ServerID
	for len(target) < min(want, len(eligible)) {
		best := -1
		for i, n := range eligible {
			if slices.Contains(target, n.id) {
				continue
			}
			if best < 0 || rank(n, leader, zones).above(rank(eligible[best], leader, zones)) {
				best = i
			}
		}
		target = append(target, eligible[best].id)
		zones[eligible[best].zone]++
	}
	return target
}

// voterRank holds the criteria of chooseVoters, most important first. Higher values are preferred.
type voterRank [4]int

func (p voterRank) above(other voterRank) bool {
	return slices.Compare(p[:], other[:]) > 0
}

func rank(n voterCandidate, leader raft.ServerID, zones map[string]int) voterRank {
	return voterRank{btoi(n.id == leader), btoi(n.voter && n.healthy), btoi(n.healthy), -zones[n.zone]}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// members merges the table's nodes with the control group's configuration.
func members(t *table.Table, replicas []raftlib.ReplicaReport) ([]voterCandidate, error) {
	byID := make(map[raft.ServerID]voterCandidate)
	for name, node := range t.Nodes {
		replica, err := node.Replica(name)
		if err != nil {
			return nil, err
		}
		byID[replica.ServerID()] = voterCandidate{id: replica.ServerID(), name: name, zone: node.Zone, state: node.State}
	}
	for _, r := range replicas {
		n, ok := byID[r.ID]
		if !ok {
			replica, err := replica.Parse(r.ID)
			if err != nil {
				return nil, err
			}
			n = voterCandidate{id: r.ID, name: replica.Node, state: table.Left}
		}
		n.present = true
		n.voter = r.Voter
		n.healthy = r.Healthy
		n.caughtUp = r.CaughtUp
		byID[r.ID] = n
	}
	return slices.Collect(maps.Values(byID)), nil
}
