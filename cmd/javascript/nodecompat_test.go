package javascript

import (
	"os"
	"path/filepath"
	"testing"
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

func TestNodeCompat(t *testing.T) {
	dir := t.TempDir()
	linkPackages(t, dir)
	writeProject(t, dir, `import { EventEmitter } from "node:events"
import { Buffer as Imported } from "node:buffer"
export class Counter {}
export default { fetch: () => new Promise((resolve) => {
	new EventEmitter().on("x", resolve).emit("x", Response.json([Buffer.from(process.env.WORD).toString("base64"), Buffer === Imported]))
}) }`)
	file := "compatibility_flags = [\"nodejs_compat\"]\nvars = { WORD = \"hi\" }\n" + wranglerFile
	if err := os.WriteFile(filepath.Join(dir, "wrangler.toml"), []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	expectResponse(t, "GET", address, "", `["aGk=",true]`)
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
