package control

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// rebalancerTermState is the rebalancer's in-memory state for one term. A new leader rebuilds it.
type rebalancerTermState struct {
	roundReports // of the current round

	round     group.RebalanceRound // the current round
	alive     map[string]bool      // by node: whether gossip saw it alive in this round
	downSince map[string]time.Time
	fresh     map[uint64]bool // numbers of new replicas that no owner has reported yet
	placed    placementInputs // for which the placement was last computed
	load      *loadBalancer
	copies    copyScheduler
}

type placementInputs struct {
	members string
	shards  int
}

func newLeaderState(term uint64) rebalancerTermState {
	return rebalancerTermState{
		round: group.RebalanceRound{Term: term, Number: 1}, downSince: make(map[string]time.Time),
		fresh: make(map[uint64]bool), roundReports: newRoundReports(),
	}
}

func (s *rebalancerTermState) updateLiveness(t *table.Table, isAlive func(name string, node table.Node) bool, now time.Time) {
	s.alive = make(map[string]bool, len(t.Nodes))
	for name, node := range t.Nodes {
		s.alive[name] = isAlive(name, node)
	}
	for name := range s.downSince {
		if s.alive[name] {
			delete(s.downSince, name)
		}
	}
	for name, alive := range s.alive {
		if _, seen := s.downSince[name]; !alive && !seen {
			s.downSince[name] = now
		}
	}
}

// NodeReport is a node's response in a rebalancer round.
type NodeReport struct {
	// Owned has a report for each replica on the node that either owns its shard or knows no
	// leader.
	Owned []group.MembershipReport
	// Lost lists the replicas that lost data. Stopped lists replicas whose state machine
	// failed. Stopped replicas must not be promoted or made leader until an operator repairs them.
	Lost    []table.ReplicaKey
	Stopped []table.ReplicaKey
	// Draining means that the node must not receive leadership.
	Draining     bool
	FeatureLevel int // highest level that the node supports
	Load         Load
}

// ShardReport is the report of one shard together with its sender.
type ShardReport struct {
	Node   string
	Report group.MembershipReport
}

// Newer reports whether o supersedes another report of the same shard. The higher ownership epoch
// wins, then the higher configuration index.
func (o ShardReport) Newer(than ShardReport) bool {
	if o.Report.Ownership != than.Report.Ownership {
		return o.Report.Ownership > than.Report.Ownership
	}
	return o.Report.Configuration > than.Report.Configuration
}

type roundReports struct {
	owned    map[placement.ShardID]ShardReport
	lost     map[table.ReplicaKey]bool
	stopped  map[table.ReplicaKey]bool
	eligible map[string]bool // nodes that responded and are not draining
	levels   map[string]int  // supported feature level by node
	loads    map[string]Load // by node
}

func newRoundReports() roundReports {
	return roundReports{
		owned: make(map[placement.ShardID]ShardReport), lost: make(map[table.ReplicaKey]bool), stopped: make(map[table.ReplicaKey]bool),
		eligible: make(map[string]bool), levels: make(map[string]int), loads: make(map[string]Load),
	}
}

func (r *roundReports) add(node string, nodeReport NodeReport) {
	for _, report := range nodeReport.Owned {
		next := ShardReport{Node: node, Report: report}
		if now, ok := r.owned[report.Shard]; !ok || next.Newer(now) {
			r.owned[report.Shard] = next
		}
	}
	r.eligible[node] = !nodeReport.Draining
	r.levels[node] = nodeReport.FeatureLevel
	r.loads[node] = nodeReport.Load
	for _, key := range nodeReport.Lost {
		r.lost[key] = true
	}
	for _, key := range nodeReport.Stopped {
		r.stopped[key] = true
	}
}

// placementGroup converts a report for placement.Next. A replica does not count as caught up if its
// node is draining or sent no report. The second case covers a stopping node that has left gossip:
// the rebalancer no longer polls it, but its replicas still respond to Raft.
func (r *roundReports) placementGroup(t *table.Table, report group.MembershipReport) placement.Group {
	g := placement.Group{Leader: placement.ReplicaID(report.Leader), Busy: report.Busy}
	for _, have := range report.Replicas {
		id, err := replica.Parse(have.ID)
		if err != nil {
			continue
		}
		key := table.ReplicaKey{Shard: report.Shard, Number: id.Number}
		g.Replicas = append(g.Replicas, placement.Replica{
			ID: placement.ReplicaID(have.ID), Node: placement.NodeID(id.Node), Voter: have.Voter,
			Healthy: have.Healthy, CaughtUp: have.CaughtUp && r.eligible[id.Node] && !r.stopped[key],
			DiskLost: r.lost[key] || t.ReplicaLost(report.Shard, id),
		})
	}
	return g
}

// diffReplicas compares a shard's replicas in the table with its Raft configuration. It returns the
// numbers of the replicas to delete from the table. If the step adds a replica that is already in
// the table, the second result is that replica's number; otherwise it is 0.
func (s *rebalancerTermState) diffReplicas(shard table.Shard, r group.MembershipReport, step placement.Step,
	gone func(table.Replica) bool,
) (drops []uint64, waiting uint64, err error) {
	for _, replica := range shard.Replicas {
		id, err := replica.ID()
		if err != nil {
			return nil, 0, err
		}
		present := slices.ContainsFunc(r.Replicas, func(have raftlib.ReplicaReport) bool { return have.ID == id.ServerID() })
		switch {
		case present && s.lost[table.ReplicaKey{Shard: r.Shard, Number: replica.Number}] && step.Kind != placement.StepLost:
			drops = append(drops, replica.Number) // lets the same node host a replacement replica
		case present:
		case s.fresh[replica.Number] && step.Kind == placement.StepAddNonvoter && string(step.Node) == replica.Node && !gone(replica):
			waiting = replica.Number
		default:
			delete(s.fresh, replica.Number)
			drops = append(drops, replica.Number)
		}
	}
	return drops, waiting, nil
}
