package placement

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Notation: a replica is its node's letter, in upper case for a voter, followed by * (leader), !
// (down), ~ (lagging) or x (disk lost). Its ID is its position in the list.
func TestNext(t *testing.T) {
	for _, test := range []struct{ name, group, wanted, want string }{
		{"as wanted", "A* B C", "abc", "none"},
		{"one node", "A*", "a", "none"},
		{"two nodes", "A* b", "ab", "none"},

		{"1 to 2", "A*", "ab", "add_nonvoter b"},
		{"2 to 3 adds", "A* b", "abc", "add_nonvoter c"},
		{"1 to 3 adds the first", "A*", "abc", "add_nonvoter b"},
		{"1 to 3 adds the second at once", "A* b~", "abc", "add_nonvoter c"},
		{"1 to 3 waits for both", "A* b c~", "abc", "wait"},
		{"1 to 3 waits for the dead", "A* b c!", "abc", "wait"},
		{"1 to 3 promotes", "A* b c", "abc", "promote 1"},
		{"2 grows to 3", "A* B c", "abc", "promote 2"},
		{"2 shrinks when the third is gone", "A* B c!", "abc", "demote 1"},
		{"2 shrinks when the third is unknown", "A* B", "abc", "demote 1"},

		{"transfer to the preferred owner", "A B* C", "abc", "transfer 0"},
		{"preferred owner lags", "A~ B* C", "abc", "wait"},
		{"preferred owner is down", "A! B* C", "abc", "wait"},
		{"while others catch up", "A B* C d~", "abd", "transfer 0"},

		{"a new node is added first", "A* B C", "abd", "add_nonvoter d"},
		{"the old replica is kept meanwhile", "A* B C d~", "abd", "wait"},
		{"the new one votes", "A* B C d", "abd", "promote 3"},
		{"the old replica is removed", "A* B C D", "abd", "remove 2"},
		{"the dead replica is removed", "A* B C! D", "abd", "remove 2"},
		{"the dead replica is kept until replaced", "A* B C! d~", "abd", "wait"},
		{"the leader hands over first", "A* B C D", "bcd", "transfer 1"},
		{"transfer to another voter if the preferred owner lags", "A* B~ C D", "bcd", "transfer 2"},
		{"the former leader is removed", "A B* C D", "bcd", "remove 0"},
		{"all three are replaced", "A* B C d e f", "def", "promote 3"},
		{"one at a time", "A* B C D e f", "def", "transfer 3"},
		{"the others of them", "A B C D* e f", "def", "remove 0"},
		{"an unwanted non-voter is removed", "A* B C d", "abc", "remove 3"},

		{"3 to 2 transfers first", "A B* C", "ab", "transfer 0"},
		{"3 to 2 waits for the preferred owner", "A! B* C", "ab", "wait"},
		{"3 to 2 drops one", "A* B C", "ab", "demote 1"},
		{"3 to 2 drops the dead one first", "A* B C!", "ab", "remove 2"},
		{"3 to 2 does not rest", "A* B", "ab", "demote 1"},
		{"4 to 3 does not wait for the preferred owner", "A* B C D e", "ef", "add_nonvoter f"},
		{"4 to 3 comes first", "A* B C D e f", "ef", "remove 1"},
		{"3 to 1", "A* B C", "a", "remove 1"},
		{"2 to 1", "A* b", "a", "remove 1"},
		{"ownership moves between two nodes", "A* b", "ba", "promote 1"},
		{"then leads", "A* B", "ba", "transfer 1"},
		{"then votes alone", "A B*", "ba", "demote 0"},

		{"a lost disk is replaced", "A* B Cx!", "abc", "add_nonvoter c"},
		{"by the new replica", "A* B Cx! c", "abc", "promote 3"},
		{"then the old replica is removed", "A* B Cx! C", "abc", "remove 2"},
		{"a lost disk of a non-voter", "A* bx!", "ab", "remove 1"},
		{"a majority of lost disks", "A Bx! Cx!", "abc", "lost"},
		{"the only disk", "Ax! b", "ab", "lost"},
		{"a majority that is down", "A B! C!", "abc", "wait"},
		{"no leader", "A B C", "abd", "wait"},
		{"nothing wanted", "A* B C", "", "wait"},
	} {
		t.Run(strings.ReplaceAll(test.name, " ", "_"), func(t *testing.T) {
			group := parseGroup(test.group)
			if got := describe(Next(group, parseNodes(test.wanted))); got != test.want {
				t.Errorf("Next(%s, %s) = %s, want %s", test.group, test.wanted, got, test.want)
			}
			group.Busy = true
			if got := Next(group, parseNodes(test.wanted)); got.Kind > StepLost {
				t.Errorf("Next(%s, %s) of a busy group = %s, want no step", test.group, test.wanted, describe(got))
			}
		})
	}
}

func parseNodes(text string) []NodeID {
	var nodes []NodeID
	for _, letter := range text {
		nodes = append(nodes, NodeID(letter))
	}
	return nodes
}

func parseGroup(text string) Group {
	var g Group
	for i, word := range strings.Fields(text) {
		r := Replica{
			ID:       ReplicaID(fmt.Sprint(i)),
			Node:     NodeID(strings.ToLower(word[:1])),
			Voter:    word[0] < 'a',
			Healthy:  !strings.Contains(word, "!"),
			CaughtUp: !strings.ContainsAny(word, "!~"),
			DiskLost: strings.Contains(word, "x"),
		}
		if strings.Contains(word, "*") {
			g.Leader = r.ID
		}
		g.Replicas = append(g.Replicas, r)
	}
	return g
}

func describe(s Step) string {
	switch s.Kind {
	case StepNone, StepWait, StepLost:
		return s.Kind.String()
	case StepAddNonvoter:
		return s.Kind.String() + " " + string(s.Node)
	default:
		return s.Kind.String() + " " + string(s.Replica)
	}
}

// Every step is safe under random failures, disk losses and placement changes, and the group
// converges once the faults stop.
func TestStepsUnderFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	arrived, lost, longest := 0, 0, 0
	for seed := range uint64(3000) {
		w := newGroupModel(seed)
		steps, err := w.run(Next)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		longest = max(longest, steps)
		if w.isLost() {
			lost++
		} else {
			arrived++
		}
	}
	t.Logf("%d groups arrived, %d were lost; at most %d steps after the faults", arrived, lost, longest)
	if arrived < 1000 || lost < 100 {
		t.Errorf("%d groups arrived and %d were lost, want many of both", arrived, lost)
	}
}

// The checker must catch each broken step function. The map key is the expected error.
func TestStepCheckerCatchesBugs(t *testing.T) {
	for want, wrong := range map[string]func(Group, []NodeID) Step{
		"the replica is not ready": func(g Group, wanted []NodeID) Step {
			for i := range g.Replicas {
				g.Replicas[i].CaughtUp = true
			}
			return Next(g, wanted)
		},
		"the first of two newcomers is promoted alone": func(g Group, wanted []NodeID) Step {
			s := Next(g, wanted)
			for _, r := range g.Replicas {
				if s.Kind == StepWait && g.Leader != "" && !g.Busy && !r.Voter && r.ready() && len(g.voters()) == 1 {
					return Step{StepPromote, r.Node, r.ID}
				}
			}
			return s
		},
		"too few healthy voters are left": func(g Group, wanted []NodeID) Step {
			for i := range g.Replicas {
				g.Replicas[i].Healthy = true
			}
			return Next(g, wanted)
		},
		"the leader loses its vote": func(g Group, wanted []NodeID) Step {
			s := Next(g, wanted)
			if s.Kind == StepTransfer {
				return Step{StepRemove, find(g, g.Leader).Node, g.Leader}
			}
			return s
		},
		"two changes at once": func(g Group, wanted []NodeID) Step {
			g.Busy = false
			return Next(g, wanted)
		},
		"a group that cannot commit is changed": func(g Group, wanted []NodeID) Step {
			s := Next(g, wanted)
			if s.Kind == StepLost {
				return Step{StepRemove, g.Replicas[0].Node, g.Replicas[0].ID}
			}
			return s
		},
		"a group rests at two voters": func(g Group, wanted []NodeID) Step {
			if len(g.voters()) == 2 {
				return Step{Kind: StepWait}
			}
			return Next(g, wanted)
		},
		"rests at {": func(g Group, wanted []NodeID) Step {
			s := Next(g, wanted)
			if s.Kind == StepTransfer {
				return Step{Kind: StepWait}
			}
			return s
		},
	} {
		t.Run(strings.ReplaceAll(want, " ", "_"), func(t *testing.T) {
			var other error
			for seed := range uint64(3000) {
				_, err := newGroupModel(seed).run(wrong)
				if err != nil && strings.Contains(err.Error(), want) {
					return
				}
				other = cmp.Or(err, other)
			}
			t.Errorf("3000 groups passed, or failed otherwise: %v", other)
		})
	}
}

// groupModel simulates one Raft group under faults.
type groupModel struct {
	rand   *rand.Rand
	nodes  []NodeID
	down   map[NodeID]bool
	group  Group
	wanted []NodeID
	next   int // number of the next replica
}

func newGroupModel(seed uint64) *groupModel {
	w := &groupModel{rand: rand.New(rand.NewPCG(seed, 1)), down: make(map[NodeID]bool)}
	w.nodes = parseNodes("abcdef"[:1+w.rand.IntN(6)])
	w.randomizeWanted()
	w.add(w.wanted[0])
	w.group.Replicas[0].Voter = true
	w.group.Replicas[0].CaughtUp = true
	return w
}

// randomizeWanted picks a new wanted placement.
func (w *groupModel) randomizeWanted() {
	w.rand.Shuffle(len(w.nodes), func(i, j int) { w.nodes[i], w.nodes[j] = w.nodes[j], w.nodes[i] })
	size := min(ReplicationFactor, len(w.nodes))
	if w.rand.IntN(3) == 0 { // the cluster grows or shrinks
		size = 1 + w.rand.IntN(size)
	}
	w.wanted = slices.Clone(w.nodes[:size])
}

func (w *groupModel) add(node NodeID) {
	w.next++
	w.group.Replicas = append(w.group.Replicas, Replica{ID: ReplicaID(fmt.Sprint(w.next)), Node: node, Healthy: !w.down[node]})
}

// run simulates a phase with faults and then a fault-free phase. It returns the number of steps
// taken in the fault-free phase.
func (w *groupModel) run(next func(Group, []NodeID) Step) (int, error) {
	for range 60 {
		w.disturb()
		if _, err := w.advance(next); err != nil {
			return 0, err
		}
	}
	clear(w.down)
	steps := 0
	for range 100 {
		w.settle()
		s, err := w.advance(next)
		if err != nil {
			return steps, err
		}
		if s.Kind <= StepLost && !w.group.Busy {
			break
		}
		steps += btoi(s.Kind > StepLost)
	}
	w.settle()
	if s := Next(w.group, w.wanted); s.Kind == StepLost != w.isLost() || s.Kind != StepLost && !w.isWanted() {
		return steps, fmt.Errorf("rests at %+v, %s, want %v", w.group, describe(s), w.wanted)
	}
	return steps, nil
}

// disturb applies one random fault or recovery.
func (w *groupModel) disturb() {
	node := w.nodes[w.rand.IntN(len(w.nodes))]
	switch w.rand.IntN(12) {
	case 0, 1:
		w.down[node] = true
	case 2, 3, 4:
		w.down[node] = false
	case 5:
		w.randomizeWanted()
	case 6:
		if w.rand.IntN(4) == 0 {
			w.loseDisk(node)
		}
	}
	for i := range w.group.Replicas {
		r := &w.group.Replicas[i]
		r.Healthy = !w.down[r.Node] && !r.DiskLost
		if !r.DiskLost && r.ID != w.group.Leader {
			r.CaughtUp = r.Healthy && (r.CaughtUp && w.rand.IntN(20) > 0 || w.rand.IntN(3) == 0)
		}
	}
	w.elect()
	w.group.Busy = w.group.Busy && w.rand.IntN(2) == 0
	w.group.DeferAdds = w.rand.IntN(4) == 0
}

func (w *groupModel) loseDisk(node NodeID) {
	for i, r := range w.group.Replicas {
		if r.Node == node {
			w.group.Replicas[i].DiskLost = true
			w.group.Replicas[i].Healthy = false
			w.group.Replicas[i].CaughtUp = false
		}
	}
}

// settle makes all intact replicas healthy and caught up.
func (w *groupModel) settle() {
	for i := range w.group.Replicas {
		r := &w.group.Replicas[i]
		r.Healthy = !r.DiskLost
		r.CaughtUp = !r.DiskLost
	}
	w.group.Busy, w.group.DeferAdds = false, false
	w.elect()
}

// elect keeps a healthy, caught-up voter as leader while there is a quorum.
func (w *groupModel) elect() {
	healthy := func(r Replica) bool { return r.Healthy }
	voters := w.group.voters()
	if !hasQuorum(voters, healthy) {
		w.group.Leader = ""
		return
	}
	if slices.ContainsFunc(voters, func(r Replica) bool { return r.ID == w.group.Leader && r.Healthy }) {
		return
	}
	voters = slices.DeleteFunc(voters, func(r Replica) bool { return !r.Healthy })
	w.group.Leader = voters[w.rand.IntN(len(voters))].ID
	for i := range w.group.Replicas {
		if w.group.Replicas[i].ID == w.group.Leader {
			w.group.Replicas[i].CaughtUp = true
		}
	}
}

// advance computes, applies and checks one step.
func (w *groupModel) advance(next func(Group, []NodeID) Step) (Step, error) {
	asked := w.group
	asked.Replicas = slices.Clone(w.group.Replicas)
	w.rand.Shuffle(len(asked.Replicas), func(i, j int) {
		asked.Replicas[i], asked.Replicas[j] = asked.Replicas[j], asked.Replicas[i]
	})
	s := next(asked, slices.Clone(w.wanted))
	if other := next(Group{slices.Clone(w.group.Replicas), w.group.Leader, w.group.Busy, w.group.DeferAdds}, w.wanted); other != s {
		return s, fmt.Errorf("step %s in one order of the replicas, %s in another", describe(s), describe(other))
	}
	before := w.group
	before.Replicas = slices.Clone(w.group.Replicas)
	if err := w.do(s); err != nil {
		return s, fmt.Errorf("step %s of %+v to %v: %w", describe(s), before, w.wanted, err)
	}
	if err := checkStep(before, s, w.group, w.wanted); err != nil {
		return s, fmt.Errorf("step %s of %+v to %v: %w", describe(s), before, w.wanted, err)
	}
	return s, nil
}

func (w *groupModel) do(s Step) error {
	at := slices.IndexFunc(w.group.Replicas, func(r Replica) bool { return r.ID == s.Replica && r.Node == s.Node })
	switch s.Kind {
	case StepNone, StepWait, StepLost:
		return nil
	case StepAddNonvoter:
		w.add(s.Node)
		w.group.Busy = true
		return nil
	default:
	}
	if at < 0 {
		return fmt.Errorf("there is no replica %q on %q", s.Replica, s.Node)
	}
	switch s.Kind {
	case StepPromote:
		w.group.Replicas[at].Voter = true
	case StepTransfer:
		w.group.Leader = s.Replica
	case StepDemote:
		w.group.Replicas[at].Voter = false
	default:
		w.group.Replicas = slices.Delete(slices.Clone(w.group.Replicas), at, at+1)
	}
	w.group.Busy = true
	return nil
}

// checkStep checks the guarantees of Next for one step.
func checkStep(before Group, s Step, after Group, wanted []NodeID) error {
	healthy := func(r Replica) bool { return r.Healthy }
	voters, left := before.voters(), after.voters()
	canCommit := before.Leader != "" && hasQuorum(voters, healthy)
	if s.Kind <= StepLost {
		if canCommit && !before.Busy && len(voters) == 2 {
			return fmt.Errorf("a group rests at two voters")
		}
		return nil
	}
	target := find(before, s.Replica)
	twoNewcomers := 0
	for _, r := range before.Replicas {
		twoNewcomers += btoi(!r.Voter && r.ready() && slices.Contains(wanted, r.Node))
	}
	switch {
	case before.Busy:
		return fmt.Errorf("two changes at once")
	case !canCommit:
		return fmt.Errorf("a group that cannot commit is changed")
	case !hasQuorum(left, healthy):
		return fmt.Errorf("too few healthy voters are left")
	case max(len(left)-len(voters), len(voters)-len(left)) > 1:
		return fmt.Errorf("voters change from %d to %d", len(voters), len(left))
	case !slices.ContainsFunc(left, func(r Replica) bool { return r.ID == after.Leader }):
		return fmt.Errorf("the leader loses its vote")
	case (s.Kind == StepPromote || s.Kind == StepTransfer) && !target.ready():
		return fmt.Errorf("the replica is not ready")
	case s.Kind == StepTransfer && !target.Voter:
		return fmt.Errorf("the new leader has no vote")
	case s.Kind == StepPromote && len(voters) == 1 && len(wanted) >= ReplicationFactor && twoNewcomers < 2:
		return fmt.Errorf("the first of two newcomers is promoted alone")
	case s.Kind == StepPromote && (target.Voter || !slices.Contains(wanted, target.Node)):
		return fmt.Errorf("the replica has a vote or is not wanted")
	case s.Kind == StepAddNonvoter && !slices.Contains(wanted, s.Node):
		return fmt.Errorf("the node is not wanted")
	case len(left) == 2 && len(voters) == 3 && after.Leader != preferredOwner(after, wanted):
		return fmt.Errorf("a group shrinks to two voters before its preferred owner leads")
	}
	return nil
}

func find(g Group, id ReplicaID) Replica {
	for _, r := range g.Replicas {
		if r.ID == id {
			return r
		}
	}
	return Replica{}
}

func preferredOwner(g Group, wanted []NodeID) ReplicaID {
	owner, _ := g.replicaOn(wanted[0])
	return owner.ID
}

// isLost reports whether a majority of the voters has no disk.
func (w *groupModel) isLost() bool {
	return !hasQuorum(w.group.voters(), func(r Replica) bool { return !r.DiskLost })
}

// isWanted checks convergence independently of the code under test.
func (w *groupModel) isWanted() bool {
	var has, votes, want []string
	for _, r := range w.group.Replicas {
		has = append(has, string(r.Node))
		if r.Voter {
			votes = append(votes, string(r.Node))
		}
	}
	for _, node := range w.wanted {
		want = append(want, string(node))
	}
	wantVotes := slices.Clone(want)
	if len(want) < ReplicationFactor {
		wantVotes = want[:1]
	}
	owner := want[0]
	slices.Sort(has)
	slices.Sort(votes)
	want = slices.Sorted(slices.Values(want))
	wantVotes = slices.Sorted(slices.Values(wantVotes))
	return slices.Equal(has, want) && slices.Equal(votes, wantVotes) && string(find(w.group, w.group.Leader).Node) == owner
}
