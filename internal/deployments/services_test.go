package deployments

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// backend returns a private project whose entrypoint API is bound as API and has a class Counter.
func backend(version string) *bundle.Bundle {
	b := newProject("backend", `
		import { DurableObject, WorkerEntrypoint } from "cloudflare:workers";
		export class Counter extends DurableObject {
			add() { const n = (this.ctx.storage.kv.get("n") ?? 0) + 1; this.ctx.storage.kv.put("n", n); return n }
			async bounce(depth) { await scheduler.wait(1); return this.env.API.bounce(depth) }
			async fork(depth) {
				const next = () => this.env.API.forkThrough(depth).catch(() => 0);
				return depth && await next() + await next();
			}
			fetch() {
				const [client, server] = Object.values(new WebSocketPair());
				this.ctx.acceptWebSocket(server);
				return new Response(null, { status: 101, webSocket: client });
			}
			webSocketMessage(socket, message) { socket.send("got " + message) }
		}
		export class API extends WorkerEntrypoint {
			version() { return "`+version+`" }
			add(name, idempotencyKey) { return this.env.COUNTER.getByName(name, { idempotencyKey }).add() }
			addLater(name) { this.ctx.waitUntil(scheduler.wait(1000).then(() => this.add(name))) }
			loop(depth) { return this.env.API.loop(depth + 1).catch(() => depth) }
			bounce(depth) { return this.env.COUNTER.getByName("bounce").bounce(depth + 1).catch(() => depth) }
			async fork() { return 1 + await this.env.API.fork().catch(() => 0) + await this.env.API.fork().catch(() => 0) }
			async forkThrough(depth) { return 1 + await this.env.COUNTER.getByName("fork" + depth % 4).fork(depth - 1) }
			spin() { for (;;) this.big = [this.big, new ArrayBuffer(16 << 20)] }
			fetch(request) {
				if (request.url.endsWith("/wait")) return scheduler.wait(3600000);
				return this.env.COUNTER.getByName("room").fetch(request);
			}
		}`)
	b.Objects, b.Private = []bundle.Binding{{Name: "COUNTER", Class: "Counter"}}, true
	b.Services = []bundle.Service{{Binding: "API", Script: "backend", Entrypoint: "API"}}
	return b
}

func TestServiceBindings(t *testing.T) {
	runCluster(t, "a b c", func(c *testCluster) {
		front := newProject("front", strings.Replace(evalWorker, "try {", `if (request.headers.has("Upgrade")) return env.API.fetch(request); try {`, 1))
		front.Services = append(backend("").Services,
			bundle.Service{Binding: "OBJECT", Script: "backend", Entrypoint: "Counter"}, bundle.Service{Binding: "DEFAULT", Script: "backend"})
		c.deploy(front)
		c.expect(`env.API.version().catch((e) => [e.retryable, e.message])`, `[true,"The service \"backend\" is not running`)

		c.deploy(backend("one"))
		c.expect(`env.API.version()`, `"one"`)
		c.deploy(backend("two"))
		c.expect(`env.API.version()`, `"two"`)
		c.expect(`env.OBJECT.add()`, `does not export "Counter" as a class that extends WorkerEntrypoint`)
		c.expect(`env.DEFAULT.fetch("http://any/")`, `does not export "default"`)
		c.expect(`env.API.fetch("http://any/wait", { signal: AbortSignal.timeout(10) }).catch((e) => e.name)`, `"AbortError"`)
		c.expect(`env.API.spin()`, "exceeded its memory limit")

		c.expect(`[await env.API.loop(1)]`, "[32]")
		c.expect(`[await env.API.bounce(1)]`, "[32]")
		c.expect(`[await env.API.fork()]`, "[1000]")
		c.expect(`{ for (let i = 0; i < 1001; i++) await env.API.version().catch((e) => { throw new Error(i + " " + e.message) }) }`,
			"1000 Too many subrequests. A request or event may cause 1000 service calls: check API")
		// Each node counts for itself. Without a shared count, the depth of 13 would allow 8,191 calls.
		if _, got := c.eval("", `env.API.forkThrough(13).then((n) => n >= 1000 && n <= 3000 || n)`); got != "true" {
			c.t.Errorf("a loop through objects made %s service calls, want 1,000 to 3,000", got)
		}

		c.expect(`env.API.addLater("later")`, "null")
		time.Sleep(2 * time.Second)
		c.expect(`[await env.API.add("later")]`, "[2]")

		// A key that the service gives its call holds after a failover. The client's key does not apply.
		const both = `[await env.API.add("keyed", "k"), await env.API.add("keyed")]`
		for i, want := range []string{"[1,2]", "[1,3]"} {
			if _, got := c.eval("key", both); got != want {
				c.t.Errorf("attempt %d: %s = %s, want %s", i+1, both, got, want)
			}
			if i == 0 {
				c.killOwner("backend/Counter", "keyed")
				c.check(c.Eventually("new owners", c.Timeout(), c.Owned))
			}
		}

		socket, _, err := (&websocket.Dialer{NetDialContext: c.Dial}).Dial("ws"+strings.TrimPrefix(c.entry.URL(), "http"), nil)
		c.check(err)
		defer socket.Close()
		c.check(socket.WriteMessage(websocket.TextMessage, []byte("hello")))
		if _, got, err := socket.ReadMessage(); err != nil || string(got) != "got hello" {
			c.t.Errorf("a socket through the service received %q, %v", got, err)
		}
	})
}

func TestPrivateProjectServesNoClients(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		worker := newProject("worker", evalWorker)
		worker.Private = true
		c.deploy(worker)
		c.deploy(backend(""))
		for _, path := range []string{"/any?1", "/objects/Counter/a"} {
			if status, body := c.send(http.MethodPost, c.entry.URL()+path, "", nil); status != http.StatusNotFound {
				c.t.Errorf("POST %s = %d %s, want 404", path, status, body)
			}
		}
		c.deploy(newProject("public", evalWorker))
		worker.Modules[0].Body = []byte(evalWorker + "\n")
		c.deploy(worker)
		c.expect("[1]", "[1]")
	})
}

func TestMetricsNameJavaScriptClasses(t *testing.T) {
	runCluster(t, "a", func(c *testCluster) {
		front := newProject("front", evalWorker)
		front.Services = backend("").Services
		c.deploy(front)
		c.deploy(backend(""))
		c.expect(`[await env.API.add("a")]`, "[1]")
		_, metrics := c.send(http.MethodGet, c.entry.AdminURL()+"/metrics", "", nil)
		for _, want := range []string{`{class="backend/Counter"} 1`, `{class="other"} 0`} {
			if want = "holdfast_activations_started_total" + want; !strings.Contains(metrics, want) {
				c.t.Errorf("the metrics lack %s", want)
			}
		}
	})
}
