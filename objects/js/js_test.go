package js

import (
	"cmp"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/project"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func bundleOf(source string, classes ...string) *bundle.Bundle {
	b := &bundle.Bundle{
		Script: "test", Main: "index.js", CompatibilityDate: "2026-12-01",
		Modules: []bundle.Module{{Name: "index.js", Kind: bundle.ModuleJS, Body: []byte(source)}},
	}
	for _, class := range classes {
		b.Objects = append(b.Objects, bundle.Binding{Name: strings.ToUpper(class), Class: class})
	}
	return b
}

// load loads a script of one module, with a binding for each of its classes.
func load(tb testing.TB, cfg Config, source string, classes ...string) *Script {
	tb.Helper()
	return loadBundle(tb, cfg, bundleOf(source, classes...))
}

func loadBundle(tb testing.TB, cfg Config, b *bundle.Bundle) *Script {
	tb.Helper()
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.NewTextHandler(tb.Output(), nil)))
	cfg.VMs, cfg.Workers = max(cfg.VMs, 1), 1
	runtime := New(cfg)
	tb.Cleanup(runtime.Close)
	script, err := runtime.Load(tb.Context(), b, LoadOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	return script
}

// startObject starts a node that serves the class Thing and the classes in others. It returns a
// Thing object.
func startObject(tb testing.TB, cfg Config, source string, others ...string) *actortest.Object {
	tb.Helper()
	classes := load(tb, cfg, source, append(others, "Thing")...).Classes()
	thing := classes["Thing"]
	return actortest.NewObject(tb, thing, classes)
}

// classWithFetch returns the source of a class whose fetch handler runs body. body can use the
// variables path and request.
func classWithFetch(body string) string {
	return `export class Thing {
		constructor(ctx, env) { this.ctx = ctx; this.storage = ctx.storage; this.env = env }
		async fetch(request) {
			const path = new URL(request.url).pathname;
			` + body + `
		}
	}`
}

// expectResponse checks the body of an object's response.
func expectResponse(t *testing.T, o *actortest.Object, path, want string) {
	t.Helper()
	if status, got, err := o.Call("POST", path, ""); err != nil || got != want || status != http.StatusOK {
		t.Errorf("%s = %d %q, %v, want %q", path, status, got, err, want)
	}
}

// expectResult evaluates a test program in an object and checks the JSON of its result.
func expectResult(t *testing.T, program, want string) {
	t.Helper()
	o := startObject(t, Config{}, classWithFetch("const { storage, ctx, env } = this; return Response.json(await (async () => {"+program+"})())"))
	expectResponse(t, o, "/", want)
}

// exampleBundle builds the TypeScript example. Call it outside a synctest bubble, whose clock is
// earlier than the project's compatibility date.
func exampleBundle(tb testing.TB) *bundle.Bundle {
	tb.Helper()
	p, err := project.Read("../../deploy/examples/typescript", project.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	built, err := p.Build(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return built.Bundle
}

func TestCounter(t *testing.T) {
	counter := actortest.NewObject(t, loadBundle(t, Config{}, exampleBundle(t)).Classes()["Counter"], nil)
	expectResponse(t, counter, "/increment", `{"value":1}`)
	expectResponse(t, counter, "/increment", `{"value":2}`)
	counter.Crash()
	expectResponse(t, counter, "/get", `{"value":2}`)
	expectResponse(t, counter, "/reset", `{"value":0}`)
}

func TestStorage(t *testing.T) {
	for program, want := range map[string]string{
		`await storage.put("k", {a: [1, null]}); return storage.get("k")`:                                `{"a":[1,null]}`,
		`return [await storage.get("k"), await storage.delete("k")]`:                                     `[null,false]`,
		`await storage.put({b: 1, a: 2, c: undefined}); return [...await storage.list()]`:                `[["a",2],["b",1]]`,
		`await storage.put({a: 1, b: 2, c: 3}); return [...(await storage.get(["c", "a", "x"])).keys()]`: `["a","c"]`,
		`await storage.put({a: 1, b: 2, c: 3}); return storage.delete(["a", "b", "x"])`:                  `2`,
		`await storage.put({a1: 1, a2: 2, b: 3});
			return [...(await storage.list({prefix: "a", reverse: true, limit: 1})).keys(), ...(await storage.list({startAfter: "a1", end: "b"})).keys()]`: `["a2","a2"]`,
		`const key = String.fromCodePoint(0x1F600); await storage.put({[key]: 1, "\uFFFD": 2});
			return [...(await storage.list()).values()]`: `[2,1]`,
		`const o = {n: 1}; storage.put("k", o); o.n = 2; return storage.get("k")`:                  `{"n":1}`,
		`await storage.put("k", 1); await storage.deleteAll(); return (await storage.list()).size`: `0`,
	} {
		expectResult(t, program, want)
	}
}

func TestStorageErrors(t *testing.T) {
	for call, want := range map[string]string{
		`storage.put("k", undefined)`:                   "TypeError: put() called with undefined value.",
		`storage.put("k", () => 1)`:                     "DataCloneError",
		`storage.put("x".repeat(2049), 1)`:              "RangeError: Keys cannot be",
		`storage.put("k", "x".repeat(3 << 20))`:         "RangeError: Values cannot be larger than 2097152 bytes.",
		`storage.get(Array(1e4).fill("k".repeat(1e6)))`: "RangeError: The keys of one call cannot be larger",
		`storage.list({limit: 0})`:                      "TypeError: List limit must be positive.",
		`storage.list({start: "a", startAfter: "a"})`:   "TypeError: list() cannot be called with both",
		`storage.setAlarm(0)`:                           "TypeError: setAlarm() cannot be called with an alarm time <= 0",
		`storage.setAlarm(Date.now())`:                  "Error: Your Durable Object class must have an alarm() handler",
		`storage.getCurrentBookmark()`:                  "Error: storage.getCurrentBookmark is not available in Holdfast",
		`fetch("http://example.com/")`:                  "outbound requests are disabled on this node",
	} {
		o := startObject(t, Config{}, classWithFetch(`const { storage } = this;
			return new Response(await `+call+`.then(() => "nothing was thrown", (e) => e.name + ": " + e.message))`))
		if _, got, err := o.Call("GET", "/", ""); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s = %q, %v, want %q", call, got, err, want)
		}
	}
}

func TestTransactions(t *testing.T) {
	for program, want := range map[string]string{
		`await storage.put("k", 1);
			const e = await storage.transaction(async (txn) => { await txn.put("k", 2); throw new Error("no") }).catch((e) => e.message);
			return [e, await storage.get("k")]`: `["no",1]`,
		`const v = await storage.transaction(async (txn) => { await txn.put("k", 2); return 3 }); return [v, await storage.get("k")]`: `[3,2]`,
		`let late; await storage.transaction(async (txn) => { await txn.put("k", 2); txn.rollback(); late = txn });
			return [await storage.get("k") ?? null, await late.get("k").catch((e) => e.message)]`: `[null,"Cannot get() on rolled back transaction"]`,
		// The second transaction waits for the first, and is not affected when the first rolls
		// back.
		`const both = await Promise.allSettled([
				storage.transaction(async (txn) => { await txn.put("a", 1); await txn.get("x"); throw new Error("no") }),
				storage.transaction(async (txn) => { await txn.put("b", (await txn.get("a")) ?? "clean") }),
			]);
			return [both.map((r) => r.status), ...await storage.list()]`: `[["rejected","fulfilled"],["b","clean"]]`,
		// A rollback does not affect concurrent writes or transactions.
		`await Promise.allSettled([storage.transaction(async (txn) => { await txn.get("a"); throw 1 }), storage.put("b", 1)]);
			return storage.get("b")`: `1`,
		`await Promise.allSettled([storage.transaction(() => new Promise(() => {})), storage.transaction((txn) => txn.put("b", 2))]);
			return storage.get("b")`: `2`,
		`return Promise.all([storage.transaction(async (txn) => txn.get("a")), scheduler.wait(1)])`: `[null,null]`,
		// A transaction within a callback is nested.
		`await storage.transaction(async (txn) => {
				await txn.put("a", 1); await storage.transaction(async (inner) => { await inner.put("b", 2) }); throw new Error("no");
			}).catch(() => {});
			return (await storage.list()).size`: `0`,
		`return storage.transaction(async () => { await new Promise(() => {}) }).catch((e) => e.message)`: `"` + abandonedMessage + `"`,
		`try { storage.transactionSync(() => { storage.put("k", 1); throw new Error("no") }) } catch {}
			return [(await storage.list()).size, storage.transactionSync(() => 7)]`: `[0,7]`,
		`return storage.transaction(() => new Promise((r) => setTimeout(r, 1, "late")))`: `"late"`,
	} {
		expectResult(t, program, want)
	}
}

// Awaiting I/O opens the input gate; awaiting storage does not.
func TestGates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, classWithFetch(`
			if (path === "/stored") {
				const n = (await this.storage.get("n")) ?? 0; await this.storage.put("n", n + 1); return new Response(String(n));
			}
			if (path === "/waits") { this.log = (this.log ?? "") + "("; await scheduler.wait(1000); this.log += ")" }
			return new Response(this.log);`))
		var calls sync.WaitGroup
		var mu sync.Mutex
		seen := make(map[string]int)
		for range 50 {
			calls.Go(func() {
				_, n, err := o.Call("GET", "/stored", "")
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					t.Error(err)
				}
				seen[n]++
			})
		}
		calls.Wait()
		if len(seen) != 50 {
			t.Errorf("50 increments with await between read and write gave %d values", len(seen))
		}
		for range 2 {
			calls.Go(func() { _, _, _ = o.Call("GET", "/waits", "") })
		}
		calls.Wait()
		expectResponse(t, o, "/log", "(())")
	})
}

func TestBlockConcurrencyWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, `export class Thing {
			constructor(ctx) {
				this.ctx = ctx;
				this.log = "";
				ctx.blockConcurrencyWhile(async () => { await scheduler.wait(100); this.log += "ready " });
			}
			async fetch(request) {
				if (request.url.endsWith("/fails")) await this.ctx.blockConcurrencyWhile(async () => { throw new Error("no") });
				if (request.url.endsWith("/blocks")) {
					await this.ctx.blockConcurrencyWhile(async () => { this.log += "("; await scheduler.wait(100); this.log += ")" });
				}
				return new Response(this.log);
			}
		}`)
		expectResponse(t, o, "/", "ready ")
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() { _, _, _ = o.Call("GET", "/blocks", "") })
		}
		calls.Wait()
		expectResponse(t, o, "/", "ready ()()()")
		if _, _, err := o.Call("GET", "/fails", ""); err == nil {
			t.Error("a call whose section failed got a response")
		}
		expectResponse(t, o, "/", "ready ")
	})
}

func TestAbort(t *testing.T) {
	o := startObject(t, Config{}, classWithFetch(`
		if (path === "/abort") { this.storage.put("k", 1); try { this.ctx.abort("enough") } catch {} finally { this.storage.put("k", 2) } }
		this.calls = (this.calls ?? 0) + 1;
		return Response.json([this.calls, (await this.storage.get("k")) ?? null]);`))
	expectResponse(t, o, "/", `[1,null]`)
	if _, _, err := o.Call("GET", "/abort", ""); err == nil {
		t.Error("a call that aborted got a response")
	}
	expectResponse(t, o, "/", `[1,null]`)
}

func TestAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, `export class Thing {
			constructor(ctx) { this.storage = ctx.storage }
			async fetch(request) {
				if (request.url.endsWith("/set")) await this.storage.setAlarm(Date.now() + 60000);
				return Response.json([(await this.storage.getAlarm()) !== null, (await this.storage.get("runs")) ?? []]);
			}
			async alarm(info) {
				const runs = (await this.storage.get("runs")) ?? [];
				await this.storage.put("runs", [...runs, info.retryCount]);
				if (runs.length === 0) throw new Error("once more");
			}
		}`)
		expectResponse(t, o, "/set", `[true,[]]`)
		time.Sleep(time.Hour)
		expectResponse(t, o, "/", `[false,[0,1]]`)
	})
}

func TestStubs(t *testing.T) {
	source := `import { DurableObject, env as everywhere } from "cloudflare:workers";
		export class Callee extends DurableObject {
			constructor(ctx, env) { super(ctx, env); this.own = () => 1 }
			add(a, b) { return { sum: a + b, name: this.ctx.id.name } }
			async fails() { throw new RangeError("too much") }
			async fetch(request) {
				if (request.url.endsWith("/fails")) throw new RangeError("too much");
				return new Response(request.method + " " + await request.text(), { status: 201, headers: { "X-A": "b" } });
			}
			alarm() {}
		}
		export class Plain { fetch() { return new Response("plain") } hello() {} }
		` + classWithFetch(`
			const told = (e) => [e.name, e.message, e.remote ?? null];
			const stub = this.env.CALLEE.getByName("ada");
			const response = await stub.fetch("http://any/path", { method: "PUT", body: "hi" });
			return Response.json([
				[response.status, response.headers.get("x-a"), await response.text()],
				await stub.add(1, 2), await everywhere.CALLEE.get(stub.id).add(3, 4),
				await stub.fails().catch(told), await stub.fetch("http://any/fails").catch(told),
				await stub.nothing().catch(told), await stub.own().catch(told), stub.toString(), await stub.alarm().catch(told),
				(await this.env.PLAIN.getByName("x").hello().catch(told))[0],
			]);`)
	o := startObject(t, Config{VMs: 3}, source, "Callee", "Plain")
	expectResponse(t, o, "/", `[[201,"b","PUT hi"],{"sum":3,"name":"ada"},{"sum":7,"name":"ada"},`+
		`["RangeError","too much",true],["RangeError","too much",true],`+
		`["TypeError","The RPC receiver does not implement the method \"nothing\".",true],`+
		`["TypeError","The RPC receiver does not implement the method \"own\".",true],`+
		`"[object DurableObject]",`+
		`["TypeError","'alarm' is a reserved method and cannot be called over RPC.",true],"TypeError"]`)
}

func TestNames(t *testing.T) {
	o := startObject(t, Config{}, `export class Other {}
		`+classWithFetch(`
			const { THING, OTHER } = this.env;
			const id = THING.idFromName("a"), thrown = (f) => { try { f(); return null } catch (e) { return e.name } };
			return Response.json([
				String(id).length, id.name, id.equals(THING.idFromString(String(id))), THING.idFromString(String(id)).name ?? null,
				THING.newUniqueId().equals(THING.newUniqueId()), thrown(() => OTHER.get(id)), thrown(() => OTHER.idFromString(String(id))),
				thrown(() => THING.idFromString("x")), thrown(() => THING.get("a")),
			]);`), "Other")
	expectResponse(t, o, "/", `[64,"a",true,null,false,"TypeError","TypeError","TypeError","TypeError"]`)
}

// Objects of a VM share module variables, but not storage.
func TestForgedNamespace(t *testing.T) {
	o := startObject(t, Config{}, classWithFetch(`const Namespace = this.env.THING.constructor, names = [];
		for (const number of [-1, 1, 2 ** 40, {}, "0"]) {
			for (const use of [(n) => n.getByName("a"), (n) => n.newUniqueId()]) {
				try { use(new Namespace(number)); names.push("accepted") } catch (e) { names.push(e.name) }
			}
		}
		return new Response([...new Set(names)].join())`))
	expectResponse(t, o, "/", "TypeError")
}

func TestForeignObjects(t *testing.T) {
	o := startObject(t, Config{}, `let taken;
		export class Other { constructor(ctx) { taken = ctx.storage } fetch() { return new Response("") } }
		`+classWithFetch(`
			await (await this.env.OTHER.getByName("x").fetch("http://x/")).text();
			return new Response(await taken.get("k").catch((e) => e.message.slice(0, 68)));`), "Other")
	expectResponse(t, o, "/", "Cannot perform I/O on behalf of a different Durable Object. I/O obje")
}

func TestHungHandlersEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, classWithFetch(`
			if (path === "/hangs") await new Promise(() => {});
			if (path === "/polls") return new Response(await new Promise((resolve) => { this.tell = resolve }));
			this.tell?.("news");
			return new Response("");`))
		began := time.Now()
		if status, _, err := o.Call("GET", "/hangs", ""); err != nil || status != http.StatusInternalServerError || time.Since(began) > time.Second {
			t.Errorf("a call that hangs = %d, %v after %v, want 500 at once", status, err, time.Since(began))
		}
		var poll sync.WaitGroup
		poll.Go(func() { expectResponse(t, o, "/polls", "news") })
		time.Sleep(time.Minute) // the poll must not be treated as hung, because a later request can resolve it
		expectResponse(t, o, "/tell", "")
		poll.Wait()
	})
}

// A request constructed from another one keeps its body.
func TestCopiedRequestKeepsBody(t *testing.T) {
	o := startObject(t, Config{VMs: 2}, `export class Echo { async fetch(request) { return new Response("<" + await request.text() + ">") } }`+classWithFetch(`
		const stub = this.env.ECHO.getByName("x");
		if (path === "/kept") return stub.fetch(new Request("http://other/", request));
		if (path === "/read") return new Response(await new Request("http://other/", request).text());
		if (path === "/stream") return stub.fetch("http://other/", { method: "POST", body: request.body });
		return stub.fetch(request);`), "Echo")
	for path, want := range map[string]string{"/plain": "<hi>", "/read": "hi", "/stream": "<hi>", "/kept": "<hi>"} {
		if _, got, err := o.Call("POST", path, "hi"); err != nil || got != want {
			t.Errorf("%s = %q, %v, want %q", path, got, err, want)
		}
	}
}

// Console output goes to the script log, not the node log.
func TestConsoleUsesScriptLog(t *testing.T) {
	var output strings.Builder
	log := slog.New(slog.NewTextHandler(&output, nil))
	expectResponse(t, startObject(t, Config{Log: log}, classWithFetch(`console.log("hello", path); return new Response("")`)), "/x", "")
	if !strings.Contains(output.String(), `msg="hello /x" class=Thing object_name=a object=`) {
		t.Errorf("the log has %q", output.String())
	}
}
