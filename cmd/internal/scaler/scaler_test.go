package scaler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/cluster"
)

// explorer visits every world that the scaler, progress and disturbances can reach. Between rounds,
// anything may happen. Before each call of a round, the scaler may crash, the call may fail, one thing may
// happen, or the scaler may stall until nothing more happens.
type explorer struct {
	scaler Scaler
	nodes  int // the largest target
	flaw   flaw
	seen   map[world]bool
	queue  []world
	rounds int
}

func newExplorer(nodes int, f flaw) *explorer {
	return &explorer{nodes: nodes, flaw: f, seen: make(map[world]bool), scaler: Scaler{
		prefix: "h-", maxNodes: allNodes, log: slog.New(slog.DiscardHandler), settled: prometheus.NewGauge(prometheus.GaugeOpts{Name: "settled"}),
	}}
}

var errInjected = errors.New("injected")

// round runs one round, in which before runs before each call.
func (e *explorer) round(ctx context.Context, w world, stale bool, before func(f *fakeAPI, call int) error) *fakeAPI {
	f := &fakeAPI{world: w, flaw: e.flaw, stale: stale, rolloutSeen: w.rollout, downSeen: w.nodeDown}
	f.before = func(call int) error { return before(f, call) }
	e.scaler.release, e.scaler.admin = f, f
	_ = e.scaler.round(ctx) // the world shows the outcome
	e.rounds++
	return f
}

func undisturbed(*fakeAPI, int) error { return nil }

// interruptions returns what can happen before a call in world w.
func (e *explorer) interruptions(w world) []func(*fakeAPI) error {
	all := []func(*fakeAPI) error{
		func(*fakeAPI) error { return errInjected },
		func(f *fakeAPI) error { // a crash
			f.before = func(int) error { return errInjected }
			return errInjected
		},
		func(f *fakeAPI) error {
			for next := f.progress(); len(next) > 0; next = f.progress() {
				f.become(next[0])
			}
			return nil
		},
	}
	for _, next := range slices.Concat(w.progress(), w.disturbances(e.nodes)) {
		all = append(all, func(f *fakeAPI) error {
			f.become(next)
			return nil
		})
	}
	return all
}

func (e *explorer) visit(from, to world, violation error) error {
	if err := errors.Join(violation, to.check()); err != nil {
		return fmt.Errorf("%w:\nfrom %+v\nto   %+v", err, from, to)
	}
	if !e.seen[to] {
		e.seen[to], e.queue = true, append(e.queue, to)
	}
	return nil
}

// expand visits the successors of w.
func (e *explorer) expand(ctx context.Context, w world) error {
	var errs []error
	for _, next := range slices.Concat(w.progress(), w.disturbances(e.nodes)) {
		errs = append(errs, e.visit(w, next, nil))
	}
	for _, stale := range []bool{false, true} {
		var atCall []world
		f := e.round(ctx, w, stale, func(f *fakeAPI, _ int) error {
			atCall = append(atCall, f.world)
			return nil
		})
		errs = append(errs, e.visit(w, f.world, f.violation))
		for at, current := range atCall {
			for _, interrupt := range e.interruptions(current) {
				f := e.round(ctx, w, stale, func(f *fakeAPI, call int) error {
					if call != at {
						return nil
					}
					return interrupt(f)
				})
				errs = append(errs, e.visit(w, f.world, f.violation))
			}
		}
	}
	return cmp.Or(errs...)
}

// converge checks that w reaches its target once the disturbances end.
func (e *explorer) converge(ctx context.Context, start world) error {
	w := start
	for range 100 {
		if w = e.round(ctx, w, false, undisturbed).world; w.settled() {
			return nil
		}
		if next := w.progress(); len(next) > 0 {
			w = next[0]
		}
	}
	return fmt.Errorf("the target is not reached:\nfrom  %+v\nstuck %+v", start, w)
}

func (e *explorer) run(ctx context.Context) error {
	for e.queue = []world{{target: fixedNodes, size: fixedNodes}}; len(e.queue) > 0; e.queue = e.queue[1:] {
		if err := e.expand(ctx, e.queue[0]); err != nil {
			return err
		}
	}
	for w := range e.seen {
		if err := e.converge(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// No member ever loses its pod or volume, and the target is reached from every reachable world.
func TestAllInterleavings(t *testing.T) {
	for _, nodes := range []int{fixedNodes + 1, allNodes} {
		if nodes == allNodes && testing.Short() {
			continue // takes several seconds
		}
		e := newExplorer(nodes, "")
		if err := e.run(t.Context()); err != nil {
			t.Fatal(err)
		}
		t.Logf("up to %d nodes: %d worlds, %d rounds", nodes, len(e.seen), e.rounds)
	}
}

func TestExplorationDetectsFlaws(t *testing.T) {
	for _, f := range []flaw{staleMembership, noPreconditions, allMarked, rolloutHidden} {
		err := newExplorer(fixedNodes+1, f).run(t.Context())
		if err == nil {
			t.Errorf("the exploration passes although %s", f)
		}
		t.Logf("%s: %v", f, err)
	}
}

// running returns a snapshot of a healthy cluster.
func running(nodes, target int) *snapshot {
	s := &snapshot{
		resource: resource{replicas: target, initial: 3}, set: statefulSet{replicas: nodes}, pods: map[int]pod{}, claims: map[int]claim{},
		view: &view{cluster: "c/0", state: cluster.ConditionOK, members: map[int]string{}, responded: map[int]bool{}, accepting: map[int]bool{}},
	}
	for n := range nodes {
		s.pods[n], s.claims[n] = pod{scheduled: true}, claim{memberOf: "c/0"}
		s.view.members[n], s.view.responded[n], s.view.accepting[n] = stateIn, true, true
	}
	return s
}

// These situations are outside the model.
func TestPlan(t *testing.T) {
	for _, tc := range []struct {
		name          string
		nodes, target int
		change        func(*snapshot)
		want          []step
		reason        string
	}{
		{"settled", 4, 4, func(*snapshot) {}, nil, reasonSettled},
		{"a single node", 1, 1, func(*snapshot) {}, nil, reasonSettled},
		{"below three", 3, 1, func(*snapshot) {}, nil, reasonOutOfRange},
		{"above the limit", 8, 9, func(*snapshot) {}, nil, reasonOutOfRange},
		{"a new cluster starts at its initial size", 1, 6, func(s *snapshot) { s.view, s.claims = nil, nil }, []step{{opSetReplicas, 3}}, ""},
		{"an unreachable cluster grows", 3, 6, func(s *snapshot) { s.view = nil }, []step{{opSetReplicas, 6}}, ""},
		{"a reinstalled release", 6, 3, func(s *snapshot) { s.view, s.set.replicas = nil, 1 }, []step{{opSetReplicas, 6}}, ""},
		{"scaled by hand", 5, 5, func(s *snapshot) { s.set.replicas = 3 }, []step{{opSetReplicas, 5}}, ""},
		{"a shard is reduced", 4, 3, func(s *snapshot) { s.view.state = cluster.ConditionReduced }, nil, reasonUnhealthy},
		{"a remaining node is full", 4, 3, func(s *snapshot) { s.view.accepting[1] = false }, nil, reasonUnhealthy},
		{"a rollout is about to start", 4, 3, func(s *snapshot) { s.set.revision = "new" }, nil, reasonRollout},
		{"a node is gone", 4, 3, func(s *snapshot) { s.view.members[3], s.view.responded[3] = stateGone, false }, []step{{opDecommission, 3}}, reasonLeaving},
		{"a pod that cannot be scheduled", 4, 3, func(s *snapshot) {
			s.pods[3], s.claims[3] = pod{unschedulable: true}, claim{}
			delete(s.view.members, 3)
		}, []step{{opSetReplicas, 3}}, reasonLeaving},
		{"a recovery has dropped a node", 3, 3, func(s *snapshot) {
			s.claims[2], s.claims[3] = claim{memberOf: "c/1"}, claim{memberOf: "c/1"}
			delete(s.view.members, 2)
		}, nil, reasonJoining},
	} {
		s := running(tc.nodes, tc.target)
		tc.change(s)
		if got := s.plan(s.target(8)); !slices.Equal(got, tc.want) {
			t.Errorf("%s: plan = %v, want %v", tc.name, got, tc.want)
		}
		if tc.reason == "" {
			continue
		}
		if reason, message := s.progress(s.target(8)); reason != tc.reason {
			t.Errorf("%s: progress = %s, %q, want %s", tc.name, reason, message, tc.reason)
		}
	}
}
