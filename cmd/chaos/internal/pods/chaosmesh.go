package pods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// Network faults use Chaos Mesh (https://chaos-mesh.org). A NetworkPolicy would not work: it cannot
// deny traffic that the chart's own policy allows, and it usually leaves open connections intact.
const (
	meshGroup   = "chaos-mesh.org"
	meshVersion = "v1alpha1"
	meshLabel   = "holdfast-chaos" // label on the NetworkChaos resources; its value is the StatefulSet's name
)

type chaosMeshProbe struct{ err error }

// networkChaos is a Chaos Mesh NetworkChaos resource.
type networkChaos struct {
	APIVersion string         `json:"apiVersion"`
	Kind       string         `json:"kind"`
	Metadata   metadata       `json:"metadata"`
	Spec       map[string]any `json:"spec"`
	Status     struct {
		Conditions []struct{ Type, Status string } `json:"conditions,omitempty"`
	} `json:"status"`
}

func (n networkChaos) injected() bool {
	return slices.Contains(n.Status.Conditions, struct{ Type, Status string }{"AllInjected", "True"})
}

// spec returns the NetworkChaos spec for a kind of fault, with the values described in plan.Kinds.
func spec(kind string) map[string]any {
	switch kind {
	case "partition", "partition-one":
		return map[string]any{"action": "partition", "direction": "both"}
	case "partition-out":
		return map[string]any{"action": "partition", "direction": "to"}
	case "delay":
		return map[string]any{"action": "delay", "direction": "both", "delay": map[string]string{"latency": "40ms", "jitter": "20ms"}}
	case "loss":
		return map[string]any{"action": "loss", "direction": "both", "loss": map[string]string{"loss": "5"}}
	case "duplicate":
		return map[string]any{"action": "duplicate", "direction": "both", "duplicate": map[string]string{"duplicate": "20"}}
	case "slow-link":
		// In Chaos Mesh, mbps means megabytes per second.
		rate := map[string]any{"rate": "1mbps", "limit": 20 << 20, "buffer": 10000}
		return map[string]any{"action": "bandwidth", "direction": "both", "bandwidth": rate}
	}
	return nil
}

const (
	injectTimeout  = 20 * time.Second
	restoreTimeout = time.Minute
	// expiryMargin is added to the duration after which Chaos Mesh ends a fault by itself. That
	// expiry matters only if this program fails to undo the fault first.
	expiryMargin = 30 * time.Second
)

// mayImpairNetwork tests whether Chaos Mesh works, and caches the result. Checking for its CRDs is
// not enough, because the controller may be missing.
func mayImpairNetwork(ctx context.Context, c *Cluster) error {
	if c.mesh == nil {
		c.mesh = &chaosMeshProbe{c.tryMesh(ctx)}
	}
	return c.mesh.err
}

func (c *Cluster) tryMesh(ctx context.Context) error {
	err := c.api.Call(ctx, http.MethodGet, "/apis/"+meshGroup+"/"+meshVersion, nil, nil)
	if status(err) == http.StatusNotFound {
		return errors.New("network faults are unavailable: Chaos Mesh is not installed")
	}
	if err != nil {
		return err
	}
	for _, verb := range []string{"create", "get", "list", "delete"} {
		if err := c.may(ctx, permission{verb: verb, group: meshGroup, resource: "networkchaos"}); err != nil {
			return err
		}
	}
	try := plan.Fault{Kind: "delay", Length: time.Second}
	undo, err := impairNetwork(ctx, c, try, []string{c.node(0)})
	if undo != nil {
		err = errors.Join(err, undo(context.WithoutCancel(ctx)))
	}
	if err != nil {
		return fmt.Errorf("a test fault with Chaos Mesh failed: %w", err)
	}
	return nil
}

// impairNetwork impairs the links between each victim and its peers, and waits until that takes
// effect. Clients are not affected.
func impairNetwork(ctx context.Context, c *Cluster, f plan.Fault, victims []string) (plan.Undo, error) {
	stamp := strconv.FormatInt(time.Now().UnixMilli(), 36)
	object := func(victim string) string { return victim + "-" + stamp }
	undo := func(ctx context.Context) error {
		return plan.Parallel(victims, func(victim string) error { return c.restoreNetwork(ctx, object(victim)) })
	}
	return undo, plan.Parallel(victims, func(victim string) error {
		others := slices.DeleteFunc(c.nodes(), func(name string) bool { return name == victim })
		if f.Kind == "partition-one" {
			others = others[:1]
		}
		pods := func(names ...string) map[string]any {
			return map[string]any{"pods": map[string][]string{c.api.Namespace: names}}
		}
		n := networkChaos{APIVersion: meshGroup + "/" + meshVersion, Kind: "NetworkChaos", Spec: spec(f.Kind)}
		n.Metadata = metadata{Name: object(victim), Labels: map[string]string{meshLabel: c.name}}
		n.Spec["mode"], n.Spec["selector"] = "all", pods(victim)
		n.Spec["target"] = map[string]any{"mode": "all", "selector": pods(others...)}
		n.Spec["duration"] = (f.Length + injectTimeout + expiryMargin).String()
		if err := c.call(ctx, http.MethodPost, netKind, "", n, nil); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, injectTimeout)
		defer cancel()
		return await(ctx, "Chaos Mesh has applied "+f.Kind+" to "+victim, func() (bool, error) {
			var now networkChaos
			err := c.call(ctx, http.MethodGet, netKind, object(victim), nil, &now)
			return now.injected(), err
		})
	})
}

// restoreNetwork deletes a NetworkChaos resource and waits until it is gone. Chaos Mesh keeps the
// resource until the network is restored.
func (c *Cluster) restoreNetwork(ctx context.Context, object string) error {
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	if err := c.remove(ctx, netKind, object, nil); err != nil {
		return err
	}
	return c.awaitDeleted(ctx, netKind, object)
}

// clearNetwork ends all remaining network faults of the release.
func (c *Cluster) clearNetwork(ctx context.Context, progress io.Writer) error {
	if c.may(ctx, permission{verb: "list", group: meshGroup, resource: "networkchaos"}) != nil {
		return nil //nolint:nilerr // then no run can have made any
	}
	var left struct{ Items []networkChaos }
	err := c.call(ctx, http.MethodGet, netKind+"?labelSelector="+meshLabel+"="+c.name, "", nil, &left)
	if status(err) == http.StatusNotFound {
		return nil // Chaos Mesh is not installed
	}
	for _, n := range left.Items {
		fmt.Fprintf(progress, "removing %s, left by an earlier run\n", n.Metadata.Name) //nolint:errcheck // progress output is best effort
		err = errors.Join(err, c.restoreNetwork(ctx, n.Metadata.Name))
	}
	return err
}
