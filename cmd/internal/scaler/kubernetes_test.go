package scaler

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
)

// serve returns a Scaler whose GET requests get the response for the end of their path, and a
// channel with its other requests. The response "401" is that status.
func serve(t *testing.T, responses map[string]string) (*Scaler, chan string) {
	t.Helper()
	writes := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, path, ok := strings.Cut(r.URL.Path, "/namespaces/apps/")
		if !ok {
			path = strings.TrimPrefix(r.URL.Path, "/api/v1/")
		}
		response, ok := responses[path]
		switch {
		case r.Method == http.MethodPatch && r.Header.Get("Content-Type") != "application/merge-patch+json":
			w.WriteHeader(http.StatusUnsupportedMediaType)
		case r.Method != http.MethodGet:
			body, _ := io.ReadAll(r.Body)
			writes <- fmt.Sprintf("%s %s %s", r.Method, path, body)
			response = "{}"
		case !ok:
			w.WriteHeader(http.StatusNotFound)
		case response == "401":
			w.WriteHeader(http.StatusUnauthorized)
			response = `{"error": {"code": "unauthorized"}}`
		}
		io.WriteString(w, response)
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "token"), []byte("t"), 0o600); err != nil {
		t.Fatal(err)
	}
	return New(Config{
		Name: "h", MaxNodes: 8, Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(),
		Kubernetes: &kube.Client{URL: server.URL, Namespace: "apps", Directory: dir, HTTP: server.Client()},
		Admin:      adminclient.New(strings.TrimPrefix(server.URL, "http://"), "t"),
	}), writes
}

// midway is a release of five pods with a target of four, in which nodes 3 and 4 have left.
func midway() map[string]string {
	return map[string]string{
		"holdfastclusters/h": `{"metadata": {"resourceVersion": "r1", "generation": 7}, "spec": {"replicas": 4, "initialReplicas": 3},
			"status": {"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": "earlier"}]}}`,
		"statefulsets/h": `{"metadata": {"resourceVersion": "s1"}, "spec": {"replicas": 5, "selector": {"matchLabels": {"b": "2", "a": "1"}}}}`,
		"pods/h-3":       `{"metadata": {"uid": "p3"}, "spec": {"nodeName": "machine"}}`,
		"persistentvolumeclaims": `{"items": [{"metadata": {"name": "data-h-0", "resourceVersion": "v0"}},
			{"metadata": {"name": "data-h-3", "uid": "c3", "annotations": {"holdfast.dev/member-of": "c/2"}}},
			{"metadata": {"name": "data-h-4", "uid": "c4", "annotations": {"holdfast.dev/member-of": "c/2"}}}]}`,
		"cluster":    `{"cluster_id": "c", "epoch": 2, "state": "ok", "nodes": [{"name": "h-0", "state": "in", "responded": true}]}`,
		"membership": `{"cluster_id": "c", "epoch": 2, "nodes": {"h-0": "in", "h-1": "in", "h-2": "leaving"}}`,
	}
}

func TestRequests(t *testing.T) {
	untargeted := midway()
	untargeted["holdfastclusters/h"] = `{"metadata": {"resourceVersion": "r1"}, "spec": {"initialReplicas": 3}}`
	for _, tc := range []struct {
		responses map[string]string
		want      []string
	}{
		{untargeted, []string{`PATCH holdfastclusters/h {"metadata":{"resourceVersion":"r1"},"spec":{"replicas":5}}`}},
		{midway(), []string{
			`PATCH statefulsets/h/scale {"metadata":{"resourceVersion":"s1"},"spec":{"replicas":4}}`,
			`PATCH persistentvolumeclaims/data-h-0 {"metadata":{"annotations":{"holdfast.dev/member-of":"c/2"},"resourceVersion":"v0"}}`,
			`DELETE persistentvolumeclaims/data-h-3 {"preconditions":{"uid":"c3"}}`,
			`DELETE pods/h-3 {"preconditions":{"uid":"p3"}}`,
			`DELETE persistentvolumeclaims/data-h-4 {"preconditions":{"uid":"c4"}}`,
			`POST nodes/h-2/recommission `,
			`PATCH holdfastclusters/h/status {"status":{"replicas":5,"selector":"a=1,b=2","observedGeneration":7,"conditions":[{"type":"Ready",` +
				`"status":"False","reason":"Leaving","message":"Data is moving off the nodes numbered 4 and higher.",` +
				`"lastTransitionTime":"earlier","observedGeneration":7}]}}`,
		}},
	} {
		s, writes := serve(t, tc.responses)
		if err := s.round(t.Context()); err != nil {
			t.Fatal(err)
		}
		var got []string
		for len(writes) > 0 {
			got = append(got, <-writes)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("requests:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(tc.want, "\n"))
		}
	}
}

// After the admin token has changed, the scaler exits so that Kubernetes restarts it with the new one.
func TestRunEndsWithInvalidToken(t *testing.T) {
	responses := midway()
	responses["cluster"] = "401"
	s, _ := serve(t, responses)
	if err := s.Run(t.Context()); !adminclient.HasCode(err, "unauthorized") {
		t.Errorf("Run() = %v, want the error of the admin API", err)
	}
}
