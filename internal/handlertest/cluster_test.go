package handlertest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/deployments"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// A fault is what happens to the cluster while a batch of programs runs.
type fault string

const (
	faultNone      fault = "none"
	faultKill      fault = "kill"      // the owner's process is killed
	faultPartition fault = "partition" // the owner is cut off from its peers for 3 s; clients still reach it
	faultStop      fault = "stop"      // the owner shuts down gracefully
	faultDrain     fault = "drain"     // an operator moves the owner's shards away
	faultResume    fault = "resume"    // clients drop their connections and resume their sessions
	faultDeploy    fault = "deploy"    // new versions of the scripts are deployed
	faultOperator  fault = "operator"  // each program's command runs, and an active class is deleted
)

func allFaults() []fault {
	return []fault{faultNone, faultKill, faultPartition, faultStop, faultDrain, faultResume, faultDeploy, faultOperator}
}

// interrupts reports whether the fault may end a running handler.
func (f fault) interrupts() bool {
	return slices.Contains([]fault{faultKill, faultPartition, faultStop, faultDrain}, f)
}

// stagger returns how long to delay the i'th program and its operator command. The commands are
// spread out because a node runs only a few at a time.
func (f fault) stagger(i int) time.Duration {
	if f == faultOperator {
		return millis(10 * i)
	}
	return 0
}

const (
	networkDelay = 2 * time.Millisecond // long enough for many faults to hit an uncommitted batch
	idleTimeout  = 2 * time.Second
)

// class returns the name by which nodes know the target's class.
func (t target) class() string {
	if t == targetGo {
		return "Go"
	}
	return string(t) + "/Interpreter"
}

// path returns the URL path of the target's objects, without a name.
func (t target) path() string {
	return map[target]string{targetGo: "/objects/Go/", targetJS: "/objects/Interpreter/", targetWorker: "/run/"}[t]
}

// A testCluster is three nodes in virtual time that run the interpreters.
type testCluster struct {
	*clustersim.Cluster

	t           *testing.T
	http        *http.Client
	owner       *clustersim.Node // owns the object of every program
	gateway     *clustersim.Node // a node other than the owner
	deployments map[string]int   // number of deployments, by project name
}

// runBatch runs programs side by side on a new cluster, and returns their histories.
func runBatch(t *testing.T, f fault, programs []program) []history {
	t.Helper()
	histories := make([]history, len(programs))
	clustersim.Bubble(t, func(t *testing.T) {
		ctx := t.Context()
		c := &testCluster{t: t, deployments: make(map[string]int)}
		defer func() { c.Close() }()
		c.start()
		clients := make([]*client, len(programs))
		for i, p := range programs {
			clients[i] = c.newClient(i, p, f)
		}
		inject := c.prepare(f, clients)
		forEach(clients, func(_ int, cl *client) {
			cl.connect(ctx, cl.base)
			cl.openOutbound(ctx)
		})

		var running sync.WaitGroup
		for i, cl := range clients {
			running.Go(func() {
				time.Sleep(f.stagger(i) + millis(maxFaultAt-cl.program.FaultAt))
				cl.trigger(ctx)
			})
		}
		time.Sleep(millis(maxFaultAt))
		inject()
		running.Wait()

		forEach(clients, func(i int, cl *client) {
			cl.settle(ctx)
			time.Sleep(2 * idleTimeout) // let the object be evicted, so that finish reads only committed data
			histories[i] = cl.finish(ctx)
		})
	})
	return histories
}

// forEach calls f for all items concurrently.
func forEach[T any](items []T, f func(int, T)) {
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { f(i, item) })
	}
	wg.Wait()
}

func (c *testCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) start() {
	controllers := make(map[string]*deployments.Controller)
	c.Cluster = clustersim.New(c.t, *seedFlag, func(node string, config *holdfast.Config) {
		config.Log = slog.New(slog.DiscardHandler)
		if *logFlag {
			config.Log = slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("at", node)
		}
		config.Limits.IdleTimeout = idleTimeout
		config.Classes = map[string]actor.Class{targetGo.class(): interpreterClass(), "Large": {New: newLargeDatabase}}
		options := deployments.ScriptHostOptions{FetchDial: c.Dial, ReloadTimeout: deployments.DefaultReloadTimeout}
		controller, err := deployments.NewController(config, options, nil)
		c.check(err)
		c.t.Cleanup(controller.Close)
		controllers[node] = controller
	})
	c.t.Cleanup(startServer(c.Network.Listen(serverAddress)))
	c.Network.Default.Delay = networkDelay
	c.check(c.Form("a", "b", "c"))
	for node, controller := range controllers {
		c.check(controller.Attach(c.t.Context(), c.Node(node).Running()))
	}
	c.http = c.Client()
	c.gateway = c.Node("a")
	c.uploadInterpreters()()
	time.Sleep(2 * time.Second)
	if c.owner = c.Owner(targetGo.class(), "any"); c.owner == c.gateway {
		c.gateway = c.Node("b")
	}
}

func (c *testCluster) newClient(index int, p program, f fault) *client {
	// A socket that a Worker serves cannot be resumed, and a deployment closes it.
	p.Relay = p.Relay && f != faultResume && f != faultDeploy
	if p.Via == bindingServiceSocket && f == faultDeploy {
		p.Via = bindingSocket
	}
	node := c.gateway
	if p.Local && f != faultKill && f != faultStop {
		node = c.owner
	}
	for i := 0; ; i++ {
		if name := fmt.Sprintf("p%d-%d", index, i); c.Owner(p.Target.class(), name) == c.owner {
			return newClient(p, node.URL()+p.Target.path(), name, c.http, &websocket.Dialer{NetDialContext: c.Dial})
		}
	}
}

// prepare returns the function that injects the fault and waits until it is over.
func (c *testCluster) prepare(f fault, clients []*client) (inject func()) {
	switch f {
	case faultKill:
		return c.owner.Kill
	case faultPartition:
		return func() {
			c.Partition(c.owner.Name())
			time.Sleep(3 * time.Second)
			c.Heal()
		}
	case faultStop:
		return c.owner.Stop
	case faultDrain:
		return func() { c.mustDo(http.MethodPost, c.owner.AdminURL()+"/api/v1/drain", nil) }
	case faultResume:
		return func() {
			forEach(clients, func(_ int, cl *client) { cl.resume(c.t.Context(), c.gateway.URL()+cl.program.Target.path()) })
		}
	case faultDeploy:
		return c.uploadInterpreters()
	case faultOperator:
		return c.prepareCommands(clients)
	case faultNone:
	}
	return func() {}
}

// mustDo repeats a request until it succeeds, and returns the body of the response.
func (c *testCluster) mustDo(method, url string, body []byte) string {
	var r response
	if !poll(func() bool {
		r = do(c.t.Context(), c.http, method, url, "", body)
		return r.Status == http.StatusOK
	}) {
		c.t.Errorf("%s %s: %v", method, url, r)
	}
	return r.Body
}

// newBundle returns a project of files in testdata. The first is the main module.
func newBundle(name string, classes []string, files ...string) *bundle.Bundle {
	b := &bundle.Bundle{
		Script: name, Main: files[0], CompatibilityDate: "2026-12-01",
		Objects:    []bundle.Binding{{Name: classes[0], Class: classes[0]}},
		Migrations: []bundle.Migration{{Tag: "v1", New: classes}},
	}
	for _, file := range files {
		b.Modules = append(b.Modules, bundle.Module{Name: file, Kind: bundle.ModuleJS, Body: must(os.ReadFile("testdata/" + file))})
	}
	return b
}

// withBindings adds the bindings that programs call.
func withBindings(b *bundle.Bundle) *bundle.Bundle {
	b.Services = []bundle.Service{{Binding: "SERVICE", Script: b.Script, Entrypoint: "Recorder"}}
	b.Stores = []bundle.Store{
		{Binding: "KV", Kind: bundle.StoreKV, ID: b.Script},
		{
			Binding: "DB", Kind: bundle.StoreD1, ID: b.Script, MigrationsTable: "migrations",
			Migrations: []bundle.SQLMigration{{Name: "calls", SQL: "CREATE TABLE calls (peer, output)"}},
		},
	}
	return b
}

// upload loads a new version of a project on all nodes, and returns the function that deploys it.
func (c *testCluster) upload(b *bundle.Bundle) (deploy func()) {
	after := c.deployments[b.Script]
	c.deployments[b.Script]++
	b.Vars = map[string]json.RawMessage{"DEPLOYMENT": marshal(after)}
	version, admin := must(b.Hash()), c.gateway.AdminURL()+"/api/v1"
	c.mustDo(http.MethodPut, admin+"/bundles/"+version+"/0?of=1", must(b.Pack()))
	post := func(action string) {
		c.mustDo(http.MethodPost, fmt.Sprintf("%s/projects/%s/%s?version=%s&after=%d", admin, b.Script, action, version, after), nil)
	}
	post("version")
	post("trial")
	time.Sleep(time.Second)
	return func() { post("deploy") }
}

func (c *testCluster) uploadInterpreters() (deploy func()) {
	classes := []string{"Interpreter"}
	direct := c.upload(withBindings(newBundle(string(targetJS), classes, "interpreter.js")))
	worker := c.upload(withBindings(newBundle(string(targetWorker), classes, "worker.js", "interpreter.js")))
	return func() {
		direct()
		worker()
	}
}

// newLargeDatabase starts an object whose export is too large to be imported in one batch.
func newLargeDatabase(ctx context.Context, state actor.State) (http.Handler, error) {
	_, err := sqlite.Open(state).Exec(ctx, `CREATE TABLE IF NOT EXISTS blobs AS SELECT zeroblob(1900000) FROM (VALUES (1), (2), (3))`)
	return http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), err
}

// prepareCommands prepares faultOperator.
func (c *testCluster) prepareCommands(clients []*client) (inject func()) {
	admin := c.gateway.AdminURL() + "/api/v1"
	c.mustDo(http.MethodPost, c.gateway.URL()+"/objects/Large/export", nil)
	database := []byte(c.mustDo(http.MethodPost, admin+"/object/export?class=Large&name=export", nil))

	const tickers = 4
	project := newBundle("ticker", []string{"Idle", "Ticker"}, "ticker.js")
	c.upload(project)()
	project.Migrations = append(project.Migrations, bundle.Migration{Tag: "v2", Deleted: []string{"Ticker"}})
	removeClass := c.upload(project)
	for i := range tickers {
		c.mustDo(http.MethodPost, fmt.Sprintf("%s/objects/Ticker/%d", c.gateway.URL(), i), nil)
	}
	return func() {
		var commands sync.WaitGroup
		defer commands.Wait()
		for i, cl := range clients {
			commands.Go(func() {
				time.Sleep(faultOperator.stagger(i))
				c.runCommand(cl, database)
			})
		}
		removeClass()
		c.mustDo(http.MethodPost, fmt.Sprintf("%s/classes/%s/delete?objects=%d", admin, url.PathEscape("ticker/Ticker"), tickers), nil)
	}
}

func (c *testCluster) runCommand(cl *client, database []byte) {
	ctx := c.t.Context()
	object, query := c.gateway.AdminURL()+"/api/v1/object", "?class="+cl.program.Target.class()+"&name="+cl.name
	post := func(path, body string) response {
		var r response
		poll(func() bool {
			r = do(ctx, c.http, http.MethodPost, object+path+query, "", []byte(body))
			return !r.rejected() && r.Status != http.StatusTooManyRequests
		})
		if r.Status != http.StatusOK && !strings.Contains(r.Body, "no_database") && !strings.Contains(r.Body, "no_object") {
			cl.fail(ruleProgress, "POST %s: %v", path, r)
		}
		return r
	}
	switch cl.program.Command {
	case commandQuery:
		if r := post("/sql/query", "SELECT tag FROM writes"); r.Status == http.StatusOK {
			cl.record(func(h *history) { h.Queried = slices.Concat(decode[struct{ Rows [][]tag }]([]byte(r.Body)).Rows...) })
		}
	case commandExport:
		post("/sql/export", "")
	case commandUnquarantine:
		post("/clear-quarantine", "")
	case commandImport:
		request := must(http.NewRequestWithContext(ctx, http.MethodPost, object+"/import"+query+"&replace=true", bytes.NewReader(database)))
		if r, err := c.http.Do(request); err == nil {
			r.Body.Close()
		}
	}
}
