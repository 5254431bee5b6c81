package control

import (
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// knowledge is what a control leader has found out beyond the table. The next leader
// finds it out again.
type knowledge struct {
	reports // of this look

	at     group.Look           // the present one
	alive  map[string]bool      // nodes that gossip sees at this look
	gone   map[string]time.Time // nodes that are not alive, since when
	fresh  map[uint64]bool      // numbers of replicas of which no owner has been told yet
	placed string               // the nodes over which the shards were spread last
}

// newKnowledge returns that of a leader who has just been elected in that term.
func newKnowledge(term uint64) knowledge {
	return knowledge{
		at: group.Look{Term: term, Number: 1}, gone: make(map[string]time.Time), fresh: make(map[uint64]bool), reports: newReports(),
	}
}

// see notes which nodes of the table are alive now.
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

// Report is what a node says at a look.
type Report struct {
	// Owned are the shards that the node owns, and those that it holds and of which it
	// knows no leader.
	Owned []group.Report
	// Lost are the numbers of its replicas that are no good any more, Stopped of those that
	// wait for an operator and shall get neither vote nor leadership.
	Lost    []uint64
	Stopped []uint64
	// Draining says that it shall get no leadership any more.
	Draining     bool
	FeatureLevel int // the newest that it can read
}

// Owned is the report of a shard with the node that it is from.
type Owned struct {
	Node   string
	Report group.Report
}

// Newer reports whether o says more than another report of the same shard: of two who say
// that they own it the later ownership counts, and of those who know no owner the newest
// configuration.
func (o Owned) Newer(than Owned) bool {
	if o.Report.Ownership != than.Report.Ownership {
		return o.Report.Ownership > than.Report.Ownership
	}
	return o.Report.Configuration > than.Report.Configuration
}

// reports is what the nodes have said at one look.
type reports struct {
	owned   map[placement.ShardID]Owned
	lost    map[uint64]bool // numbers of replicas that are no good any more
	stopped map[uint64]bool // numbers of replicas that take part no more, but are whole
	willing map[string]bool // nodes that say that they may get a leadership
	levels  map[string]int  // the newest feature level that each node reads, of those that have said it
}

func newReports() reports {
	return reports{
		owned: make(map[placement.ShardID]Owned), lost: make(map[uint64]bool), stopped: make(map[uint64]bool),
		willing: make(map[string]bool), levels: make(map[string]int),
	}
}

// add takes what a node has said.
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

// group puts the owner's report into the terms of placement. What is on a node that
// drains, or does not say whether it does, does not count as ready for anything: one
// that stops is not asked any more once it has left the gossip, and its replicas
// answer until the end.
func (r *reports) group(t *table.Table, report group.Report) placement.Group {
	g := placement.Group{Leader: placement.ReplicaID(report.Leader), Busy: report.Busy}
	for _, have := range report.Replicas {
		id, err := replica.Parse(have.ID)
		if err != nil {
			continue // no replica of ours
		}
		g.Replicas = append(g.Replicas, placement.Replica{
			ID: placement.ReplicaID(have.ID), Node: placement.NodeID(id.Node), Voter: have.Voter,
			Healthy: have.Healthy, CaughtUp: have.CaughtUp && r.willing[id.Node] && !r.stopped[id.Number],
			DiskLost: r.lost[id.Number] || t.Lost(report.Shard, id),
		})
	}
	return g
}
