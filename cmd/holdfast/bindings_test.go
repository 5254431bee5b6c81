package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Two projects are deployed to real processes. One calls the other, which writes to KV and D1, and
// the owner of the database is killed.
func TestBindingsOnProcesses(t *testing.T) {
	c := startProcesses(t, 3, "--shards", "4")
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	command := func(node int, args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), path, append(args, "--admin", c.nodes[node].adminURL)...).CombinedOutput()
		return string(out), err
	}
	run := func(node int, args ...string) string {
		t.Helper()
		out, err := command(node, args...)
		if err != nil {
			t.Fatalf("holdfast %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return out
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"api/wrangler.json": `{"name": "api", "main": "index.js", "compatibility_date": "2026-12-01", "workers_dev": false,
			"kv_namespaces": [{"binding": "KV"}], "d1_databases": [{"binding": "DB", "database_name": "shop"}],
			"triggers": {"crons": ["0 12 1 7 *"]}}`,
		"api/migrations/0001_orders.sql": "CREATE TABLE orders (item TEXT UNIQUE);",
		"api/index.js": `import { WorkerEntrypoint } from "cloudflare:workers";
			export default class extends WorkerEntrypoint {
				scheduled() {}
				async order(item) {
					await this.env.DB.prepare("INSERT OR IGNORE INTO orders VALUES (?)").bind(item).run();
					await this.env.KV.put(item, "");
					return [await this.env.DB.prepare("SELECT count(*) AS n FROM orders").first("n"), (await this.env.KV.list()).keys.length];
				}
			}`,
		"web/wrangler.json": `{"name": "web", "main": "index.js", "compatibility_date": "2026-12-01", "services": [{"binding": "API", "service": "api"}]}`,
		"web/index.js":      `export default { fetch: async (request, env) => Response.json(await env.API.order(new URL(request.url).pathname)) }`,
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := run(0, "deploy", filepath.Join(dir, "api")); !strings.Contains(out, "Applied 0001_orders.sql to the D1 database shop (DB).") {
		t.Errorf("deploy does not name the migration:\n%s", out)
	}
	run(0, "deploy", filepath.Join(dir, "web"))

	// order retries until it sees the numbers of rows and keys.
	order := func(node, n int) {
		t.Helper()
		want, got := fmt.Sprintf("[%d,%d]", n, n), ""
		for deadline := time.Now().Add(time.Minute); got != want; <-time.After(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("order %d got %s, want %s\n%s", n, got, want, c.logs(-1))
			}
			r, _ := http.NewRequest(http.MethodPost, fmt.Sprint(c.url(node), "/item-", n), nil)
			r.Close = true
			if response, err := new(http.Client).Do(r); err == nil {
				body, _ := io.ReadAll(response.Body)
				response.Body.Close()
				got = string(body)
			}
		}
	}
	for i := range c.nodes {
		order(i, i+1)
	}
	location, survivor := run(0, "objects", "show", "js/d1-database", "shop"), -1
	for i, node := range c.nodes {
		if strings.Contains(location, fmt.Sprint("node-", i+1)) {
			node.kill(t)
			survivor = (i + 1) % len(c.nodes)
		}
	}
	if survivor < 0 {
		t.Fatalf("the database has no owner: %s", location)
	}
	order(survivor, 3)
	order(survivor, 4)
	if out := run(survivor, "sql", "query", "js/d1-database", "shop", "SELECT name FROM d1_migrations"); !strings.Contains(out, "0001_orders.sql") {
		t.Errorf("the query printed %s", out)
	}
	if out := run(survivor, "objects", "get", "js/kv-namespace", "api.KV"); !strings.Contains(out, "value//item-4") {
		t.Errorf("the namespace has the keys %s", out)
	}
	for deadline := time.Now().Add(2 * time.Minute); ; <-time.After(time.Second) {
		out, _ := command(survivor, "objects", "show", "js/cron-schedule", "api")
		if strings.Contains(out, "-07-0") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the schedule has no alarm: %s", out)
		}
	}
}
