package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// A node is busy if it was above placement.BusyRatio in each of the last loadPeriods periods. A
	// period lasts from one round to the first round at least loadPeriod later.
	loadPeriod  = 30 * time.Second
	loadPeriods = 4
	// minBusyLoad keeps a nearly idle cluster still, because a handover restarts the shard's objects.
	minBusyLoad = 0.1
	// moveCooldown is how long a shard stays with the owner that it got because of load.
	moveCooldown = 10 * time.Minute
)

// Load is the work that a node has done as an owner. A load of 1 is one second of work per second,
// which is about one processor.
type Load struct {
	// Shards is the total work since the node started, by shard.
	Shards map[placement.ShardID]time.Duration `json:"shards,omitempty"`
	// Object names the object that has recently had the highest load, and ObjectLoad is that load.
	Object     string  `json:"object,omitempty"`
	ObjectLoad float64 `json:"object_load,omitempty"`
}

// BusyNode is a node that has been much busier than the mean for two minutes, and that no handover
// can relieve. Its JSON encoding is stable.
type BusyNode struct {
	Node placement.NodeID `json:"node"`
	// Ratio is the node's load divided by the mean load of the nodes that hold replicas.
	Ratio float64 `json:"ratio"`
	// Object is the object, as class/name, that causes at least half of the node's load. It is empty
	// if there is none.
	Object string `json:"object"`
}

// loadBalancer measures the load of each shard, and chooses preferred owners by it. The load belongs to
// the shard, so its history remains valid after a handover.
type loadBalancer struct {
	reports map[string]Load // by node, of the last round
	began   time.Time       // of the current period
	work    []time.Duration // by shard, in the current period
	periods [][]float64     // the load by shard in the last complete periods, oldest first
	moved   []time.Time     // by shard: when balancing last changed its owner
	busy    []BusyNode      // as of the last complete period
}

func newLoadBalancer(shards int, now time.Time) *loadBalancer {
	return &loadBalancer{began: now, work: make([]time.Duration, shards), moved: make([]time.Time, shards)}
}

// observe adds the reports of a round, and reports whether that completes a period. A node's work is
// counted only between two consecutive rounds in which it has reported.
func (b *loadBalancer) observe(reports map[string]Load, now time.Time) (complete bool) {
	for node, report := range reports {
		last, known := b.reports[node]
		for shard, total := range report.Shards {
			if known && int(shard) < len(b.work) {
				b.work[shard] += max(total-last.Shards[shard], 0) // the total falls if the node restarts
			}
		}
	}
	b.reports = reports
	elapsed := now.Sub(b.began)
	if elapsed < loadPeriod {
		return false
	}
	load := make([]float64, len(b.work))
	for shard, work := range b.work {
		load[shard] = work.Seconds() / elapsed.Seconds()
	}
	b.periods = append(b.periods[max(0, len(b.periods)+1-loadPeriods):], load)
	b.began, b.busy = now, nil
	clear(b.work)
	return true
}

// balance returns a placement that relieves the busy nodes of wanted as far as possible, without
// changing its replica sets. It records the nodes that it cannot relieve.
func (b *loadBalancer) balance(wanted [][]placement.NodeID, now time.Time) [][]placement.NodeID {
	b.busy = nil
	// In a two-node cluster, a handover would also change the only voter.
	small := func(set []placement.NodeID) bool { return len(set) < placement.ReplicationFactor }
	if len(b.periods) < loadPeriods || slices.ContainsFunc(wanted, small) {
		return wanted
	}
	load := make([]float64, len(wanted))
	for _, period := range b.periods {
		for shard := range load {
			load[shard] += period[shard] / loadPeriods
		}
	}
	rested := func(shard placement.ShardID) bool { return now.Sub(b.moved[shard]) >= moveCooldown }
	nodes, mean := placement.NodeLoads(wanted, load)
	busiestFirst := func(x, y placement.NodeID) int { return cmp.Or(cmp.Compare(nodes[y], nodes[x]), cmp.Compare(x, y)) }
	result := wanted
	for _, node := range slices.SortedFunc(maps.Keys(nodes), busiestFirst) {
		if !b.isBusy(node, result) {
			continue
		}
		if next := placement.Relieve(node, result, load, rested); next != nil {
			result = next
		} else if placement.Relieve(node, result, load, func(placement.ShardID) bool { return true }) == nil {
			busy := BusyNode{Node: node, Ratio: nodes[node] / mean}
			if report := b.reports[string(node)]; report.ObjectLoad >= nodes[node]/2 {
				busy.Object = report.Object
			}
			b.busy = append(b.busy, busy)
		}
	}
	for shard := range result {
		if result[shard][0] != wanted[shard][0] {
			b.moved[shard] = now
		}
	}
	return result
}

// rebalance is balance for a placement whose owners were all chosen anew, without regard to load.
func (b *loadBalancer) rebalance(wanted [][]placement.NodeID, now time.Time) [][]placement.NodeID {
	clear(b.moved)
	wanted = b.balance(wanted, now)
	b.busy = nil // the nodes do not own these shards yet
	return wanted
}

func (b *loadBalancer) isBusy(node placement.NodeID, wanted [][]placement.NodeID) bool {
	for _, load := range b.periods {
		if nodes, mean := placement.NodeLoads(wanted, load); nodes[node] <= max(placement.BusyRatio*mean, minBusyLoad) {
			return false
		}
	}
	return true
}

// balanceLoad changes preferred owners once per period. It waits while shards move or a member cannot
// take any, because the preferred owners are then not the actual ones.
func (rb *Rebalancer) balanceLoad(progress *RebalanceProgress) error {
	t, b := rb.group.Table(), rb.state.load
	unavailable := func(m placement.Member) bool { return !rb.state.eligible[string(m.ID)] }
	if rb.cfg.IgnoreLoad || len(b.work) != len(t.Shards) || !b.observe(rb.state.loads, time.Now()) ||
		!progress.Settled || slices.ContainsFunc(t.Members(), unavailable) {
		return nil
	}
	c := placeShards(t, b.balance(t.Wanted(), time.Now()))
	if len(c.Shards) == 0 {
		return nil
	}
	progress.Settled = false
	rb.log.Info("handing shards over to balance the load", "shards", len(c.Shards))
	return rb.group.propose(table.Command{Place: c})
}
