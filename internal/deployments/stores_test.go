package deployments

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

// `make bindings-miniflare` checks that expected.json has Miniflare's results.
func TestBindingsMatchMiniflare(t *testing.T) {
	p, err := project.Read("testdata/bindings", project.Options{}) // outside the bubble, whose clock is before the compatibility date
	if err != nil {
		t.Fatal(err)
	}
	built, err := p.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	runCluster(t, "a", func(c *testCluster) {
		c.deploy(built.Bundle)
		time.Sleep(9 * time.Minute) // the cron triggers of the first eight minutes
		expected, err := os.ReadFile("testdata/bindings/expected.json")
		c.check(err)
		var got, want map[string]any
		c.check(json.Unmarshal(expected, &want))
		if _, body := c.send(http.MethodGet, c.entry.URL(), "", nil); json.Unmarshal([]byte(body), &got) != nil || len(got) != len(want) {
			c.t.Fatalf("got %d results, want %d: %s", len(got), len(want), body)
		}
		for name := range want {
			if !reflect.DeepEqual(got[name], want[name]) {
				c.t.Errorf("%s:\n got %v\nwant %v", name, got[name], want[name])
			}
		}
	})
}

func kvStore(id string) bundle.Store {
	return bundle.Store{Binding: "KV", Kind: bundle.StoreKV, ID: id}
}

// d1Store returns the database "db" with one migration for each script.
func d1Store(scripts ...string) bundle.Store {
	store := bundle.Store{Binding: "DB", Kind: bundle.StoreD1, ID: "db", MigrationsTable: "d1_migrations"}
	for i, script := range scripts {
		store.Migrations = append(store.Migrations, bundle.SQLMigration{Name: fmt.Sprint(i+1, ".sql"), SQL: script})
	}
	return store
}

// Each client repeats its write until it succeeds, and the owner is killed meanwhile.
func TestStoresSurviveTheirOwner(t *testing.T) {
	for class, name := range map[string]string{builtin.D1ClassName: "db", builtin.KVClassName: "kv"} {
		runCluster(t, "a b c", func(c *testCluster) {
			c.deploy(newProject("app", evalWorker, kvStore("kv"), d1Store("CREATE TABLE t (client, part, UNIQUE (client, part))")))
			c.Network.Default.Delay = 2 * time.Millisecond
			owner := c.Owner(class, name)
			if c.entry == owner {
				c.entry = c.Node("b")
			}
			const clients = 40
			var running sync.WaitGroup
			for i := range clients {
				running.Go(func() {
					time.Sleep(time.Duration(i) * time.Millisecond)
					write := fmt.Sprintf(`[await env.DB.batch([1, 2].map((part) => env.DB.prepare("INSERT OR IGNORE INTO t VALUES (%d, ?)").bind(part))),
						await env.KV.put("k%d", "v")].length`, i, i)
					for range 30 {
						status, body := c.eval("", write)
						if status == http.StatusOK {
							return
						}
						if !strings.Contains(body, "outcome unknown") {
							c.t.Errorf("client %d got %d %s, want success or an unknown outcome", i, status, body)
						}
						time.Sleep(time.Second)
					}
					c.t.Errorf("client %d never succeeded", i)
				})
			}
			time.Sleep(clients / 2 * time.Millisecond)
			owner.Kill()
			running.Wait()
			c.expect(`env.DB.prepare("SELECT count(*), count(DISTINCT client) FROM t").raw()`, "[[80,40]]")
			c.expect(`[(await env.KV.list()).keys.length]`, "[40]")
		})
	}
}

func TestStoreLimitsAndOrder(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		c.deploy(newProject("app", evalWorker, kvStore("kv"), d1Store("CREATE TABLE t (v)")))
		c.expect(`env.KV.put("k", new ArrayBuffer((2 << 20) + 1))`, "413 Value length of 2097153 exceeds limit of 2097152.")
		c.expect(`env.KV.put("k", new ArrayBuffer(33 << 20))`, "the limit is 33554432")
		c.expect(`env.KV.list({ cursor: "?" })`, "400 Invalid cursor")
		c.expect(`env.DB.batch(Array(17).fill(env.DB.prepare("INSERT INTO t VALUES (randomblob(1 << 20))")))`, "D1_ERROR: ")
		c.expect(`env.DB.exec("INSERT INTO t VALUES (1)\n\nSELEC")`, "D1_EXEC_ERROR: Error in line 3: SELEC: near")
		c.expect(`env.DB.prepare("SELECT count(*) FROM t").raw()`, "[[0]]")
		// Calls that are not awaited keep their order, even if the first is large.
		c.expect(`(env.KV.put("k", new ArrayBuffer(2 << 20)), env.KV.put("k", "small"), env.KV.get("k").then((v) => [v.length]))`, "[5]")
	})
}

func TestStoresNeedABinding(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		c.deploy(newProject("first", evalWorker, kvStore("shared")))
		c.expect(`env.KV.put("k", "secret")`, "null")
		first := newProject("first", "export {}", kvStore("shared")) // without a Worker, the node serves /objects
		c.deploy(first)
		for _, class := range []string{"js%2Fkv-namespace", "js/kv-namespace", "kv-namespace"} {
			status, body := c.send(http.MethodPost, c.entry.URL()+"/objects/"+class+"/shared/get", "", []byte(`{"keys":["k"]}`))
			if status != http.StatusNotFound && status != http.StatusBadRequest || strings.Contains(body, "secret") {
				c.t.Errorf("a client's request to %s got %d %s", class, status, body)
			}
		}
		c.deploy(newProject("second", evalWorker, kvStore("own")))
		c.expect(`[await env.KV.get("k")]`, "[null]")
		c.deploy(newProject("second", evalWorker, kvStore("shared")))
		c.expect(`env.KV.get("k")`, `"secret"`)
	})
	for _, o := range []bundle.Binding{{Script: "js", Class: "kv-namespace"}, {Script: bundle.NativeScript, Class: builtin.D1ClassName}} {
		b := newProject("app", "")
		o.Name = "STOLEN"
		if b.Objects = append(b.Objects, o); b.Validate() == nil {
			t.Errorf("the binding %+v is valid", o)
		}
	}
}

func TestDeployAppliesD1Migrations(t *testing.T) {
	runCluster(t, "a b c", func(c *testCluster) {
		const create, state = "CREATE TABLE t (v); INSERT INTO t VALUES (1)",
			`[env.VERSION ?? 0, await env.DB.prepare("SELECT v FROM t").raw(), await env.DB.prepare("SELECT name FROM d1_migrations").raw()]`
		first := newProject("app", evalWorker, d1Store(create))
		c.deploy(first)
		next := newProject("app", evalWorker, d1Store(create, "INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3); NONSENSE"))
		next.Vars = map[string]json.RawMessage{"VERSION": json.RawMessage("2")}
		if err := c.tryDeploy(next); err == nil || !strings.Contains(err.Error(), "apply 3.sql to DB: the migration failed") {
			c.t.Errorf("the deployment of a broken migration returned %v", err)
		}
		c.expect(state, `[0,[[1],[2]],[["1.sql"],["2.sql"]]]`)

		c.killOwner(builtin.D1ClassName, "db")
		c.check(c.Eventually("new owners", c.Timeout(), c.Owned))
		next.Stores[0].Migrations[2].SQL = "INSERT INTO t VALUES (3)"
		c.check(c.Eventually("the deployment", c.Timeout(), func() error { return c.tryDeploy(next) }))
		c.expect(state, `[2,[[1],[2],[3]],[["1.sql"],["2.sql"],["3.sql"]]]`)
		c.deploy(first)
		c.deploy(next)
		c.expect(state, `[2,[[1],[2],[3]],[["1.sql"],["2.sql"],["3.sql"]]]`)
	})
}

func TestMigrationsOfAnotherProject(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		const create = "CREATE TABLE t (v)"
		c.deploy(newProject("first", evalWorker, d1Store(create)))
		sameName, otherName := d1Store("DROP TABLE t"), d1Store("DROP TABLE t")
		otherName.Migrations[0].Name = "drop.sql"
		for _, store := range []bundle.Store{sameName, otherName} {
			err := c.tryDeploy(newProject("second", "export {}", store))
			if err == nil || !strings.Contains(err.Error(), `belong to the project \"first\"`) {
				c.t.Errorf("the deployment of %+v returned %v", store.Migrations, err)
			}
		}
		// A project that has the same files continues the history, and any project can have its own.
		c.deploy(newProject("second", "export {}", d1Store(create, "INSERT INTO t VALUES (1)")))
		own := d1Store("INSERT INTO t VALUES (2)")
		own.MigrationsTable = "own"
		c.deploy(newProject("third", "export {}", own))
		c.deploy(newProject("first", evalWorker, d1Store(create, "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (3)")))
		c.expect(`env.DB.prepare("SELECT v FROM t").raw()`, "[[1],[2],[3]]")
	})
}

// Nodes with --script all apply the migrations, and start even if the database has no owner yet.
func TestBundleFileAppliesD1Migrations(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	file := filepath.Join(t.TempDir(), "app.bundle")
	clustersim.Bubble(t, func(t *testing.T) {
		c := &testCluster{t: t}
		packed, err := newProject("app", evalWorker, d1Store("CREATE TABLE IF NOT EXISTS t (v); INSERT INTO t VALUES (1)")).Pack()
		c.check(err)
		c.check(WriteFile(file, packed))
		watchers := make(map[string]*FileWatcher)
		c.Cluster = clustersim.New(t, 1, func(node string, config *holdfast.Config) {
			config.Log, config.Shards = slog.New(slog.DiscardHandler), 4
			config.Classes = map[string]actor.Class{}
			watchers[node], err = NewFileWatcher(config, ScriptHostOptions{}, file)
			c.check(err)
			t.Cleanup(watchers[node].Close)
		})
		defer c.Close()
		c.check(c.Form("a", "b", "c"))
		c.http = c.Client()
		c.Partition("a")
		for _, node := range c.Names() {
			c.check(watchers[node].Attach(t.Context(), c.Node(node).Running()))
		}
		if err := c.Node("a").Running().Ready(); err == nil || !strings.Contains(err.Error(), "JavaScript") {
			t.Errorf("Ready() = %v on a node that does not run the bundle, want that as the reason", err)
		}
		c.Heal()
		for _, node := range c.Names() {
			c.entry = c.Node(node)
			c.check(c.Eventually("the bundle on "+node, time.Minute, func() error {
				if _, got := c.eval("", `env.DB.prepare("SELECT v FROM t").raw()`); got != "[[1]]" {
					return fmt.Errorf("the rows are %s", got)
				}
				return c.entry.Running().Ready()
			}))
		}
	})
}
