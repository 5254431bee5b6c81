package control

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// groupModel is a control group whose changes take effect immediately.
type groupModel struct {
	nodes  []voterCandidate
	leader raft.ServerID
}

func (w *groupModel) of(id raft.ServerID) *voterCandidate {
	for i := range w.nodes {
		if w.nodes[i].id == id {
			return &w.nodes[i]
		}
	}
	return nil
}

// hasHealthyQuorum reports whether the voters can commit.
func (w *groupModel) hasHealthyQuorum() bool {
	voters, healthy := 0, 0
	for _, n := range w.nodes {
		if n.voter {
			voters++
			healthy += btoi(n.healthy)
		}
	}
	return healthy > voters/2
}

// apply executes a step and returns an error if it was unsafe.
func (w *groupModel) apply(kind placement.StepKind, id raft.ServerID) error {
	n := w.of(id)
	if n == nil {
		return fmt.Errorf("%s of %q, which is not there", kind, id)
	}
	switch kind {
	case placement.StepAddNonvoter:
		if n.present || n.state == table.Left {
			return fmt.Errorf("add %+v", *n)
		}
		n.present = true
	case placement.StepPromote:
		if !n.ready() || n.voter {
			return fmt.Errorf("promote %+v", *n)
		}
		n.voter = true
	case placement.StepTransfer:
		if !n.voter || !n.ready() {
			return fmt.Errorf("transfer to %+v", *n)
		}
		w.leader = id
	case placement.StepDemote:
		if !n.voter || id == w.leader {
			return fmt.Errorf("demote %+v, leader %s", *n, w.leader)
		}
		n.voter = false
	case placement.StepRemove:
		if id == w.leader {
			return fmt.Errorf("remove the leader %s", id)
		}
		n.present, n.voter = false, false
	default:
		return fmt.Errorf("step %s", kind)
	}
	if !w.hasHealthyQuorum() {
		return fmt.Errorf("after %s of %s no quorum is healthy", kind, id)
	}
	return nil
}

// From random configurations, every step is safe and the group converges once all nodes are
// healthy.
func TestNextStepConverges(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 2))
		w := &groupModel{leader: "n0"}
		states := []table.NodeState{table.In, table.In, table.In, table.In, table.Gone, table.Leaving, table.Left}
		for i := range 1 + random.IntN(8) {
			n := voterCandidate{
				id: raft.ServerID(fmt.Sprint("n", i)), name: fmt.Sprint("n", i), zone: fmt.Sprint(random.IntN(3)),
				state: states[random.IntN(len(states))], present: random.IntN(3) > 0, healthy: random.IntN(4) > 0, caughtUp: random.IntN(4) > 0,
			}
			n.voter = n.present && random.IntN(2) == 0
			if i == 0 {
				n.present, n.voter, n.healthy, n.caughtUp = true, true, true, true
				n.state = states[random.IntN(6)]
			}
			w.nodes = append(w.nodes, n)
		}
		if !w.hasHealthyQuorum() {
			continue
		}
		converge := func() {
			for range 100 {
				kind, id := nextStep(w.nodes, w.leader)
				if kind == placement.StepNone || kind == placement.StepWait {
					return
				}
				if err := w.apply(kind, id); err != nil {
					t.Fatalf("seed %d: %v\n%+v", seed, err, w.nodes)
				}
			}
			t.Fatalf("seed %d: 100 steps and no end: %+v", seed, w.nodes)
		}
		converge()
		for i := range w.nodes {
			w.nodes[i].healthy, w.nodes[i].caughtUp = true, true
		}
		converge()
		in, voters := 0, 0
		for _, n := range w.nodes {
			in += btoi(n.state == table.In)
			voters += btoi(n.voter)
			if n.present != (n.state != table.Left) {
				t.Errorf("seed %d: %+v at the end", seed, n)
			}
			if n.voter && n.state != table.In && in > 0 {
				t.Errorf("seed %d: %+v votes at the end", seed, n)
			}
		}
		want := 1
		if in >= smallClusterVoters {
			want = smallClusterVoters
		}
		if in >= largeClusterVoters {
			want = largeClusterVoters
		}
		if in > 0 && voters != want {
			t.Errorf("seed %d: %d voters of %d nodes at the end, want %d: %+v", seed, voters, in, want, w.nodes)
		}
	}
}

func TestNextStep(t *testing.T) {
	node := func(id string, state table.NodeState, flags string) voterCandidate {
		n := voterCandidate{id: raft.ServerID(id), name: id, state: state}
		for _, f := range flags {
			switch f {
			case 'p':
				n.present = true
			case 'v':
				n.present, n.voter = true, true
			case 'h':
				n.healthy = true
			case 'c':
				n.caughtUp = true
			}
		}
		return n
	}
	for _, tt := range []struct {
		name  string
		nodes []voterCandidate
		want  placement.StepKind
		id    raft.ServerID
	}{
		{"alone", []voterCandidate{node("a", table.In, "vhc")}, placement.StepNone, ""},
		{"two nodes keep one voter", []voterCandidate{node("a", table.In, "vhc"), node("b", table.In, "phc")}, placement.StepNone, ""},
		{
			"one to three waits for both",
			[]voterCandidate{node("a", table.In, "vhc"), node("b", table.In, "phc"), node("c", table.In, "ph")},
			placement.StepWait, "",
		},
		{
			"both are ready",
			[]voterCandidate{node("a", table.In, "vhc"), node("b", table.In, "phc"), node("c", table.In, "phc")},
			placement.StepPromote, "b",
		},
		{
			"lost disk goes first",
			[]voterCandidate{
				node("a", table.In, "vhc"), node("b", table.In, "vhc"), node("c", table.In, "p"),
				node("old", table.Left, "v"),
			},
			placement.StepRemove, "old",
		},
		{
			"no quorum without it",
			[]voterCandidate{
				node("a", table.In, "vhc"), node("b", table.In, "v"), node("c", table.In, "p"),
				node("old", table.Left, "vh"),
			},
			placement.StepNone, "",
		},
		{"leader leaves", []voterCandidate{
			node("a", table.Leaving, "vhc"), node("b", table.In, "vhc"), node("c", table.In, "vhc"),
			node("d", table.In, "vhc"),
		}, placement.StepTransfer, "b"},
	} {
		if kind, id := nextStep(tt.nodes, "a"); kind != tt.want || id != tt.id {
			t.Errorf("%s: nextStep = %s %q, want %s %q", tt.name, kind, id, tt.want, tt.id)
		}
	}
}
