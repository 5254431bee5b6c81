package deployments

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// retryWorker evaluates its query like evalWorker. The expression can use:
//
//   - first, which is true in the first attempt;
//   - w(v), which adds a row for v in the way that the path names;
//   - after(ms, v), which waits before it calls w(v).
const retryWorker = `import { DurableObject, WorkerEntrypoint } from "cloudflare:workers";
	const insert = (env, key, v) => env.DB.prepare("INSERT INTO t VALUES (?, ?)").bind(key, v).run().then(() => v);
	export class Thing extends DurableObject {
		insert(key, v) { return insert(this.env, key, v) }
		async notify(key, callback) { return this.insert(key, await callback()) }
		async slow(key, v) { await scheduler.wait(1000); return this.insert(key, v) }
		async fetch(request) {
			const { pathname, search } = new URL(request.url), key = search.slice(1);
			if (pathname === "/count") return new Response(String(this["count " + key] = (this["count " + key] ?? 0) + 1));
			if (pathname === "/busy" && !this.ready) return (this.ready = true, new Response(null, { status: 503 }));
			return new Response(await this.insert(key, request.headers.get("V") ?? await request.text()));
		}
	}
	export class Service extends WorkerEntrypoint { insert(key, v) { return insert(this.env, key, v) } }
	export default { async fetch(request, env, ctx) {
		const { pathname, search } = new URL(request.url), key = request.headers.get("Idempotency-Key");
		const first = request.headers.get("Attempt") === "1";
		let thing = env.THING.getByName("a");
		const post = (init) => thing.fetch("http://thing/?" + key, { method: "POST", ...init }).then((r) => r.text());
		const w = {
			d1: (v) => insert(env, key, v),
			rpc: (v) => thing.insert(key, v),
			objects: (v) => env.THING.getByName(v).insert(key, v),
			service: (v) => env.SERVICE.insert(key, v),
			header: (v) => post({ headers: { V: v, Traceparent: crypto.randomUUID() } }),
			stream: (v) => post({ body: new ReadableStream({ pull(c) { c.enqueue(new TextEncoder().encode(v)); c.close() } }) }),
		}[pathname.slice(1)];
		const after = (ms, v) => scheduler.wait(ms).then(() => w(v)), all = (...list) => Promise.all(list);
		return new Response(String(await eval("(async () => {" + decodeURIComponent(search.slice(1)) + "})()")));
	} }`

func runRetryCluster(t *testing.T, nodes string, test func(c *testCluster)) {
	t.Helper()
	runCluster(t, nodes, func(c *testCluster) {
		b := newProject("app", retryWorker, kvStore("kv"), d1Store("CREATE TABLE t (key, v)"))
		b.Services = []bundle.Service{{Binding: "SERVICE", Script: "app", Entrypoint: "Service"}}
		b.Objects = []bundle.Binding{{Name: "THING", Class: "Thing"}}
		c.deploy(b)
		test(c)
	})
}

// attempt runs a program on retryWorker, and returns the response's body or error code.
func (c *testCluster) attempt(number int, key, way, program string) string {
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.entry.URL()+"/"+way+"?"+url.PathEscape(program), nil)
	if err != nil {
		return err.Error()
	}
	r.Header = http.Header{"Idempotency-Key": {key}, "Attempt": {fmt.Sprint(number)}}
	response, err := c.http.Do(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	_, code, failed := strings.Cut(string(body), `"code":"`)
	if code, _, _ = strings.Cut(code, `"`); failed {
		return code
	}
	return string(body)
}

// rows returns the sorted values that the requests with a key have written.
func (c *testCluster) rows(key string) string {
	return c.attempt(0, "rows", "", `return (await env.DB.prepare("SELECT v FROM t WHERE key = '`+key+`' ORDER BY v").raw()).join(" ")`)
}

const keyReused = "idempotency_key_reused"

// A first attempt that returns early stands for one that was interrupted.
func TestKeyedRetryAppliesEachCallOnce(t *testing.T) {
	tests := []struct{ name, program, retry, rows string }{
		{"same calls", `return all(w("a"), w("b"), w("c"))`, "a,b,c", "a b c"},
		{"identical calls", `await w("a"); return first || all(w("a"), w("a"))`, "a,a", "a a a"},
		{"reordered", `return first ? all(w("a"), w("b")) : all(w("b"), w("a"))`, "b,a", "a b"},
		{"extra concurrent call", `return first ? w("a") : all(w("x"), w("a"))`, "x,a", "a x"},
		{"extra call that is awaited", `if (!first) await w("x"); return w("a")`, keyReused, "a"},
		{"refusal is caught", `if (!first) await w("x").catch(() => { thing = env.THING.get(thing.id) }); return w("a")`, "a", "a"},
		{"skipped call", `if (first) await w("a"); return w("b")`, "b", "a b"},
		{"other argument", `return all(w("a"), w(first ? "b" : "c"), w("d"))`, keyReused, "a b d"},
		{"other argument and an extra call", `return first ? w("a") : all(w("x"), w("b"))`, keyReused, "a"},
		{"other argument in a busy Worker", `setInterval(() => {}, 5000); return w(first ? "a" : "b")`, keyReused, "a"},
		{
			"other completion order",
			`const chain = async (ms, v) => { await w(v); return after(ms, v + v) };
			return all(chain(first ? 100 : 900, "a"), chain(500, "b"))`, "aa,bb", "a aa b bb",
		},
		{
			"other completion order after an interruption",
			`const a = after(first ? 100 : 5000, "a"); return first ? a : all(a, w("b"))`, "a,b", "a b",
		},
		{"waitUntil", `ctx.waitUntil(after(100, first ? "b" : "c")); return w("a")`, "a", "a b"},
	}
	runRetryCluster(t, "a", func(c *testCluster) {
		for _, way := range []string{"d1", "rpc", "objects", "service", "header", "stream"} {
			for i, test := range tests {
				key := fmt.Sprint(way, i)
				c.attempt(1, key, way, test.program)
				time.Sleep(time.Second)
				for number := 2; number <= 3; number++ {
					began := time.Now()
					if got := c.attempt(number, key, way, test.program); got != test.retry {
						c.t.Errorf("%s, %s: attempt %d = %s, want %s", way, test.name, number, got, test.retry)
					}
					if took := time.Since(began); took > 10*time.Second && !strings.Contains(test.name, "busy") {
						c.t.Errorf("%s, %s: attempt %d took %v of virtual time", way, test.name, number, took)
					}
				}
				time.Sleep(time.Second)
				if got := c.rows(key); got != test.rows {
					c.t.Errorf("%s, %s: the rows are %q, want %q", way, test.name, got, test.rows)
				}
			}
		}
	})
}

func TestKeyedRetryEdgeCases(t *testing.T) {
	runRetryCluster(t, "a", func(c *testCluster) {
		for key, test := range map[string]struct{ program, first, retry, rows string }{
			"unique-id": {`return env.THING.get(env.THING.newUniqueId()).insert(key, "a")`, "a", keyReused, "a"},
			"forwarded": {
				`return (await thing.fetch("http://thing/?" + key, { method: "POST", headers: request.headers, body: "a" })).text()`,
				"a", "a", "a",
			},
			"own-key": {`return post({ headers: { "Idempotency-Key": crypto.randomUUID() }, body: "a" })`, "a", "a", "a a"},
			// The object has not stored its 503, so the first of the two calls must not run in the retry.
			"worker-retries": {`for (;;) {
				const response = await thing.fetch("http://thing/busy?" + key, { method: "POST", body: "a" });
				if (response.ok) return w("b");
			}`, "b", "b", "a b"},
			// The call that handles the failure would keep the retry from continuing.
			"error-path": {`const stub = env.THING.getByName("error-path");
				if (!(await stub.fetch("http://thing/busy?" + key, { method: "POST", body: "a" })).ok) await w("failed");
				return w("b")`, "outcome_unknown", "b", "a b"},
			"read-follows-write": {`env.KV.put(key, "v"); return env.KV.get(key)`, "v", "v", ""},
			// The read has preceded the held write in the first attempt, and the write waits for what follows it.
			"read-overtakes": {
				`const b = first || env.KV.put(key, "v"); await env.KV.get("other"); await w("a"); await b; return "done"`,
				"done", "done", "a",
			},
			"large-stream": {`return post({ body: new Blob([new Uint8Array(1 << 20), "x"]).stream() })`, "body_too_large", "body_too_large", ""},
			"callback":     {`await thing.notify(key, () => "a"); return w("b")`, "b", "b", "a b"},
			"many-calls": {`for (let n = 0; n <= 4096; n += 512) {
				try { await all(...Array.from({ length: 512 }, () => env.KV.delete(key))) } catch (e) { return n + " " + /may make 4096/.test(e) }
			}`, "4096 true", "4096 true", ""},
		} {
			for i, want := range []string{test.first, test.retry} {
				if got := c.attempt(i+1, key, "d1", test.program); got != want {
					c.t.Errorf("%s: attempt %d = %s, want %s", key, i+1, got, want)
				}
			}
			if got := c.rows(key); got != test.rows {
				c.t.Errorf("%s: the rows are %q, want %q", key, got, test.rows)
			}
		}
	})
}

// Calls a and b differ only in a part that a retry may change. If b took the place of a in the retry, a
// would be sent again as a new call.
func TestKeyedRetryTellsSimilarCallsApart(t *testing.T) {
	runRetryCluster(t, "a", func(c *testCluster) {
		for key, calls := range map[string]string{
			"copied": `a = () => count("http://thing", { "Idempotency-Key": key }), b = () => count("http://thing", {})`,
			"removed": `a = () => count("http://thing", request.headers),
				b = () => count("http://thing", [...request.headers].filter(([name]) => name !== "attempt"))`,
			"port":   `a = () => count("http://thing:1", {}), b = () => count("http://thing:2", {})`,
			"scheme": `a = () => count("http://thing", {}), b = () => count("https://thing", {})`,
			"own":    `u = new URL(request.url), a = () => count(u.origin, {}), b = () => count("https://" + u.host, {})`,
		} {
			program := `const count = (origin, headers) => thing.fetch(origin + "/count?" + key, { headers }).then((r) => r.text());
				const ` + calls + `; return first ? a() : all(b(), a())`
			c.attempt(1, key, "", program)
			if got := c.attempt(2, key, "", program); got != "2,1" {
				c.t.Errorf("%s: the retry = %s, want 2,1: a new result for b, and the stored one for a", key, got)
			}
		}
	})
}

func TestConcurrentAttemptsWithOneKey(t *testing.T) {
	runRetryCluster(t, "a b c", func(c *testCluster) {
		c.Network.Default.Delay = time.Millisecond
		race := func(key, program string) string {
			var attempts sync.WaitGroup
			for number := 1; number <= 4; number++ {
				attempts.Go(func() { c.attempt(number, key, "objects", program) })
			}
			attempts.Wait()
			time.Sleep(5 * time.Second)
			return c.rows(key)
		}
		if got := race("diverging", `const n = request.headers.get("Attempt"); await all(w("a" + n), w("b" + n))`); len(got) != len("a1 b1") ||
			got[1] != got[4] {
			c.t.Errorf("attempts with different calls wrote %q, want the rows of one attempt", got)
		}
		// A call that is in progress in another attempt fails, and the Worker repeats it.
		const persistent = `for (;;) {
			try { return await env.THING.getByName("a").slow(key, "a") } catch { await scheduler.wait(300) }
		}`
		if got := race("persistent", persistent); got != "a" {
			c.t.Errorf("attempts that repeat a failed call wrote %q, want a", got)
		}

		// The log survives its owner.
		const program = `return w(first ? "a" : "b")`
		c.attempt(1, "failover", "objects", program)
		c.killOwner(builtin.CallLogClassName, builtin.CallLogName("app", "failover"))
		c.check(c.Eventually("new owners", c.Timeout(), c.Owned))
		if got, rows := c.attempt(2, "failover", "objects", program), c.rows("failover"); got != keyReused || rows != "a" {
			c.t.Errorf("a different retry after a failover = %s with the rows %q, want %s and a", got, rows, keyReused)
		}
	})
}
