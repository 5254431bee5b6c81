package script

import (
	"os"
	"path/filepath"
	"testing"
)

// What is stored for a call follows it over every wait, and is not seen by others.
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
	expect(t, output, "clicks runs")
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
	expect(t, output, "clicks runs")
	asks(t, "GET", address, "", `["aGk=",true]`)
}
