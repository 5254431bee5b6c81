package javascript

import (
	"bufio"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Static assets are served, calls on one stub arrive in order, and the Worker sees the client's IP.
func TestWorkerAndObjects(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"wrangler.toml":     strings.Replace(wranglerFile, "[[durable", "assets = { directory = \"public\", binding = \"FILES\" }\n[[durable", 1),
		"public/hello.html": "a page",
		"index.js": `import { DurableObject } from "cloudflare:workers"
export class Counter extends DurableObject {
	log = []
	record(n) { this.log.push(n) }
	all() { return this.log }
	get size() { return this.log.length }
}
export default {
	async fetch(request, env) {
		const stub = env.COUNTER.getByName("x")
		switch (new URL(request.url).pathname) {
		case "/order":
			await Promise.all(Array.from({ length: 50 }, (_, n) => stub.record(n)))
			return new Response((await stub.all()).every((n, i) => n === i) + " " + await stub.size)
		case "/address":
			return new Response(request.headers.get("CF-Connecting-IP"))
		}
		return env.FILES.fetch(new URL("/hello", request.url))
	}
}`,
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	for path, want := range map[string]string{
		"/hello": "a page", "/hello.html": "a page", "/other": "a page",
		"/order": "true 50", "/address": "127.0.0.1",
	} {
		if got := get(t, address+path); got != want {
			t.Errorf("%s = %q, want %q", path, got, want)
		}
	}
}

// Bodies stream through a Worker to an object and back, and the object learns when the client leaves.
func TestStreamsThroughAWorker(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {
	async fetch(request) {
		if (request.method === "POST") return new Response(String((await request.bytes()).length), { headers: { "Content-Length": "1" } })
		if (request.url.endsWith("/state")) return new Response(this.state)
		return new Response(new ReadableStream({ start: (c) => c.enqueue(new TextEncoder().encode("first\n")), cancel: () => { this.state = "left" } }))
	}
}
export default { fetch: (request, env) => env.COUNTER.getByName("x").fetch(request) }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	for _, size := range []int{10, 100_000, 3_000_000} {
		expectResponse(t, "POST", address, strings.Repeat("x", size), strconv.Itoa(size))
	}
	resp, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); line != "first\n" {
		t.Errorf("the stream begins with %q, %v", line, err)
	}
	resp.Body.Close()
	awaitPrefix(t, address+"/state", "left")
}

// A call with an idempotency key takes effect once, no matter how the Worker passes its body.
func TestIdempotencyKeyThroughWorker(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter { said = ""; async fetch(request) { return new Response(this.said += await request.text()) } }
export default { async fetch(_, env) {
	const init = () => ({ method: "POST", body: new Response("once").body })
	await env.COUNTER.getByName("x", { idempotencyKey: "k" }).fetch("http://a/", init())
	return env.COUNTER.getByName("x", { idempotencyKey: "k" }).fetch("http://a/", new Request("http://b/", init()))
} }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	expectResponse(t, "GET", address, "", "once")
}

func TestWorkersAreInUTC(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {}
export default { fetch() { return new Response(new Date(0).getHours() + " " + new Date(0).getTimezoneOffset()) } }`)
	t.Setenv("TZ", "America/New_York")
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	if got := get(t, address+"/"); got != "0 0" {
		t.Errorf("midnight in UTC is %q, want hour 0 with an offset of 0", got)
	}
	if _, err := os.Stat(filepath.Join(dir, ".holdfast", ".gitignore")); err != nil {
		t.Error(err)
	}
}

// OAuth providers and McpAgent pass the caller's identity in ctx.props.
func TestPropsBelongToOneRequest(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `export class Counter {}
export default { fetch(request, env, ctx) {
	ctx.props.n = (ctx.props.n ?? 0) + 1
	ctx.props = { ...ctx.props, user: "ada" }
	return Response.json(ctx.props)
} }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	for range 2 {
		expectResponse(t, "GET", address, "", `{"n":1,"user":"ada"}`)
	}
}
