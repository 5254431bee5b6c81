package checks

import (
	"os"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	scaler     = "Deployment/holdfast-scaler "
	resource   = "HoldfastCluster/holdfast "
	autoscaler = "HorizontalPodAutoscaler/holdfast "
)

// holdfastCluster is the part of the custom resource that the chart may set.
type holdfastCluster struct {
	metav1.TypeMeta

	Metadata metav1.ObjectMeta
	Spec     struct{ Replicas, InitialReplicas int }
}

func scalingCases() []valuesCase {
	const role = "Role/holdfast-scaler "
	return []valuesCase{
		{
			name: "the scaler by default",
			want: []string{
				resource + "spec = {initialReplicas: 3, replicas: 3}",
				scaler + "spec template spec containers holdfast args = [scaler, --name=holdfast, --max-nodes=64, '--metrics=:8081']",
				scaler + "spec template spec containers holdfast env HOLDFAST_ADMIN value = holdfast-admin.apps.svc:8081",
			},
			none: []string{statefulSet + "spec replicas", autoscaler + "spec", "ConfigMap/holdfast data shards"},
		},
		{
			name:   "the scaler's permissions",
			values: `{scaler: {maxNodes: 3, tokenSecret: my-token}, serviceMonitor: {enabled: true}}`,
			want: []string{
				role + "rules = [" +
					"{apiGroups: [holdfast.dev], resources: [holdfastclusters, holdfastclusters/status], resourceNames: [holdfast], verbs: [get, patch]}, " +
					"{apiGroups: [apps], resources: [statefulsets], resourceNames: [holdfast], verbs: [get]}, " +
					"{apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [holdfast], verbs: [patch]}, " +
					"{apiGroups: [''], resources: [pods], resourceNames: [holdfast-0, holdfast-1, holdfast-2], verbs: [get, delete]}, " +
					"{apiGroups: [''], resources: [persistentvolumeclaims], resourceNames: [data-holdfast-0, data-holdfast-1, data-holdfast-2], " +
					"verbs: [patch, delete]}, {apiGroups: [''], resources: [persistentvolumeclaims], verbs: [list]}]",
				scaler + "spec template spec volumes admin secret secretName = my-token",
				"PodMonitor/holdfast-scaler spec podMetricsEndpoints = [{port: metrics}]",
			},
			alone: true,
		},
		{
			name:   "autoscaling",
			values: `autoscaling: {enabled: true, maxReplicas: 9}`,
			want: []string{
				resource + "spec = {initialReplicas: 3}",
				autoscaler + "spec scaleTargetRef = {apiVersion: holdfast.dev/v1alpha1, kind: HoldfastCluster, name: holdfast}",
				autoscaler + "spec minReplicas = 3", autoscaler + "spec maxReplicas = 9",
				autoscaler + "spec behavior scaleDown stabilizationWindowSeconds = 900",
				"ConfigMap/holdfast data shards = '64'",
				node + "env HOLDFAST_SHARDS valueFrom configMapKeyRef = {name: holdfast, key: shards, optional: true}",
			},
			none: []string{statefulSet + "spec replicas"},
		},
		{
			name:   "an external autoscaler",
			values: `autoscaling: {enabled: true, external: true, maxReplicas: 4}`,
			want:   []string{resource + "spec = {initialReplicas: 3}", "ConfigMap/holdfast data shards = '16'"},
			none:   []string{autoscaler + "spec"},
			alone:  true,
		},
		{
			name:   "no scaler",
			values: `{scaler: {enabled: false}, replicas: 5, persistence: {retentionPolicy: {whenScaled: Delete}}}`,
			want:   []string{statefulSet + "spec replicas = 5", statefulSet + "spec persistentVolumeClaimRetentionPolicy whenScaled = Delete"},
			none:   []string{resource + "spec", scaler + "spec", role + "rules"},
			alone:  true,
		},
	}
}

func TestInvalidScalingValues(t *testing.T) {
	c := loadChart(t)
	for values, want := range map[string]string{
		`persistence: {retentionPolicy: {whenScaled: Delete}}`: "could delete volumes",
		`replicas: 65`: "exceeds scaler.maxNodes",
		`autoscaling: {enabled: true, maxReplicas: 65}`:                          "exceeds scaler.maxNodes",
		`autoscaling: {enabled: true, minReplicas: 2}`:                           "minReplicas",
		`autoscaling: {enabled: true, minReplicas: 9}`:                           "does not exceed maxReplicas",
		`{autoscaling: {enabled: true}, replicas: 1}`:                            "3 or more",
		`{autoscaling: {enabled: true}, scaler: {enabled: false}}`:               "requires scaler.enabled",
		`{autoscaling: {enabled: true}, chaos: {enabled: true, allow: [scale]}}`: "conflicts with autoscaling",
	} {
		if _, err := render(c, parseValues(t, values)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("render(%s) = %v, want an error with %q", values, err, want)
		}
	}
}

// The README's autoscaling policies render, and each has one autoscaler that targets the resource.
func TestAutoscalingExamples(t *testing.T) {
	text, err := os.ReadFile(chartDir + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("(?s)```yaml\n(autoscaling:.*?)```").FindAllStringSubmatch(string(text), -1)
	if len(examples) != 2 {
		t.Fatalf("found %d examples, want 2", len(examples))
	}
	for _, example := range examples {
		r := mustRender(t, loadChart(t), parseValues(t, example[1]))
		all := r.ofKind("HorizontalPodAutoscaler", "ScaledObject")
		if len(all) != 1 {
			t.Fatalf("%s has the autoscalers %v, want one", example[1], all)
		}
		expect(t, r, all[0].String()+" spec scaleTargetRef = {apiVersion: holdfast.dev/v1alpha1, kind: HoldfastCluster, name: holdfast}")
	}
}
