package javascript

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evanw/esbuild/pkg/api"
)

// An AsyncLocalStorage value stays available across every await in its call chain. Other call chains
// do not see the value.
func TestAsyncLocalStorage(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `import { AsyncLocalStorage } from "node:async_hooks"
import { DurableObject, exports } from "cloudflare:workers"
const calls = new AsyncLocalStorage()
export class Counter extends DurableObject { wait(ms) { return scheduler.wait(ms) } }
const work = async function* (ctx) {
	for (let i = 0; i < 3; i++) {
		await ctx.exports.Counter.getByName("x").wait(i)
		await new Promise((done) => setTimeout(() => done(calls.getStore()), 1)).then((seen) => { if (seen !== calls.getStore()) throw new Error("lost") })
		yield calls.getStore()
	}
}
export default {
	async fetch(request, env, ctx) {
		if (exports.Counter !== ctx.exports.Counter) throw new Error("two bindings of one class")
		const one = async (name) => {
			const seen = []
			await calls.run(name, async () => { for await (const store of work(ctx)) seen.push(store) })
			return seen.join("")
		}
		return new Response([...await Promise.all(["a", "b", "c"].map(one)), calls.getStore()].join())
	}
}`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	if got := get(t, address); got != "aaa,bbb,ccc," {
		t.Errorf("calls see %q", got)
	}
}

var workerdFlag = flag.String("workerd", "", "path of workerd, for TestNodeCasesOnWorkerd")

// nodeProgram has cases for the Node.js modules, and workerd's results for them.
const nodeProgram = "testdata/programs/node"

func TestNodeCases(t *testing.T) { checkNodeCases(t, startProgram(t, "node"), false) }

// TestNodeCasesOnWorkerd checks that the results that TestNodeCases expects are those of workerd.
func TestNodeCasesOnWorkerd(t *testing.T) {
	if *workerdFlag == "" {
		t.Skip("needs -workerd; run make node-workerd")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(nodeProgram)); err != nil {
		t.Fatal(err)
	}
	built := api.Build(api.BuildOptions{
		EntryPoints: []string{nodeProgram + "/src/index.js"}, Outfile: filepath.Join(dir, "bundle.js"), Bundle: true, Write: true,
		Format: api.FormatESModule, Conditions: []string{"workerd", "worker", "browser"}, Platform: api.PlatformNeutral,
		MainFields: []string{"browser", "module", "main"}, External: []string{"node:*", "buffer", "crypto", "stream", "util"},
		Banner: map[string]string{"js": `import { createRequire as newRequire } from "node:module"; const require = newRequire("/");`},
	})
	if len(built.Errors) > 0 {
		t.Fatal(api.FormatMessages(built.Errors, api.FormatMessagesOptions{}))
	}
	checkNodeCases(t, startWorkerd(t, filepath.Join(dir, "workerd.capnp")), true)
}

// checkNodeCases runs the cases. Those whose names begin with "node" expect the results of Node.js,
// from which workerd differs.
func checkNodeCases(t *testing.T, address string, onWorkerd bool) {
	t.Helper()
	expected, err := os.ReadFile(nodeProgram + "/expected.json")
	if err != nil {
		t.Fatal(err)
	}
	var got, want map[string]json.RawMessage
	response := get(t, address)
	if err := errors.Join(json.Unmarshal([]byte(response), &got), json.Unmarshal(expected, &want)); err != nil {
		t.Fatalf("%v; the response is %s", err, response)
	}
	if len(got) != len(want) {
		t.Errorf("%d cases ran, want %d", len(got), len(want))
	}
	for name := range got {
		if !bytes.Equal(got[name], want[name]) && !(onWorkerd && strings.HasPrefix(name, "node")) {
			t.Errorf("%q: %s\nwant %s", name, got[name], want[name])
		}
	}
}

// Wrangler installs unenv but not readable-stream, which jsonwebtoken must therefore not need.
func TestJSONWebTokenWithoutStreamPolyfill(t *testing.T) {
	dir := t.TempDir()
	linkPackages(t, dir)
	writeProject(t, dir, `import jwt from "jsonwebtoken"
import { Readable } from "node:stream"
export class Counter {}
export default { async fetch() {
	const token = await new Promise((resolve) => jwt.sign({ sub: "ada" }, "secret", (_, token) => resolve(token)))
	try { Readable.from([]) } catch (error) { return new Response(jwt.verify(token, "secret").sub + ": " + error.message) }
} }`)
	writeConfig(t, dir, "compatibility_flags = ['nodejs_compat']\nalias = { readable-stream = 'not-installed' }\n"+wranglerFile)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	want := "ada: node:stream.Readable.from is not available in Holdfast: run 'npm install readable-stream' in the project"
	if got := get(t, address); !strings.HasPrefix(got, want) {
		t.Errorf("the response is %q, want %q", got, want)
	}
}

// For compatibility dates before 2026-02-19, Cloudflare's Vite plugin starts a Worker with code that does
// this. It must not need readable-stream either.
func TestStartOfViteWorker(t *testing.T) {
	dir := t.TempDir()
	linkPackages(t, dir)
	writeProject(t, dir, `import { Writable } from "node:stream"
const load = globalThis["process"].getBuiltinModule, log = new Writable().on("error", () => {})
const seen = [load("node:process").platform, load("node:util").format("%d", 1), Cloudflare.compatibilityFlags.nodejs_compat]
export class Counter {}
export default { fetch() { try { log.write("") } catch (error) { return new Response(seen + ": " + error.message) } } }`)
	writeConfig(t, dir, "no_bundle = true\nalias = { readable-stream = 'not-installed' }\n"+wranglerFile)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	want := "linux,1,true: node:stream.Writable.write is not available in Holdfast: run 'npm install readable-stream'"
	if got := get(t, address); !strings.HasPrefix(got, want) {
		t.Errorf("the response is %q, want %q", got, want)
	}
}

func TestMissingFunctionsNameThemselves(t *testing.T) {
	const source = `export class Counter {}
const calls = {
	known: () => navigator.sendBeacon("/"),
	method: () => "é".length + Atomics.waitAsync(),
	computed: () => Iterator["zip"]([]),
	construct: () => new Intl.v8BreakIterator(),
}
export default { fetch: (request) => calls[new URL(request.url).pathname.slice(1)]() }`
	for _, config := range []string{"", "no_bundle = true\n"} {
		dir := t.TempDir()
		writeProject(t, dir, source)
		writeConfig(t, dir, config+wranglerFile)
		address, output := startDev(t, dir)
		expectLine(t, output, "clicks runs")
		for path, want := range map[string][2]string{
			"known":     {"Error: navigator.sendBeacon is not available", "3 | known:"},
			"method":    {"TypeError: Atomics.waitAsync is not a function", "4 | method:"},
			"computed":  {`TypeError: Iterator["zip"] is not a function`, "5 | computed:"},
			"construct": {"TypeError: Intl.v8BreakIterator is not a function", "6 | construct:"},
		} {
			if got := get(t, address+"/"+path); !strings.HasPrefix(got, want[0]) || !strings.Contains(got, want[1]) {
				t.Errorf("with %q, the response is %q, want %q", config, got, want)
			}
		}
	}
}

// Importing node:async_hooks must not change how async functions are compiled: libraries compare
// constructors to decide whether a method is async.
func TestAsyncHooksKeepFunctionTypes(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `import { AsyncLocalStorage } from "node:async_hooks"
export class Counter {}
export default { fetch: () => new AsyncLocalStorage().run(1, () =>
	new Response([() => {}, async () => {}, async function* () {}].map((f) => f.constructor.name).join())) }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	if got, want := get(t, address), "Function,AsyncFunction,AsyncGeneratorFunction"; got != want {
		t.Errorf("constructors = %s, want %s", got, want)
	}
}

func TestAsyncLocalStorageReachesCallbacks(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `import { DurableObject } from "cloudflare:workers"
const { AsyncLocalStorage, AsyncResource } = require("async_hooks")
const als = new AsyncLocalStorage()
const now = () => als.getStore()
const later = async () => { await null; return now() }
export class Counter extends DurableObject {
	async check() {
		const shared = scheduler.wait(1), lost = []
		const cases = {
			sharedPromise: () => shared.then(now),
			thenable: async () => await { then: (done) => done(now()) },
			rejection: async () => { try { await Promise.reject() } catch { return now() } },
			microtask: () => new Promise((done) => queueMicrotask(() => done(now()))),
			immediate: () => new Promise((done) => setImmediate(() => done(now()))),
			interval: () => new Promise((done) => {
				let n = 0
				const id = setInterval(() => { if (++n === 2) { clearInterval(id); done(now()) } }, 1)
			}),
			nested: async () => { await als.run("inner", later); return now() },
			thrown: () => { try { als.run("inner", () => { throw 0 }) } catch { return now() } },
			bound: () => als.exit(AsyncResource.bind(later)),
			snapshot: () => als.exit(AsyncLocalStorage.snapshot(), later),
			storage: () => this.ctx.storage.get("k").then(now),
			transaction: () => this.ctx.storage.transaction(later),
			criticalSection: () => this.ctx.blockConcurrencyWhile(later),
		}
		for (const [name, f] of Object.entries(cases)) {
			const seen = await Promise.all([als.run("a", f), als.run("b", f), f()])
			if (seen.join() !== "a,b,") lost.push(name + ": " + seen)
		}
		return lost
	}
}
export default { fetch: (request, env, ctx) =>
	als.run("caller", async () => Response.json(await ctx.exports.Counter.getByName("x").check())) }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	if got := get(t, address); got != "[]" {
		t.Errorf("wrong stores: %s", got)
	}
}
