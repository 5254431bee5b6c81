package pods

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// do injects and undoes a fault.
func do(t *testing.T, c *Cluster, f plan.Fault) (affected []string) {
	t.Helper()
	affected, undo, err := c.Inject(t.Context(), f, "holdfast-2")
	if err != nil {
		t.Fatalf("Inject(%s) = %v", f, err)
	}
	if undo != nil {
		if err := undo(t.Context()); err != nil {
			t.Fatalf("undo %s: %v", f, err)
		}
	}
	return affected
}

// Pods are deleted with the default grace period or with one second. A grace period of zero could
// leave two pods with the same name running.
func TestStop(t *testing.T) {
	w, c := newFakeKubernetes(t)
	var grace []any
	w.react = func(at string, body object) {
		if name, ok := strings.CutPrefix(at, "DELETE pods/"); ok {
			grace = append(grace, body["gracePeriodSeconds"])
			w.start(name)
		}
	}
	if affected := do(t, c, plan.Fault{Kind: "stop", Victims: plan.Owner}); !slices.Equal(affected, []string{"holdfast-2"}) {
		t.Errorf("affected %v, want the owner", affected)
	}
	do(t, c, plan.Fault{Kind: "force-stop", Victims: plan.Any})
	if !slices.Equal(grace, []any{nil, 1.0}) {
		t.Errorf("grace periods are %v, want the default and 1", grace)
	}
	w.log = nil
	do(t, c, plan.Fault{Kind: "restart-all", Victims: plan.ClusterWide})
	if want := []string{"DELETE pods/holdfast-2", "DELETE pods/holdfast-1", "DELETE pods/holdfast-0"}; !slices.Equal(w.log, want) {
		t.Errorf("a rolling restart does %q, want %q", w.log, want)
	}
}

// The kill fault adds an ephemeral container that runs as the node's user. If the pod then enters
// CrashLoopBackOff, undoing the fault deletes the pod.
func TestKill(t *testing.T) {
	w, c := newFakeKubernetes(t)
	for _, waits := range []bool{false, true} {
		w.log = nil
		w.react = func(at string, body object) {
			if name, ok := strings.CutPrefix(at, "DELETE pods/"); ok {
				w.start(name)
				return
			}
			text, _ := json.Marshal(body) //nolint:errchkjson // it was JSON
			for _, want := range []string{`"args":["inside","kill","holdfast-1","2s"]`, `"image":"chaos:1"`, `"runAsUser":7`} {
				if !strings.Contains(string(text), want) {
					t.Errorf("the patch is %s, want %s", text, want)
				}
			}
			spec, _ := body["spec"].(object)
			containers, _ := spec["ephemeralContainers"].([]any)
			beside, _ := containers[0].(object)
			state := object{"running": object{}}
			if waits {
				state = object{"waiting": object{"reason": "CrashLoopBackOff"}}
			}
			w.objects["pods/holdfast-1"]["status"] = object{
				"containerStatuses":          []object{{"name": "holdfast", "restartCount": 1, "state": state}},
				"ephemeralContainerStatuses": []object{{"name": beside["name"], "state": object{"terminated": object{"exitCode": exitKilled}}}},
			}
		}
		do(t, c, plan.Fault{Kind: "kill", Victims: "holdfast-1", Length: 2 * time.Second})
		if got := slices.Contains(w.log, "DELETE pods/holdfast-1"); got != waits {
			t.Errorf("in CrashLoopBackOff: %v, pod deleted: %v", waits, got)
		}
		w.objects = map[string]object{"statefulsets/holdfast": w.objects["statefulsets/holdfast"], "configmaps/holdfast-chaos": {}}
		w.start("holdfast-1")
	}
}

// If a fault is not supported, the error names the missing prerequisite.
func TestSupports(t *testing.T) {
	w, c := newFakeKubernetes(t)
	for name, want := range map[string]string{
		"stop": "", "kill": "", "disk-full": "", "grow": "", "disk-lost": "",
		"freeze": "chaos.shareProcessNamespace", "partition": "Chaos Mesh is not installed", "memory": "not supported on Kubernetes",
	} {
		kind, _ := plan.KindOf(name)
		if err := c.Supports(t.Context(), kind); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Supports(%s) = %v, want %q", name, err, want)
		}
	}
	w.denied = "ephemeralcontainers"
	if kill, _ := plan.KindOf("kill"); c.Supports(t.Context(), kill) == nil {
		t.Error("kill is supported without its permission")
	}
}

// reconcileScale creates and deletes pods to match the number of replicas.
func (w *fakeKubernetes) reconcileScale(at string, body object) {
	spec, _ := body["spec"].(object)
	switch {
	case at != "PATCH holdfastclusters/holdfast":
	case spec["replicas"] == 4.0:
		w.start("holdfast-3")
	default:
		delete(w.objects, "pods/holdfast-3")
	}
}

// Undoing the grow fault removes the added node. After a crash, the next run removes it.
func TestGrow(t *testing.T) {
	w, c := newFakeKubernetes(t)
	w.react = w.reconcileScale
	want := []string{
		"PATCH configmaps/holdfast-chaos", "PATCH holdfastclusters/holdfast", "PATCH holdfastclusters/holdfast", "PATCH configmaps/holdfast-chaos",
	}
	do(t, c, plan.Fault{Kind: "grow", Victims: plan.ClusterWide})
	if !slices.Equal(w.log, want) || c.size() != 3 {
		t.Errorf("grow does %q, want %q; there are %d nodes now", w.log, want, c.size())
	}

	w.log = nil
	if _, _, err := c.Inject(t.Context(), plan.Fault{Kind: "grow", Victims: plan.ClusterWide}, ""); err != nil {
		t.Fatal(err)
	}
	next := &Cluster{api: c.api, name: c.name, monitor: c.monitor, replicas: 4}
	if err := next.clearGrowth(t.Context(), io.Discard); err != nil || !slices.Equal(w.log, want) || next.size() != 3 {
		t.Errorf("the next run: %v; together they do %q, want %q", err, w.log, want)
	}
}

// A network fault creates a NetworkChaos resource, and undoing it deletes the resource.
func TestNetworkFault(t *testing.T) {
	w, c := newFakeKubernetes(t)
	w.objects[meshGroup+"/"+meshVersion] = object{}
	w.react = func(at string, _ object) {
		if at, ok := strings.CutPrefix(at, "POST "); ok {
			w.objects[at]["status"] = object{"conditions": []object{{"type": "AllInjected", "status": "True"}}}
		}
	}
	partition, _ := plan.KindOf("partition")
	if err := c.Supports(t.Context(), partition); err != nil {
		t.Fatal(err)
	}
	var cut object
	react := w.react
	w.react = func(at string, body object) {
		react(at, body)
		if strings.HasPrefix(at, "POST ") {
			cut, _ = body["spec"].(object)
		}
	}
	do(t, c, plan.Fault{Kind: "partition", Victims: "holdfast-1", Length: time.Second})
	text, _ := json.Marshal(cut) //nolint:errchkjson // it was JSON
	for _, want := range []string{
		`"action":"partition"`, `"direction":"both"`, `"selector":{"pods":{"apps":["holdfast-1"]}}`, `{"pods":{"apps":["holdfast-0","holdfast-2"]}}`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the spec is %s, want %s", text, want)
		}
	}
	for at := range w.objects {
		if strings.HasPrefix(at, "networkchaos/") {
			t.Errorf("%s is left", at)
		}
	}
}
