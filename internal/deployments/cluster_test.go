package deployments

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// testCluster is a cluster of controllers in virtual time.
type testCluster struct {
	*clustersim.Cluster

	t           *testing.T
	http        *http.Client
	entry       *clustersim.Node // gets the test's requests
	deployments map[string]int   // the last deployment number of each project
	rollback    bool             // deployments are rollbacks
	controllers map[string]*Controller
}

// runCluster runs test on a new cluster of the named nodes.
func runCluster(t *testing.T, nodes string, test func(c *testCluster), changes ...func(*holdfast.Config)) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	clustersim.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nodes, changes...)
		defer c.Close()
		test(c)
	})
}

// startCluster forms a cluster in the caller's bubble.
func startCluster(t *testing.T, nodes string, changes ...func(*holdfast.Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, deployments: make(map[string]int), controllers: make(map[string]*Controller)}
	c.Cluster = clustersim.New(t, 1, func(node string, config *holdfast.Config) {
		config.Log, config.Shards = slog.New(slog.DiscardHandler), 4 // few shards make idle minutes cheap
		config.Classes = map[string]actor.Class{}
		for _, change := range changes {
			change(config)
		}
		controller, err := NewController(config, ScriptHostOptions{ReloadTimeout: DefaultReloadTimeout, Development: true}, nil)
		c.check(err)
		t.Cleanup(controller.Close)
		c.controllers[node] = controller
	})
	c.check(c.Form(strings.Fields(nodes)...))
	for node, controller := range c.controllers {
		c.check(controller.Attach(t.Context(), c.Node(node).Running()))
	}
	c.http, c.entry = c.Client(), c.Node(c.Names()[0])
	return c
}

func (c *testCluster) restart(node string) {
	c.t.Helper()
	c.Node(node).Stop()
	c.Node(node).Start()
	c.check(c.controllers[node].Attach(c.t.Context(), c.Node(node).Running()))
}

func (c *testCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// killOwner kills the owner of an object, and makes another node the entry.
func (c *testCluster) killOwner(class, name string) {
	c.Owner(class, name).Kill()
	c.entry = c.Node(c.Up()[0])
}

// send returns the status and body of a response. key is an optional idempotency key.
func (c *testCluster) send(method, url, key string, body []byte) (int, string) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	response, err := c.http.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

// tryDeploy uploads and deploys a bundle, and waits until the nodes have switched.
func (c *testCluster) tryDeploy(b *bundle.Bundle) error {
	c.t.Helper()
	version, err := b.Hash()
	c.check(err)
	packed, err := b.Pack()
	c.check(err)
	query := fmt.Sprintf("?version=%s&after=%d&rollback=%v", version, c.deployments[b.Script], c.rollback)
	for _, step := range []struct {
		method, path string
		body         []byte
	}{
		{http.MethodPut, "/bundles/" + version + "/0?of=1", packed},
		{http.MethodPost, "/projects/" + b.Script + "/version" + query, nil},
		{http.MethodPost, "/projects/" + b.Script + "/deploy" + query, nil},
	} {
		if status, body := c.send(step.method, c.entry.AdminURL()+admin.Prefix+step.path, "", step.body); status != http.StatusOK {
			return fmt.Errorf("%s %s: %d %s", step.method, step.path, status, body)
		}
	}
	c.deployments[b.Script]++
	time.Sleep(2 * time.Second)
	return nil
}

func (c *testCluster) deploy(b *bundle.Bundle) {
	c.t.Helper()
	c.check(c.tryDeploy(b))
}

// evalWorker is a Worker that evaluates the query of a request as an expression. It responds with
// the result as JSON, or with status 500 and the exception.
const evalWorker = `
	export default {
		async fetch(request, env, ctx) {
			try {
				return Response.json(await eval("(async () => " + decodeURIComponent(new URL(request.url).search.slice(1)) + ")()") ?? null);
			} catch (error) {
				return new Response(error.message, { status: 500 });
			}
		},
	};`

func newProject(name, source string, stores ...bundle.Store) *bundle.Bundle {
	return &bundle.Bundle{
		Script: name, Main: "index.js", CompatibilityDate: "2026-12-01", Stores: stores,
		Modules: []bundle.Module{{Name: "index.js", Kind: bundle.ModuleJS, Body: []byte(source)}},
	}
}

// eval sends an expression to evalWorker.
func (c *testCluster) eval(key, expression string) (status int, result string) {
	return c.send(http.MethodPost, c.entry.URL()+"/?"+url.PathEscape(expression), key, nil)
}

// expect checks that the result or exception of an expression contains want.
func (c *testCluster) expect(expression, want string) {
	c.t.Helper()
	if _, got := c.eval("", expression); !strings.Contains(got, want) {
		c.t.Errorf("%s = %s, want %s", expression, got, want)
	}
}
