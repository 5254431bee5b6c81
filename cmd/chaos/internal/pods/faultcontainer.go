package pods

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// mayAddContainer returns an error if a prerequisite for injecting process faults is missing.
func (c *Cluster) mayAddContainer(ctx context.Context, needsSharedPIDs bool) error {
	switch {
	case c.image == "":
		return errors.New("needs --image")
	case needsSharedPIDs && !c.sharedPIDs:
		return errors.New("PID 1 cannot be stopped: set chaos.shareProcessNamespace in the chart")
	}
	put := permission{verb: "patch", resource: "pods", subresource: "ephemeralcontainers", name: c.node(0)}
	return errors.Join(mayStop(ctx, c), c.may(ctx, put))
}

const containerStartTimeout = time.Minute

// faultContainer is an ephemeral container that injects a fault into a node's pod.
type faultContainer struct {
	cluster *Cluster
	fault   plan.Fault
	name    string // container name
	node    string
	pod     pod // state before the fault
}

// injectProcessFault adds an ephemeral container to each victim's pod. The container undoes its
// fault by itself, even if this process dies. See package podfault.
func injectProcessFault(ctx context.Context, c *Cluster, f plan.Fault, victims []string) (plan.Undo, error) {
	name := "chaos-" + strconv.FormatInt(time.Now().UnixMilli(), 36)
	all := make([]*faultContainer, len(victims))
	for i, node := range victims {
		all[i] = &faultContainer{cluster: c, fault: f, name: name, node: node}
	}
	undo := func(ctx context.Context) error {
		return plan.Parallel(all, func(b *faultContainer) error { return b.end(ctx) })
	}
	return undo, plan.Parallel(all, func(b *faultContainer) error { return b.begin(ctx) })
}

// getPod returns the current pod, or the zero value if there is none.
func (b *faultContainer) getPod(ctx context.Context) (now pod, err error) {
	err = b.cluster.call(ctx, http.MethodGet, podKind, b.node, nil, &now)
	if status(err) == http.StatusNotFound {
		return pod{}, nil
	}
	return now, err
}

// begin adds the container and waits until it has started.
func (b *faultContainer) begin(ctx context.Context) (err error) {
	if b.pod, err = b.getPod(ctx); err != nil {
		return err
	}
	container := map[string]any{
		"name": b.name, "image": b.cluster.image, "targetContainerName": containerName, "terminationMessagePolicy": "FallbackToLogsOnError",
		"args": []string{"inside", b.fault.Kind, b.node, b.fault.Length.String()},
	}
	for _, other := range b.pod.Spec.Containers {
		if other.Name == containerName { // copy the node's security context, to run as its user and satisfy the same policy
			container["securityContext"] = other.SecurityContext
		}
	}
	patch := map[string]any{"spec": map[string]any{"ephemeralContainers": []any{container}}}
	if err := b.cluster.call(ctx, http.MethodPatch, podKind, b.node+"/ephemeralcontainers", patch, nil); err != nil {
		return fmt.Errorf("add an ephemeral container to %s: %w", b.node, err)
	}
	ctx, cancel := context.WithTimeout(ctx, containerStartTimeout)
	defer cancel()
	why := ""
	err = await(ctx, "the ephemeral container runs in "+b.node, func() (bool, error) {
		now, err := b.getPod(ctx)
		state := statusOf(now.Status.Ephemeral, b.name).State
		if state.Waiting != nil {
			why = state.Waiting.Reason + " " + state.Waiting.Message
		}
		return state.Running != nil || state.Terminated != nil, err
	})
	if err != nil && why != "" {
		return fmt.Errorf("%w: %s", err, why)
	}
	return err
}

// exitKilled is the exit code of a fault container that was killed together with the node.
const exitKilled = 137

// end waits until the container has undone the fault and the node is running.
func (b *faultContainer) end(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.fault.Length+containerStartTimeout)
	defer cancel()
	var now pod
	err := await(ctx, b.fault.Kind+" of "+b.node+" is over", func() (_ bool, err error) {
		now, err = b.getPod(ctx)
		container := statusOf(now.Status.Ephemeral, b.name)
		return container.Name == "" || container.State.Terminated != nil, err // the container is absent if the pod was replaced
	})
	if err != nil {
		return err
	}
	if done := statusOf(now.Status.Ephemeral, b.name).State.Terminated; done != nil && done.ExitCode != 0 && done.ExitCode != exitKilled {
		return fmt.Errorf("%s beside %s: %s", b.fault.Kind, b.node, done.Message)
	}
	return b.awaitRestart(ctx)
}

// awaitRestart waits until the node is running again. If the pod is in CrashLoopBackOff,
// awaitRestart deletes it, because a replacement pod starts without delay.
func (b *faultContainer) awaitRestart(ctx context.Context) error {
	starts := statusOf(b.pod.Status.Containers, containerName).Restarts
	if b.fault.Kind == "kill" {
		starts++
	}
	waits := false
	err := await(ctx, b.node+" has restarted", func() (bool, error) {
		now, err := b.getPod(ctx)
		node := statusOf(now.Status.Containers, containerName)
		waits = node.State.Waiting != nil && node.State.Waiting.Reason == "CrashLoopBackOff"
		return waits || now.Metadata.UID != b.pod.Metadata.UID || node.State.Running != nil && node.Restarts >= starts, err
	})
	if err == nil && waits {
		return b.cluster.forceStop(ctx, b.node)
	}
	return err
}
