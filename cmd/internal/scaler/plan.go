package scaler

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
)

// snapshot is what one round has read, in the order of the fields. Pods, claims and nodes are
// identified by their ordinal.
type snapshot struct {
	resource resource
	set      statefulSet
	pods     map[int]pod
	claims   map[int]claim
	view     *view // nil if the cluster did not respond
}

// resource is the HoldfastCluster.
type resource struct {
	version    string
	generation int64
	replicas   int // the requested size; 0 if it is not set
	initial    int // the number of nodes that form a new cluster
	status     resourceStatus
}

type statefulSet struct {
	version  string
	replicas int
	selector string
	revision string // of the current pod template; empty until Kubernetes has seen the last change
}

type pod struct {
	uid           string
	revision      string
	scheduled     bool
	unschedulable bool // Kubernetes has tried to schedule it
	terminating   bool
}

type claim struct {
	uid, version string
	// memberOf is the view.cluster in which a node was seen running on this claim, if any.
	memberOf    string
	terminating bool
}

// view is the state of the Holdfast cluster.
type view struct {
	cluster   string         // the cluster's ID and epoch
	members   map[int]string // values of cluster.NodeOverview.State
	responded map[int]bool
	accepting map[int]bool // the node responded and has room for more data
	state     cluster.Condition
}

// States of a member.
const (
	stateIn      = "in"
	stateGone    = "gone"
	stateLeaving = "leaving"
	stateLeft    = "left"
)

// operation is a change to Kubernetes or to the cluster. Its value is its description in the log.
type operation string

const (
	opMarkClaim    operation = "mark volume claim"
	opRecommission operation = "recommission node"
	opDecommission operation = "decommission node"
	opSetReplicas  operation = "resize StatefulSet"
	opDeleteClaim  operation = "delete volume claim"
	opDeletePod    operation = "delete pod"
)

// step is an operation on the ordinal n, or to the size n.
type step struct {
	op operation
	n  int
}

// target returns the number of nodes to reach. It is limit at most.
func (s *snapshot) target(limit int) int {
	requested := s.resource.replicas
	if !s.formed() {
		// With twice as many pods as a new cluster needs, two clusters could form.
		requested = s.resource.initial
	}
	return min(max(requested, min(s.set.replicas, placement.ReplicationFactor)), limit)
}

func (s *snapshot) formed() bool { return s.view != nil || s.inUse() > 0 }

// inUse returns the size that the StatefulSet needs to have a pod for every member. Without a view,
// every marked claim may belong to one.
func (s *snapshot) inUse() (size int) {
	if s.view != nil {
		for n, state := range s.view.members {
			if state != stateLeft {
				size = max(size, n+1)
			}
		}
		return size
	}
	for n, c := range s.claims {
		if c.memberOf != "" && !c.terminating {
			size = max(size, n+1)
		}
	}
	return size
}

func (s *snapshot) marked(n int) bool { return s.claims[n].memberOf == s.view.cluster }

// retired reports whether claim n belongs to a node that has left. No node can rejoin with that claim.
func (s *snapshot) retired(n int) bool { return s.marked(n) && s.view.members[n] == "" }

// removable reports whether pod n is no member and is not about to become one.
func (s *snapshot) removable(n int) bool {
	if s.retired(n) {
		return !s.claims[n].terminating // otherwise a pod with a new claim may appear at any time
	}
	p, exists := s.pods[n]
	return s.view.members[n] == "" && (!exists || p.unschedulable)
}

// plan returns the steps toward the target. A step may run only if those before it have succeeded.
func (s *snapshot) plan(target int) []step {
	size := max(s.set.replicas, target, s.inUse())
	var resize []step
	for s.view != nil && size > target && size <= s.set.replicas && s.removable(size-1) {
		size--
	}
	if size != s.set.replicas {
		resize = []step{{opSetReplicas, size}}
	}
	if s.view == nil {
		return resize
	}
	// New pods must not find retired claims, and removed pods must not get new ones.
	cleanUp := s.cleanUp(target, size)
	if size > s.set.replicas {
		return slices.Concat(cleanUp, resize, s.changeMembers(target))
	}
	return slices.Concat(resize, cleanUp, s.changeMembers(target))
}

// cleanUp marks the claims of members and deletes retired claims, given the next size of the
// StatefulSet. A pod that is still wanted is deleted with its claim, and Kubernetes replaces both.
func (s *snapshot) cleanUp(target, size int) (steps []step) {
	for _, n := range slices.Sorted(maps.Keys(s.claims)) {
		c, p := s.claims[n], s.pods[n]
		if s.view.members[n] != "" && s.view.responded[n] && !s.marked(n) {
			steps = append(steps, step{opMarkClaim, n})
		}
		if !s.retired(n) {
			continue
		}
		deleting := !c.terminating && (n < target || n >= size)
		if deleting {
			steps = append(steps, step{opDeleteClaim, n})
		}
		if (deleting || c.terminating) && n < size && p.scheduled && !p.terminating {
			steps = append(steps, step{opDeletePod, n})
		}
	}
	return steps
}

// changeMembers makes exactly the nodes beyond the target leave. They leave together, so that no
// replica moves twice.
func (s *snapshot) changeMembers(target int) (steps []step) {
	blocked, _ := s.obstacle(target)
	for _, n := range slices.Sorted(maps.Keys(s.view.members)) {
		switch {
		case n < target && s.view.members[n] == stateLeaving:
			steps = append(steps, step{opRecommission, n})
		case n >= target && s.staying(n) && s.marked(n) && !s.claims[n].terminating && blocked == "":
			// The node of a terminating claim may have been replaced by one whose claim is not marked.
			steps = append(steps, step{opDecommission, n})
		}
	}
	return steps
}

func (s *snapshot) staying(n int) bool {
	return s.view.members[n] == stateIn || s.view.members[n] == stateGone
}

// Reasons of the resource's Ready condition.
const (
	reasonSettled     = "Settled"
	reasonUnreachable = "ClusterUnreachable"
	reasonJoining     = "Joining"
	reasonRebalancing = "Rebalancing"
	reasonLeaving     = "Leaving"
	reasonRollout     = "WaitingForRollout"
	reasonUnhealthy   = "WaitingForHealth"
	reasonOutOfRange  = "TargetOutOfRange"
	reasonFailed      = "StepFailed"
)

// obstacle returns why no decommission may start, or empty strings.
func (s *snapshot) obstacle(target int) (reason, message string) {
	for _, p := range s.pods {
		if p.revision != s.set.revision {
			return reasonRollout, "No node is decommissioned until all pods are up to date."
		}
	}
	if s.view.state != cluster.ConditionOK && s.view.state != cluster.ConditionMoving {
		return reasonUnhealthy, fmt.Sprintf("No node is decommissioned while the cluster's state is %s.", s.view.state)
	}
	for n := range target {
		if s.view.members[n] != stateIn || !s.view.accepting[n] {
			return reasonUnhealthy, fmt.Sprintf("No node is decommissioned while node %d is down, draining, full or not a member.", n)
		}
	}
	return "", ""
}

// progress describes what separates a snapshot with a view from the target.
func (s *snapshot) progress(target int) (reason, message string) {
	for n := s.set.replicas - 1; n >= target; n-- {
		switch {
		case s.staying(n) && !s.marked(n) && !s.view.responded[n]:
			return reasonUnhealthy, fmt.Sprintf("Node %d must respond once before it is decommissioned.", n)
		case s.staying(n) && s.claims[n].terminating:
			return reasonUnhealthy, fmt.Sprintf("The volume claim of node %d is being deleted. Delete its pod too.", n)
		case s.staying(n):
			if reason, message = s.obstacle(target); reason != "" {
				return reason, message
			}
		case s.view.members[n] == "" && !s.removable(n):
			return reasonJoining, fmt.Sprintf("Node %d is starting, and must join before it can be decommissioned.", n)
		}
	}
	if s.set.replicas > target {
		return reasonLeaving, fmt.Sprintf("Data is moving off the nodes numbered %d and higher.", target)
	}
	for n := range target {
		if !s.staying(n) {
			return reasonJoining, fmt.Sprintf("Node %d has not joined yet.", n)
		}
	}
	switch {
	case s.resource.replicas != target:
		return reasonOutOfRange, fmt.Sprintf("The cluster stays at %d nodes, which is the closest allowed size.", target)
	case s.view.state == cluster.ConditionMoving:
		return reasonRebalancing, "Replicas are moving between the nodes."
	}
	return reasonSettled, "The cluster has the requested number of nodes."
}
