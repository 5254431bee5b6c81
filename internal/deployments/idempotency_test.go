package deployments

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// counterClass counts its requests and calls. It reports the idempotency headers that it sees.
const counterClass = `import { DurableObject } from "cloudflare:workers";
	export class Thing extends DurableObject {
		add(by = 1) { const n = (this.ctx.storage.kv.get("n") ?? 0) + by; this.ctx.storage.kv.put("n", n); return n }
		async fetch(request) {
			const { pathname } = new URL(request.url);
			if (pathname.endsWith("/headers")) return Response.json([...request.headers].filter(([name]) => name.includes("key")));
			if (pathname.endsWith("/pass")) return this.env.THING.getByName("inner").fetch("http://thing/add", request);
			if (pathname.endsWith("/slow")) await scheduler.wait(5000);
			return Response.json(this.add(pathname.endsWith("/get") ? 0 : 1));
		}
	}`

func counterProject(worker string) *bundle.Bundle {
	b := newProject("app", counterClass+worker)
	b.Objects = []bundle.Binding{{Name: "THING", Class: "Thing"}}
	return b
}

// A client must not be able to replay the answer of a rate limiter or session check.
func TestKeyBehindWorkerIsAnOrdinaryHeader(t *testing.T) {
	runCluster(t, "a b c", func(c *testCluster) {
		c.deploy(counterProject(evalWorker))
		const fetched = `.then((r) => r.json())`
		for _, test := range []struct{ expression, first, second string }{
			{`env.THING.getByName("a").add()`, "1", "2"},
			{`env.THING.getByName("b").fetch("http://thing/add", request)` + fetched, "1", "2"},
			{`env.THING.getByName("c").fetch("http://thing/pass", request)` + fetched, "1", "2"},
			{`env.THING.getByName("d").fetch("http://thing/headers", request)` + fetched, `[["idempotency-key","k"]]`, `[["idempotency-key","k"]]`},

			{`env.THING.getByName("e", { idempotencyKey: "k" }).add()`, "1", "1"},
			{`env.THING.get(env.THING.idFromName("f"), { idempotencyKey: "ü k" }).fetch("http://thing/add")` + fetched, "1", "1"},
			{`env.THING.getByName("e", { idempotencyKey: "k" }).add(2).catch((e) => e.code)`, `"idempotency_key_reused"`, `"idempotency_key_reused"`},
			{`env.THING.getByName("g", { idempotencyKey: null }).add()`, "1", "2"},
		} {
			for _, want := range []string{test.first, test.second} {
				if _, got := c.eval("k", test.expression); got != want {
					t.Errorf("%s = %s, want %s", test.expression, got, want)
				}
			}
		}
		c.expect(`env.THING.getByName("a", { idempotencyKey: 1 })`, "must be a string")
	})
}

// lossyConn fails instead of returning a response while lose is set.
type lossyConn struct {
	net.Conn

	lose *atomic.Bool
}

func (c lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.lose.Swap(false) {
		return 0, errors.New("connection lost")
	}
	return n, err
}

func TestLibraryCallThroughWorkerRunsOnce(t *testing.T) {
	const worker = `export default { async fetch(request, env) {
		const response = await env.THING.getByName("a").fetch(request);
		if (request.url.endsWith("/throw")) throw new Error("after the write");
		return response;
	} }`
	runCluster(t, "a", func(c *testCluster) {
		c.deploy(counterProject(worker))
		var lose atomic.Bool
		library, err := client.New(client.Config{Endpoints: []string{c.entry.URL()}, Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := c.Dial(ctx, network, address)
				return lossyConn{conn, &lose}, err
			},
		}})
		c.check(err)
		defer library.CloseIdleConnections()
		call := func(method string, want int) {
			t.Helper()
			n, err := actor.Invoke[int](c.t.Context(), library.Object("Thing", "a"), method, nil)
			if n != want || (want == 0) != errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Errorf("%s = %d, %v, want %d, or an unknown outcome for 0", method, n, err, want)
			}
		}
		call("add", 1)
		lose.Store(true)
		call("add", 0)
		call("throw", 0)
		call("get", 3)

		// The first attempt goes through the Worker, and the retry would reach the object directly.
		deployed := make(chan error)
		time.AfterFunc(time.Second, func() { deployed <- c.tryDeploy(counterProject("")) })
		lose.Store(true)
		call("slow", 0)
		c.check(<-deployed)
		call("get", 4)

		time.Sleep(5 * time.Minute)
		lose.Store(true)
		call("add", 5)
		if _, got := c.send(http.MethodPost, c.entry.URL()+"/objects/Thing/a/pass", "k", nil); strings.TrimSpace(got) != "1" {
			t.Errorf("an object that passes on the request got %s, want 1", got)
		}
		if _, got := c.send(http.MethodPost, c.entry.URL()+"/objects/Thing/b/pass", "k", nil); strings.TrimSpace(got) != "2" {
			t.Errorf("another such object got %s, want 2", got)
		}
	})
}
