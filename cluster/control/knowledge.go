package control

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// leaderState is the rebalancer's in-memory state for one term. A new leader rebuilds it.
type knowledge struct {
	reports // of the current round

	at     group.Look      // the current round
	alive  map[string]bool // gossip state in this round
	gone   map[string]time.Time
	fresh  map[uint64]bool // numbers of new replicas that no owner has reported yet
	placed string          // the member list of the last placement
}

func newKnowledge(term uint64) knowledge {
	return knowledge{
		at: group.Look{Term: term, Number: 1}, gone: make(map[string]time.Time), fresh: make(map[uint64]bool), reports: newReports(),
	}
}

func (k *knowledge) see(t *table.Table, living func(name string, node table.Node) bool, now time.Time) {
	k.alive = make(map[string]bool, len(t.Nodes))
	for name, node := range t.Nodes {
		k.alive[name] = living(name, node)
	}
	for name := range k.gone {
		if k.alive[name] {
			delete(k.gone, name)
		}
	}
	for name, alive := range k.alive {
		if _, seen := k.gone[name]; !alive && !seen {
			k.gone[name] = now
		}
	}
}

// Report is a node's response in a rebalancer round.
type Report struct {
	// Owned describes the node's replicas that own their shard or know no leader.
	Owned []group.Report
	// Lost lists the numbers of replicas that lost data. Stopped lists replicas that need an
	// operator and must not be promoted or made leader.
	Lost    []uint64
	Stopped []uint64
	// Draining means that the node must not receive leadership.
	Draining     bool
	FeatureLevel int // highest level that the node supports
}

// ShardReport is the report of one shard together with its sender.
type Owned struct {
	Node   string
	Report group.Report
}

// Newer reports whether o supersedes another report of the same shard. The higher ownership epoch
// wins, then the higher configuration index.
func (o Owned) Newer(than Owned) bool {
	if o.Report.Ownership != than.Report.Ownership {
		return o.Report.Ownership > than.Report.Ownership
	}
	return o.Report.Configuration > than.Report.Configuration
}

// roundReports aggregates the reports of one round.
type reports struct {
	owned   map[placement.ShardID]Owned
	lost    map[uint64]bool // by replica number
	stopped map[uint64]bool // by replica number
	willing map[string]bool // nodes that responded and are not draining
	levels  map[string]int  // supported feature level by node
}

func newReports() reports {
	return reports{
		owned: make(map[placement.ShardID]Owned), lost: make(map[uint64]bool), stopped: make(map[uint64]bool),
		willing: make(map[string]bool), levels: make(map[string]int),
	}
}

func (r *reports) add(node string, said Report) {
	for _, report := range said.Owned {
		next := Owned{Node: node, Report: report}
		if now, ok := r.owned[report.Shard]; !ok || next.Newer(now) {
			r.owned[report.Shard] = next
		}
	}
	r.willing[node] = !said.Draining
	r.levels[node] = said.FeatureLevel
	for _, number := range said.Lost {
		r.lost[number] = true
	}
	for _, number := range said.Stopped {
		r.stopped[number] = true
	}
}

// placementGroup converts a report for placement.Next. A replica does not count as caught up if its
// node is draining or did not report: a stopping node is not polled once it has left gossip,
// although its replicas still respond.
func (r *reports) group(t *table.Table, report group.Report) placement.Group {
	g := placement.Group{Leader: placement.ReplicaID(report.Leader), Busy: report.Busy}
	for _, have := range report.Replicas {
		id, err := replica.Parse(have.ID)
		if err != nil {
			continue
		}
		g.Replicas = append(g.Replicas, placement.Replica{
			ID: placement.ReplicaID(have.ID), Node: placement.NodeID(id.Node), Voter: have.Voter,
			Healthy: have.Healthy, CaughtUp: have.CaughtUp && r.willing[id.Node] && !r.stopped[id.Number],
			DiskLost: r.lost[id.Number] || t.Lost(report.Shard, id),
		})
	}
	return g
}
