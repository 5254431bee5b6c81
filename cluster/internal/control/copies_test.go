package control

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/placement"
)

const largeShard = 4 * copyWindow

// shardOf describes a shard whose nodes are letters. The first replica is the owner. A replica is a healthy
// voter, unless "!" marks it as down, "+" as a non-voter that has received half of a snapshot, or "=" as a
// non-voter that has caught up.
func shardOf(replicas, wanted string, bytes int64) reportedShard {
	s := reportedShard{ShardReport: ShardReport{Node: replicas[:1]}}
	s.Report.Bytes, s.group.Leader = bytes, placement.ReplicaID(replicas[:1])
	for _, node := range wanted {
		s.wanted = append(s.wanted, placement.NodeID(node))
	}
	for field := range strings.FieldsSeq(replicas) {
		node, mark := field[:1], field[1:]
		r := raftlib.ReplicaReport{
			ID: raft.ServerID(node), Voter: mark == "" || mark == "!", Healthy: mark != "!", CaughtUp: mark == "" || mark == "=", Receiving: mark == "+",
		}
		if r.Receiving {
			r.Sent = bytes / 2
		}
		s.Report.Replicas = append(s.Report.Replicas, r)
		s.group.Replicas = append(s.group.Replicas, placement.Replica{
			ID: placement.ReplicaID(node), Node: placement.NodeID(node), Voter: r.Voter, Healthy: r.Healthy, CaughtUp: r.CaughtUp,
		})
	}
	return s
}

// scheduleRound returns the step of each shard. Node x is down.
func scheduleRound(c *copyScheduler, now time.Time, shards ...reportedShard) (steps []string, _ *CopyProgress) {
	alive := make(map[string]bool)
	for _, node := range "abcdef" {
		alive[string(node)] = true
	}
	for i := range shards {
		s := &shards[i]
		s.Report.Shard, s.step = placement.ShardID(i), new(placement.Next(s.group, s.wanted))
	}
	progress := c.schedule(shards, alive, now)
	for _, s := range shards {
		steps = append(steps, strings.TrimSpace(fmt.Sprint(s.step.Kind, " ", s.step.Node)))
	}
	return steps, progress
}

func TestScheduleCopies(t *testing.T) {
	large := func(replicas, wanted string) reportedShard { return shardOf(replicas, wanted, largeShard) }
	const addD, addE, wait = "add_nonvoter d", "add_nonvoter e", "wait"
	for name, tt := range map[string]struct {
		shards []reportedShard
		want   []string
	}{
		"one large shard per receiver": {[]reportedShard{large("a b c", "abd"), large("b a c", "bad")}, []string{addD, wait}},
		"one large shard per sender":   {[]reportedShard{large("a b c", "abd"), large("a b c", "abe")}, []string{addD, wait}},
		"other nodes in parallel":      {[]reportedShard{large("a b c", "abd"), large("b a c", "bae")}, []string{addD, addE}},
		"small shards together":        {[]reportedShard{shardOf("a b c", "abd", 1000), shardOf("a b c", "abd", 1000)}, []string{addD, addD}},
		"a running copy counts":        {[]reportedShard{large("b a c", "bad"), large("a b c d+", "abd")}, []string{wait, wait}},
		"a repair goes first":          {[]reportedShard{large("a b c", "abd"), large("b a x!", "bad")}, []string{wait, addD}},
		"a repair joins a move":        {[]reportedShard{large("a b c d+", "abd"), large("b a x!", "bad")}, []string{wait, addD}},
		"the worst repair goes first":  {[]reportedShard{large("a b x!", "abd"), large("b", "bde")}, []string{wait, addD}},
		"a waiting repair stops moves": {
			[]reportedShard{large("c a b", "cae"), large("a b x! d+", "abd"), large("b a x!", "bad")}, []string{wait, wait, wait},
		},
		"other steps go on":         {[]reportedShard{large("a b c d=", "ade"), large("b a c e+", "bae")}, []string{"promote d", wait}},
		"no handover during a copy": {[]reportedShard{large("a b c e+", "bce"), large("a b c", "bac")}, []string{wait, "transfer b"}},
		"a dead node gets none":     {[]reportedShard{large("a b c", "abx"), large("b", "bxd")}, []string{wait, addD}},
		"a dead node holds up none": {[]reportedShard{large("a b c x+", "abx"), large("a b c", "abd")}, []string{wait, addD}},
	} {
		if got, _ := scheduleRound(new(copyScheduler), time.Now(), tt.shards...); !slices.Equal(got, tt.want) {
			t.Errorf("%s: steps = %q, want %q", name, got, tt.want)
		}
	}
}

func TestStuckCopyHoldsUpNothing(t *testing.T) {
	var c copyScheduler
	began := time.Now()
	for _, round := range []struct {
		after time.Duration
		sent  int64
		want  string
	}{{0, 1, "wait"}, {copyPatience, 9, "wait"}, {2*copyPatience - 1, 2, "wait"}, {2 * copyPatience, 9, "add_nonvoter e"}} {
		stuck := shardOf("a b c d+", "abd", largeShard)
		stuck.Report.Replicas[3].Sent = round.sent
		if got, _ := scheduleRound(&c, began.Add(round.after), stuck, shardOf("a b c", "abe", largeShard)); got[1] != round.want {
			t.Errorf("after %v, the other shard's step is %q, want %q", round.after, got[1], round.want)
		}
	}
}

func TestCopyProgress(t *testing.T) {
	var c copyScheduler
	began, waiting := time.Now(), shardOf("a b c", "abd", 100)
	if _, p := scheduleRound(&c, began, waiting, waiting); p == nil || *p != (CopyProgress{TotalBytes: 200}) {
		t.Errorf("progress at the start = %+v, want only a total of 200", p)
	}
	// The second shard's owner does not report.
	_, p := scheduleRound(&c, began.Add(10*time.Second), shardOf("a b c d+", "abd", 100))
	if p == nil || p.CopiedBytes != 50 || p.TotalBytes != 200 || *p.SecondsLeft != 30 {
		t.Errorf("progress after a quarter = %+v, want 50 of 200 and 30 s left", p)
	}
	if _, p := scheduleRound(&c, began.Add(time.Minute), shardOf("a b d", "abd", 100), shardOf("a b c d=", "abd", 100)); p != nil {
		t.Errorf("progress at the end = %+v, want nil", p)
	}
}
