package pods

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/podfault"
)

// A faultInjector injects one kind of fault. The caller must call a non-nil Undo even after an error.
type faultInjector struct {
	do func(ctx context.Context, c *Cluster, f plan.Fault, victims []string) (plan.Undo, error)
	// can returns an error if a prerequisite of the fault is missing.
	can func(ctx context.Context, c *Cluster) error
}

func injectors() map[string]faultInjector {
	all := map[string]faultInjector{
		"stop":        {each((*Cluster).stop), mayStop},
		"force-stop":  {each((*Cluster).forceStop), mayStop},
		"disk-lost":   {each((*Cluster).loseVolume), mayLoseVolumes},
		"restart-all": {restartAll, mayStop},
		"grow":        {grow, mayGrow},
	}
	for kind, needsSharedPIDs := range podfault.Kinds() {
		all[kind] = faultInjector{injectProcessFault, func(ctx context.Context, c *Cluster) error {
			return c.mayAddContainer(ctx, needsSharedPIDs)
		}}
	}
	for _, kind := range plan.Kinds() {
		if kind.Network {
			all[kind.Name] = faultInjector{impairNetwork, mayImpairNetwork}
		}
	}
	return all
}

// Supports returns nil if this kind of fault can be injected, or an error that explains why not.
func (c *Cluster) Supports(ctx context.Context, kind plan.Kind) error {
	f, ok := injectors()[kind.Name]
	if !ok {
		return errors.New("not supported on Kubernetes")
	}
	if c.size() < 3 && !slices.Contains(kind.Victims, plan.All) {
		return errors.New("needs at least three nodes")
	}
	return f.can(ctx, c)
}

// Inject starts a fault and returns the affected nodes. If the fault targets [plan.Owner], it hits
// the node named by owner.
func (c *Cluster) Inject(ctx context.Context, f plan.Fault, owner string) (affected []string, undo plan.Undo, err error) {
	does, ok := injectors()[f.Kind]
	if !ok {
		return nil, nil, fmt.Errorf("fault %s is not supported on Kubernetes", f.Kind)
	}
	c.turn++
	if affected, err = f.Victims.Pick(c.nodes(), c.turn, owner); err != nil {
		return nil, nil, err
	}
	if err := does.can(ctx, c); err != nil {
		return affected, nil, err
	}
	undo, err = does.do(ctx, c, f, affected)
	return affected, undo, err
}

// each calls do on all victims in parallel. No undo is needed, because Kubernetes recreates the pods.
func each(do func(*Cluster, context.Context, string) error) func(context.Context, *Cluster, plan.Fault, []string) (plan.Undo, error) {
	return func(ctx context.Context, c *Cluster, _ plan.Fault, victims []string) (plan.Undo, error) {
		return nil, plan.Parallel(victims, func(node string) error { return do(c, ctx, node) })
	}
}

func mayStop(ctx context.Context, c *Cluster) error {
	return c.may(ctx,
		permission{verb: "get", resource: "pods", name: c.node(0)},
		permission{verb: "delete", resource: "pods", name: c.node(0)})
}

// replaceTimeout is how long to wait for a replacement pod after the old pod's grace period.
const replaceTimeout = 2 * time.Minute

// minGraceSeconds is the shortest safe grace period. With 0, Kubernetes could start the replacement
// while the old pod still runs.
const minGraceSeconds = 1

func (c *Cluster) stop(ctx context.Context, node string) error { return c.deletePod(ctx, node, nil) }

func (c *Cluster) forceStop(ctx context.Context, node string) error {
	grace := minGraceSeconds
	return c.deletePod(ctx, node, &grace)
}

// deletePod deletes a pod and waits for its replacement.
func (c *Cluster) deletePod(ctx context.Context, node string, grace *int) error {
	var before pod
	if err := c.call(ctx, http.MethodGet, podKind, node, nil, &before); err != nil {
		return err
	}
	options := map[string]any{"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": map[string]string{"uid": before.Metadata.UID}}
	if grace != nil {
		options["gracePeriodSeconds"] = *grace
	}
	if err := c.remove(ctx, podKind, node, options); err != nil && status(err) != http.StatusConflict { // 409 means already replaced
		return err
	}
	timeout := time.Duration(before.Spec.Grace)*time.Second + replaceTimeout
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	return await(ctx, node+" is replaced", func() (bool, error) {
		var now pod
		err := c.call(ctx, http.MethodGet, podKind, node, nil, &now)
		if status(err) == http.StatusNotFound {
			return false, nil
		}
		return err == nil && now.Metadata.UID != before.Metadata.UID, err
	})
}

// restartAll performs a rolling restart from the highest ordinal down. It deletes pods instead of
// patching the StatefulSet, because the permission to patch would allow running arbitrary code.
func restartAll(ctx context.Context, c *Cluster, _ plan.Fault, _ []string) (plan.Undo, error) {
	nodes := c.nodes()
	slices.Reverse(nodes)
	for _, node := range nodes {
		if err := c.stop(ctx, node); err != nil {
			return nil, err
		}
		if err := c.settle(ctx); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// settleTimeout limits each step of a maintenance operation.
const settleTimeout = 5 * time.Minute

func (c *Cluster) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	return c.WaitHealthy(ctx)
}

func (c *Cluster) claim(node string) string { return "data-" + node }

func mayLoseVolumes(ctx context.Context, c *Cluster) error {
	return errors.Join(mayStop(ctx, c), c.may(ctx, permission{verb: "delete", resource: "persistentvolumeclaims", name: c.claim(c.node(0))}))
}

// loseVolume deletes a pod and its volume claim. Kubernetes keeps the claim until the pod is gone.
func (c *Cluster) loseVolume(ctx context.Context, node string) error {
	// Ignore cancellation. If only the claim were deleted, the pod would lose its volume at a later restart.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTimeout)
	defer cancel()
	if err := c.remove(ctx, claimKind, c.claim(node), nil); err != nil {
		return err
	}
	return c.forceStop(ctx, node)
}
