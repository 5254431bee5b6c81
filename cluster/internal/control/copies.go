package control

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// copyWindow is the total size of a node's copies at which it starts no further one. A large shard is
	// therefore copied alone, and small ones together.
	copyWindow = 16 << 20
	// copyPatience is how long a copy that makes no progress holds up others.
	copyPatience = 30 * time.Second
)

// CopyProgress estimates how much data has been copied to new replicas; see cluster.RebalanceOverview.
type CopyProgress struct {
	CopiedBytes int64  `json:"copied_bytes"`
	TotalBytes  int64  `json:"total_bytes"`
	SecondsLeft *int64 `json:"seconds_left"`
}

// reportedShard is a shard whose owner has reported in this round.
type reportedShard struct {
	ShardReport

	group  placement.Group // has the replicas of the report, in the same order
	wanted []placement.NodeID
	step   *placement.Step
}

// missing returns by how many the shard's usable replicas fall short. It is 0 for a shard that only moves.
func (s reportedShard) missing() int {
	n := len(s.wanted)
	for _, r := range s.group.Replicas {
		if r.Healthy && !r.DiskLost && (r.Voter || r.CaughtUp) {
			n--
		}
	}
	return max(n, 0)
}

// replicaCopy is the transfer of a shard's data to a replica, by a snapshot or from the log.
type replicaCopy struct {
	replica placement.ReplicaID
	to      placement.NodeID
	sent    int64
}

// copies returns the copies to live nodes that are under way.
func (s reportedShard) copies(alive map[string]bool) (all []replicaCopy) {
	for i, r := range s.group.Replicas {
		report := s.Report.Replicas[i]
		if alive[string(r.Node)] && !r.DiskLost && (report.Receiving || !r.Voter && !report.CaughtUp) {
			all = append(all, replicaCopy{replica: r.ID, to: r.Node, sent: report.Sent})
		}
	}
	return all
}

// absent returns the live nodes that should have a replica and have none. A node that is down, or that has
// joined during this round, gets none: all of its copies would start together when it appears.
func (s reportedShard) absent(alive map[string]bool) (nodes []placement.NodeID) {
	for _, node := range s.wanted {
		present := func(r placement.Replica) bool { return r.Node == node && !r.DiskLost }
		if alive[string(node)] && !slices.ContainsFunc(s.group.Replicas, present) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// shardBytes measures the unfinished copies of a shard, including those that have not started.
type shardBytes struct{ sent, left int64 }

func (s reportedShard) bytes(alive map[string]bool) (b shardBytes) {
	for _, c := range s.copies(alive) {
		sent := min(c.sent, s.Report.Bytes) // the stream is larger than the shard if the data compresses
		b.sent, b.left = b.sent+sent, b.left+s.Report.Bytes-sent
	}
	b.left += int64(len(s.absent(alive))) * s.Report.Bytes
	return b
}

// copyScheduler decides when new replicas are added, and measures their progress. The zero value is ready for use.
type copyScheduler struct {
	advances map[placement.ReplicaID]copyAdvance // of the copies under way

	// Since there was last nothing to copy.
	began  time.Time
	copied int64
	shards map[placement.ShardID]shardBytes
}

// copyAdvance is the farthest that a copy has come, and when. Repeated attempts do not advance it.
type copyAdvance struct {
	sent int64
	at   time.Time
}

// nodeTraffic holds the sizes of the copies that each node sends and receives.
type nodeTraffic struct{ sending, receiving map[placement.NodeID]int64 }

func newNodeTraffic() nodeTraffic {
	return nodeTraffic{sending: make(map[placement.NodeID]int64), receiving: make(map[placement.NodeID]int64)}
}

func (t nodeTraffic) add(s reportedShard, to placement.NodeID) {
	t.sending[placement.NodeID(s.Node)] += s.Report.Bytes
	t.receiving[to] += s.Report.Bytes
}

func (t nodeTraffic) admits(s reportedShard, to placement.NodeID) bool {
	return t.sending[placement.NodeID(s.Node)] < copyWindow && t.receiving[to] < copyWindow
}

// schedule replaces the steps that must wait for a copy, and returns the progress.
//
// Repairs start in the order of their urgency, and wait only for other repairs. A shard that merely
// moves waits for all copies of its two nodes, and for as long as any repair waits.
func (c *copyScheduler) schedule(shards []reportedShard, alive map[string]bool, now time.Time) *CopyProgress {
	shards = slices.SortedStableFunc(slices.Values(shards), func(a, b reportedShard) int { return cmp.Compare(b.missing(), a.missing()) })
	all, repairs := newNodeTraffic(), newNodeTraffic()
	count := func(s reportedShard, to placement.NodeID) {
		if all.add(s, to); s.missing() > 0 {
			repairs.add(s, to)
		}
	}
	advances, copying := make(map[placement.ReplicaID]copyAdvance), make(map[placement.ShardID]bool)
	for _, s := range shards {
		for _, running := range s.copies(alive) {
			last, ok := c.advances[running.replica]
			if !ok || running.sent > last.sent {
				last = copyAdvance{sent: running.sent, at: now}
			}
			if advances[running.replica] = last; now.Sub(last.at) < copyPatience {
				count(s, running.to)
				copying[s.Report.Shard] = true
			}
		}
	}
	c.advances = advances
	repairWaits := false
	for _, s := range shards {
		if s.step.Kind == placement.StepAddNonvoter {
			if absent, repair := s.absent(alive), s.missing() > 0; len(absent) > 0 {
				if to := absent[0]; repair && repairs.admits(s, to) || !repairWaits && all.admits(s, to) {
					s.step.Node = to
					count(s, to)
					continue
				}
				repairWaits = repairWaits || repair
			}
			s.group.DeferAdds = true
			*s.step = placement.Next(s.group, s.wanted)
		}
		if s.step.Kind == placement.StepTransfer && copying[s.Report.Shard] {
			*s.step = placement.Step{Kind: placement.StepWait} // a new owner would start the copy again
		}
	}
	return c.measure(shards, alive, now)
}

// measure updates the progress. A shard whose owner has not reported keeps its last figure.
func (c *copyScheduler) measure(shards []reportedShard, alive map[string]bool, now time.Time) *CopyProgress {
	if c.shards == nil {
		c.began, c.copied, c.shards = now, 0, make(map[placement.ShardID]shardBytes)
	}
	for _, s := range shards {
		// What is left understates the advance if the shard grows, and what was sent once a copy has ended.
		before, b := c.shards[s.Report.Shard], s.bytes(alive)
		c.copied += max(before.left-b.left, b.sent-before.sent, 0)
		c.shards[s.Report.Shard] = b
	}
	var left int64
	for _, b := range c.shards {
		left += b.left
	}
	if left == 0 {
		c.shards = nil
		return nil
	}
	p := &CopyProgress{CopiedBytes: c.copied, TotalBytes: c.copied + left}
	if c.copied > 0 {
		p.SecondsLeft = new(int64(math.Ceil(now.Sub(c.began).Seconds() * float64(left) / float64(c.copied))))
	}
	return p
}
