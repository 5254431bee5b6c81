package pods

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/monitor"
	"github.com/holdfast-dev/holdfast/cmd/internal/adminclient"
	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/placement"
)

type object = map[string]any

// fakeKubernetes serves the parts of the Kubernetes API and the admin API that faults use.
// Resources are keyed by the end of their path.
type fakeKubernetes struct {
	mu      sync.Mutex // guards the following fields
	objects map[string]object
	denied  string                       // access reviews that contain this text are denied
	log     []string                     // mutating requests, in order
	react   func(at string, body object) // called after each change, to act as a controller
	made    int
}

// newFakeKubernetes returns a release of three pods and a Cluster connected to it.
func newFakeKubernetes(t *testing.T) (*fakeKubernetes, *Cluster) {
	t.Helper()
	w := &fakeKubernetes{objects: make(map[string]object), react: func(string, object) {}}
	w.objects["statefulsets/holdfast"] = object{"spec": object{"replicas": 3, "serviceName": "peers"}}
	w.objects["configmaps/holdfast-chaos"] = object{}
	w.objects["holdfastclusters/holdfast"] = object{}
	for i := range 3 {
		w.start(fmt.Sprintf("holdfast-%d", i))
	}
	api, node := httptest.NewServer(http.HandlerFunc(w.serveAPI)), httptest.NewServer(http.HandlerFunc(w.serveNode))
	t.Cleanup(api.Close)
	t.Cleanup(node.Close)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "token"), []byte("t"), 0o600); err != nil {
		t.Fatal(err)
	}
	client := &kube.Client{URL: api.URL, Namespace: "apps", Directory: dir, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	c, err := Open(t.Context(), Config{API: client, Name: "holdfast", TokenFile: filepath.Join(dir, "token"), Image: "chaos:1"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	admins := []*adminclient.Client{adminclient.New(strings.TrimPrefix(node.URL, "http://"), "t")}
	c.monitor = monitor.New(func() []*adminclient.Client { return admins })
	return w, c
}

// start creates a pod, like the StatefulSet controller.
func (w *fakeKubernetes) start(name string) {
	w.made++
	w.objects["pods/"+name] = object{
		"metadata": object{"name": name, "uid": fmt.Sprint(w.made)},
		"spec":     object{"containers": []object{{"name": "holdfast", "securityContext": object{"runAsUser": 7}}}},
		"status":   object{"containerStatuses": []object{{"name": "holdfast", "state": object{"running": object{}}}}},
	}
}

func (w *fakeKubernetes) serveAPI(out http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var body object
	json.NewDecoder(r.Body).Decode(&body) // the body is optional
	if strings.HasSuffix(r.URL.Path, "selfsubjectaccessreviews") {
		text, _ := json.Marshal(body) //nolint:errchkjson // it was JSON
		json.NewEncoder(out).Encode(object{"status": object{"allowed": w.denied == "" || !strings.Contains(string(text), w.denied)}})
		return
	}
	words := strings.Split(strings.TrimPrefix(r.URL.Path, "/"), "/")
	at := strings.Join(words[max(0, len(words)-2):], "/")
	if last := words[len(words)-1]; last == "scale" || last == "ephemeralcontainers" {
		at = strings.Join(words[len(words)-3:len(words)-1], "/")
	}
	if r.Method == http.MethodPost {
		metadata, _ := body["metadata"].(object)
		at = fmt.Sprint(words[len(words)-1], "/", metadata["name"])
		w.objects[at] = body
	}
	there, ok := w.objects[at]
	if !ok {
		out.WriteHeader(http.StatusNotFound)
		return
	}
	switch r.Method {
	case http.MethodPatch:
		for section, values := range body {
			old, _ := there[section].(object)
			old = maps.Clone(old)
			if old == nil {
				old = object{}
			}
			maps.Copy(old, values.(object))
			there[section] = old
		}
	case http.MethodDelete:
		delete(w.objects, at)
	}
	if r.Method != http.MethodGet {
		w.log = append(w.log, r.Method+" "+at)
		w.react(r.Method+" "+at, body)
	}
	json.NewEncoder(out).Encode(there)
}

// serveNode serves the admin API, with one node for each pod.
func (w *fakeKubernetes) serveNode(out http.ResponseWriter, _ *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	view := cluster.Overview{State: cluster.ConditionOK}
	for at := range w.objects {
		if name, ok := strings.CutPrefix(at, "pods/"); ok {
			view.Nodes = append(view.Nodes, cluster.NodeOverview{Name: placement.NodeID(name), State: "in", Alive: true, Responded: true})
		}
	}
	json.NewEncoder(out).Encode(view)
}
