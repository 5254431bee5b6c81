package scaler

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/placement"
)

// The model has three nodes that always exist, and two that come and go.
const fixedNodes, allNodes = 3, 5

type podPhase uint8

const (
	noPod podPhase = iota
	podPending
	podUnschedulable
	podRunning
	podTerminating
)

// slot is the state of one ordinal.
type slot struct {
	pod                        podPhase
	claim, marked, terminating bool
	used                       bool   // a node has joined with this claim
	member                     string // a member holds replicas until it is stateLeft
	// racing means that the pod could not start when the scaler decided to remove it. If it starts
	// and joins after all, it must keep its volume and get its pod back; see DESIGN.md.
	racing bool
}

// world is a model of Kubernetes and a cluster.
type world struct {
	target, size int
	rollout      bool
	nodeDown     bool // one of the fixed nodes
	slots        [allNodes - fixedNodes]slot
}

// progress returns the worlds after each thing that Kubernetes or the cluster does by itself.
func (w world) progress() (next []world) {
	for i, s := range w.slots {
		when := func(condition bool, change func(*slot)) {
			if after := w; condition {
				change(&after.slots[i])
				next = append(next, after)
			}
		}
		wanted, waiting := fixedNodes+i < w.size, s.pod == podPending || s.pod == podUnschedulable
		when(wanted && s.pod == noPod && !s.terminating, func(s *slot) { s.pod, s.claim = podPending, true })
		when(wanted && waiting && !s.claim, func(s *slot) { s.claim = true })
		when(wanted && waiting && s.claim && !s.terminating, func(s *slot) { s.pod = podRunning })
		when(!wanted && s.pod == podRunning, func(s *slot) { s.pod = podTerminating })
		when(!wanted && waiting || s.pod == podTerminating, func(s *slot) { s.pod = noPod })
		when(s.terminating && s.pod < podRunning, func(s *slot) { *s = slot{pod: s.pod, member: s.member, racing: s.racing} })
		when(s.pod >= podRunning && !s.used, func(s *slot) { s.used, s.member = true, stateIn })
		when(s.member == stateLeaving && !w.nodeDown, func(s *slot) { s.member = stateLeft })
		when(s.member == stateLeft, func(s *slot) { s.member = "" })
	}
	if after := w; w.nodeDown {
		after.nodeDown = false
		next = append(next, after)
	}
	// A node that has left is not ready, which stalls a rollout.
	stalled := false
	for _, s := range w.slots {
		stalled = stalled || s.pod == podRunning && s.used && s.member == ""
	}
	if after := w; w.rollout && !stalled {
		after.rollout = false
		next = append(next, after)
	}
	return next
}

// disturbances returns the worlds after each request for up to nodes nodes, and after each fault.
// With all nodes, there are no faults, which would multiply the number of worlds by ten.
func (w world) disturbances(nodes int) (next []world) {
	add := func(change func(*world)) {
		after := w
		if change(&after); after != w {
			next = append(next, after)
		}
	}
	for target := fixedNodes; target <= nodes; target++ {
		add(func(w *world) { w.target = target })
	}
	if nodes == allNodes {
		return next
	}
	add(func(w *world) { w.target = fixedNodes - 1 })
	add(func(w *world) { w.rollout, w.nodeDown = true, false })
	add(func(w *world) { w.rollout, w.nodeDown = false, true })
	for i, s := range w.slots {
		switch s.pod {
		case podPending:
			add(func(w *world) { w.slots[i].pod = podUnschedulable })
		case podRunning:
			add(func(w *world) { w.slots[i].pod = podTerminating })
		default:
		}
	}
	return next
}

// check returns an error if a member has lost its pod or volume.
func (w world) check() error {
	if w.size < fixedNodes {
		return errors.New("fewer than three pods remain")
	}
	for i, s := range w.slots {
		if s.member != "" && (fixedNodes+i >= w.size && !s.racing || !s.claim || s.terminating) {
			return fmt.Errorf("member %d has lost its pod or volume", fixedNodes+i)
		}
	}
	return nil
}

func (w world) settled() bool {
	size := max(w.target, fixedNodes)
	for i, s := range w.slots {
		if fixedNodes+i < size && s != (slot{pod: podRunning, claim: true, marked: true, used: true, member: stateIn}) ||
			fixedNodes+i >= size && (s.pod != noPod || s.used) {
			return false
		}
	}
	return w.size == size
}

// flaw removes something that the scaler relies on, to show that the exploration notices.
type flaw string

const (
	staleMembership flaw = "the membership is as stale as the overview"
	noPreconditions flaw = "Kubernetes ignores preconditions"
	allMarked       flaw = "new claims are marked"
	rolloutHidden   flaw = "pods do not show their revision"
)

// fakeAPI implements release and adminAPI for one round.
type fakeAPI struct {
	world
	flaw  flaw
	stale bool // the overview comes from a node that knows only the fixed nodes
	// before runs before each call. If it returns an error, the call fails without effect.
	before func(call int) error

	calls                 int
	setVersion            int
	podUIDs, claimUIDs    [allNodes - fixedNodes]int
	rolloutSeen, downSeen bool                        // the condition has held throughout the round
	couldNotStart         [allNodes - fixedNodes]bool // when the scaler read the pods
	violation             error
}

// become changes the world, and the versions and UIDs with it.
func (f *fakeAPI) become(next world) {
	for i, s := range next.slots {
		if old := f.slots[i]; (s.pod == noPod) != (old.pod == noPod) {
			f.podUIDs[i]++
		}
		if s.claim != f.slots[i].claim {
			f.claimUIDs[i]++
		}
		if s.used && !f.slots[i].used { // the pod becomes ready, which changes the StatefulSet's status
			f.setVersion++
		}
	}
	f.rolloutSeen, f.downSeen = f.rolloutSeen && next.rollout, f.downSeen && next.nodeDown
	f.world = next
}

func (f *fakeAPI) begin() error {
	f.calls++
	return f.before(f.calls - 1)
}

// write starts a call with a precondition.
func (f *fakeAPI) write(got string, current *int) error {
	if err := f.begin(); err != nil {
		return err
	}
	if got != strconv.Itoa(*current) && f.flaw != noPreconditions {
		return &kube.Error{Status: http.StatusConflict}
	}
	return nil
}

func (f *fakeAPI) resource(context.Context) (resource, error) {
	err := f.begin()
	return resource{replicas: f.target, initial: fixedNodes}, err
}

func (f *fakeAPI) statefulSet(context.Context) (statefulSet, error) {
	err := f.begin()
	return statefulSet{version: strconv.Itoa(f.setVersion), replicas: f.size, revision: "new"}, err
}

func (f *fakeAPI) pods(_ context.Context, count int) (map[int]pod, error) {
	err := f.begin()
	pods := map[int]pod{0: {revision: "new", scheduled: true}}
	if f.rollout && f.flaw != rolloutHidden {
		pods[0] = pod{revision: "old", scheduled: true}
	}
	for i, s := range f.slots[:count-fixedNodes] {
		f.couldNotStart[i] = s.pod == noPod || s.pod == podUnschedulable
		if s.pod != noPod {
			pods[fixedNodes+i] = pod{
				uid: strconv.Itoa(f.podUIDs[i]), revision: "new",
				scheduled: s.pod >= podRunning, unschedulable: s.pod == podUnschedulable, terminating: s.pod == podTerminating,
			}
		}
	}
	return pods, err
}

const modelCluster = "c/0"

func (f *fakeAPI) claims(context.Context) (map[int]claim, error) {
	err := f.begin()
	claims := make(map[int]claim)
	for n := range fixedNodes {
		claims[n] = claim{memberOf: modelCluster}
	}
	for i, s := range f.slots {
		c := claim{uid: strconv.Itoa(f.claimUIDs[i]), version: strconv.Itoa(f.claimUIDs[i]), terminating: s.terminating}
		if s.marked || f.flaw == allMarked {
			c.memberOf = modelCluster
		}
		if s.claim {
			claims[fixedNodes+i] = c
		}
	}
	return claims, err
}

func (f *fakeAPI) setTarget(context.Context, resource, int) error  { return errors.ErrUnsupported }
func (f *fakeAPI) setStatus(context.Context, resourceStatus) error { return nil }

func (f *fakeAPI) setReplicas(_ context.Context, set statefulSet, replicas int) error {
	err := f.write(set.version, &f.setVersion)
	if err != nil {
		return err
	}
	for i := range f.slots {
		s := &f.slots[i]
		s.racing = fixedNodes+i >= replicas && (s.racing || !s.used && f.couldNotStart[i])
	}
	f.size = replicas
	return nil
}

func (f *fakeAPI) markClaim(_ context.Context, n int, c claim, _ string) error {
	err := f.write(c.version, &f.claimUIDs[n-fixedNodes])
	if err == nil {
		f.slots[n-fixedNodes].marked = true
	}
	return err
}

func (f *fakeAPI) deleteClaim(_ context.Context, n int, c claim) error {
	err := f.write(c.uid, &f.claimUIDs[n-fixedNodes])
	if err == nil {
		f.slots[n-fixedNodes].terminating = true
	}
	return err
}

func (f *fakeAPI) deletePod(_ context.Context, n int, p pod) error {
	err := f.write(p.uid, &f.podUIDs[n-fixedNodes])
	if s := &f.slots[n-fixedNodes]; err == nil && s.pod == podRunning {
		if s.pod = podTerminating; s.member != "" {
			f.violation = fmt.Errorf("the pod of member %d was deleted", n)
		}
	}
	return err
}

func nodeName(n int) placement.NodeID { return placement.NodeID("h-" + strconv.Itoa(n)) }

func (f *fakeAPI) Call(_ context.Context, _, path string, into any) error {
	if err := f.begin(); err != nil {
		return err
	}
	switch into := into.(type) {
	case *cluster.Overview:
		*into = f.overview(f.stale)
	case *cluster.Membership:
		*into = cluster.Membership{ClusterID: "c", Nodes: make(map[placement.NodeID]string)}
		for _, node := range f.overview(f.stale && f.flaw == staleMembership).Nodes {
			into.Nodes[node.Name] = node.State
		}
	default:
		name, verb, _ := strings.Cut(strings.TrimPrefix(path, "/nodes/"), "/")
		n, _ := Ordinal(name, "h-")
		return f.changeMember(n, verb == "decommission")
	}
	return nil
}

func (f *fakeAPI) overview(stale bool) cluster.Overview {
	o := cluster.Overview{ClusterID: "c", State: cluster.ConditionOK}
	for n := range fixedNodes {
		o.Nodes = append(o.Nodes, cluster.NodeOverview{Name: nodeName(n), State: stateIn, Responded: n > 0 || !f.nodeDown})
	}
	for i, s := range f.slots {
		if s.member != "" && !stale {
			o.Nodes = append(o.Nodes, cluster.NodeOverview{Name: nodeName(fixedNodes + i), State: s.member, Responded: s.pod >= podRunning})
		}
	}
	return o
}

func (f *fakeAPI) changeMember(n int, leave bool) error {
	if n < fixedNodes || leave && (f.rolloutSeen || f.downSeen) {
		f.violation = fmt.Errorf("node %d was decommissioned; rollout: %t, node down: %t", n, f.rolloutSeen, f.downSeen)
		return nil
	}
	switch s := &f.slots[n-fixedNodes]; {
	case s.member == "" || s.member == stateLeft:
		return &adminclient.ResponseError{Status: http.StatusConflict}
	case leave:
		s.member = stateLeaving
	default:
		s.member = stateIn
	}
	return nil
}
