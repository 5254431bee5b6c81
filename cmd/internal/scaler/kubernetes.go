package scaler

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// API paths of collections, with %s for the namespace.
const (
	resourcesPath = "/apis/holdfast.dev/v1alpha1/namespaces/%s/holdfastclusters"
	setsPath      = "/apis/apps/v1/namespaces/%s/statefulsets"
	podsPath      = "/api/v1/namespaces/%s/pods"
	claimsPath    = "/api/v1/namespaces/%s/persistentvolumeclaims"
)

const (
	memberAnnotation = "holdfast.dev/member-of"
	// claimSelector matches a label of the chart's claim template.
	claimSelector = "holdfast.dev/scaled-by="
)

// resourceStatus is the status of a HoldfastCluster.
type resourceStatus struct {
	Replicas   int          `json:"replicas"`
	Selector   string       `json:"selector"` // tells an autoscaler which pods to measure
	Generation int64        `json:"observedGeneration"`
	Conditions [1]condition `json:"conditions"`
}

type condition struct {
	Type       string `json:"type"`
	Status     string `json:"status"`
	Reason     string `json:"reason"`
	Message    string `json:"message"`
	Since      string `json:"lastTransitionTime"`
	Generation int64  `json:"observedGeneration"`
}

// metadata is a subset of Kubernetes' ObjectMeta. Like the other types that are only decoded, it
// relies on encoding/json to match names regardless of case.
type metadata struct {
	Name, UID, ResourceVersion, DeletionTimestamp string
	Generation                                    int64
	Labels, Annotations                           map[string]string
}

type fields = map[string]any

// kubeRelease implements release with the Kubernetes API.
type kubeRelease struct {
	api  *kube.Client
	name string
}

func (k kubeRelease) call(ctx context.Context, method, collection, suffix string, body, into any) error {
	return k.api.Call(ctx, method, fmt.Sprintf(collection, url.PathEscape(k.api.Namespace))+suffix, body, into)
}

func (k kubeRelease) podPath(n int) string   { return fmt.Sprintf("/%s-%d", k.name, n) }
func (k kubeRelease) claimPath(n int) string { return fmt.Sprintf("/data-%s-%d", k.name, n) }

func (k kubeRelease) resource(ctx context.Context) (resource, error) {
	var r struct {
		Metadata metadata
		Spec     struct{ Replicas, InitialReplicas int }
		Status   resourceStatus
	}
	err := k.call(ctx, http.MethodGet, resourcesPath, "/"+k.name, nil, &r)
	return resource{
		version: r.Metadata.ResourceVersion, generation: r.Metadata.Generation,
		replicas: r.Spec.Replicas, initial: r.Spec.InitialReplicas, status: r.Status,
	}, err
}

func (k kubeRelease) statefulSet(ctx context.Context) (statefulSet, error) {
	var s struct {
		Metadata metadata
		Spec     struct {
			Replicas int
			Selector struct{ MatchLabels map[string]string }
		}
		Status struct {
			ObservedGeneration int64
			UpdateRevision     string
		}
	}
	err := k.call(ctx, http.MethodGet, setsPath, "/"+k.name, nil, &s)
	var labels []string
	for _, key := range slices.Sorted(maps.Keys(s.Spec.Selector.MatchLabels)) {
		labels = append(labels, key+"="+s.Spec.Selector.MatchLabels[key])
	}
	set := statefulSet{version: s.Metadata.ResourceVersion, replicas: s.Spec.Replicas, selector: strings.Join(labels, ",")}
	if s.Status.ObservedGeneration == s.Metadata.Generation {
		set.revision = s.Status.UpdateRevision
	}
	return set, err
}

// pods gets the pods by name, because a permission to list would cover all pods of the namespace.
func (k kubeRelease) pods(ctx context.Context, count int) (map[int]pod, error) {
	type podCondition struct{ Type, Status string }
	pods := make(map[int]pod)
	for n := range count {
		var p struct {
			Metadata metadata
			Spec     struct{ NodeName string }
			Status   struct{ Conditions []podCondition }
		}
		if err := k.call(ctx, http.MethodGet, podsPath, k.podPath(n), nil, &p); kube.HasStatus(err, http.StatusNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		pods[n] = pod{
			uid: p.Metadata.UID, revision: p.Metadata.Labels["controller-revision-hash"], terminating: p.Metadata.DeletionTimestamp != "",
			scheduled:     p.Spec.NodeName != "",
			unschedulable: p.Spec.NodeName == "" && slices.Contains(p.Status.Conditions, podCondition{"PodScheduled", "False"}),
		}
	}
	return pods, nil
}

func (k kubeRelease) claims(ctx context.Context) (map[int]claim, error) {
	var list struct{ Items []struct{ Metadata metadata } }
	if err := k.call(ctx, http.MethodGet, claimsPath, "?labelSelector="+url.QueryEscape(claimSelector+k.name), nil, &list); err != nil {
		return nil, err
	}
	claims := make(map[int]claim)
	for _, item := range list.Items {
		m := item.Metadata
		if n, ok := Ordinal(m.Name, "data-"+k.name+"-"); ok {
			claims[n] = claim{
				uid: m.UID, version: m.ResourceVersion, memberOf: m.Annotations[memberAnnotation], terminating: m.DeletionTimestamp != "",
			}
		}
	}
	return claims, nil
}

func replicasPatch(version string, replicas int) kube.MergePatch {
	return kube.MergePatch{"metadata": fields{"resourceVersion": version}, "spec": fields{"replicas": replicas}}
}

func (k kubeRelease) setTarget(ctx context.Context, r resource, replicas int) error {
	return k.call(ctx, http.MethodPatch, resourcesPath, "/"+k.name, replicasPatch(r.version, replicas), nil)
}

func (k kubeRelease) setStatus(ctx context.Context, status resourceStatus) error {
	return k.call(ctx, http.MethodPatch, resourcesPath, "/"+k.name+"/status", kube.MergePatch{"status": status}, nil)
}

func (k kubeRelease) setReplicas(ctx context.Context, set statefulSet, replicas int) error {
	return k.call(ctx, http.MethodPatch, setsPath, "/"+k.name+"/scale", replicasPatch(set.version, replicas), nil)
}

func (k kubeRelease) markClaim(ctx context.Context, n int, c claim, memberOf string) error {
	patch := kube.MergePatch{"metadata": fields{"resourceVersion": c.version, "annotations": fields{memberAnnotation: memberOf}}}
	return k.call(ctx, http.MethodPatch, claimsPath, k.claimPath(n), patch, nil)
}

func (k kubeRelease) deleteClaim(ctx context.Context, n int, c claim) error {
	return k.delete(ctx, claimsPath, k.claimPath(n), c.uid)
}

func (k kubeRelease) deletePod(ctx context.Context, n int, p pod) error {
	return k.delete(ctx, podsPath, k.podPath(n), p.uid)
}

func (k kubeRelease) delete(ctx context.Context, collection, path, uid string) error {
	err := k.call(ctx, http.MethodDelete, collection, path, fields{"preconditions": fields{"uid": uid}}, nil)
	if kube.HasStatus(err, http.StatusNotFound) {
		return nil
	}
	return err
}
