package js

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// cmd/javascript/testdata/cases has the behavior that is shared with workerd.

// keeper is a Room that keeps a stub for a function of the object "other", which counts its calls.
const keeper = `
	function() { return Object.assign(() => this.increment(), { [Symbol.dispose]: () => this.increment("disposed") }) }
	async take() { this.kept = await this.other.function() }
	use() { return this.kept().catch((e) => e.message.slice(0, 28)) }
	reset() { this.ctx.abort() }`

func TestStubEndsWithItsActivation(t *testing.T) {
	withRoom(t, keeper, func(n *roomNode) {
		n.expect("a", "/take", "")
		n.expect("a", "/use", "1")
		if _, _, err := n.start("other", "/reset").Wait(); err == nil {
			t.Fatal("the object was not reset")
		}
		n.expect("b", "/take", "") // the new activation has a target too
		n.expect("a", "/use", "The RPC stub is disconnected")
		n.expect("other", "/dump", "n=1")
	})
}

// A deployment between the two steps of a pipelined call lets the second run.
func TestDrainWaitsForNewTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		classes := load(t, Config{}, `import { DurableObject } from "cloudflare:workers";
			export class Other extends DurableObject { make() { return () => "called" } }
			`+classWithFetch(`const f = await this.env.OTHER.getByName("x").make(); await scheduler.wait(20); return new Response(await f())`),
			"Thing", "Other").Classes()
		node := actortest.NewNode(t, classes)
		var calls sync.WaitGroup
		calls.Go(func() { expectResponse(t, node.Object("Thing", "a"), "/", "called") })
		time.Sleep(10 * time.Millisecond)
		node.Object("Other", "x").Reload(classes["Other"])
		calls.Wait()
	})
}

// A target keeps its object in memory until it has not been called for 15 minutes.
func TestUnusedTargetExpires(t *testing.T) {
	withRoom(t, keeper, func(n *roomNode) {
		n.expect("a", "/take", "")
		for _, want := range []string{"1", "2"} {
			time.Sleep(14 * time.Minute)
			n.expect("a", "/use", want)
		}
		time.Sleep(17 * time.Minute)
		n.expect("other", "/dump", "disposed=1 n=2")
		n.expect("a", "/use", "The RPC stub is disconnected")
	})
}

func TestTargetsAreUnreachableWithoutAStub(t *testing.T) {
	withRoom(t, keeper+`
		forge() { return this.other["#call"]("call", "token", [], []).catch((e) => e.message) }`, func(n *roomNode) {
		n.expect("a", "/take", "")
		n.expect("a", "/forge", "'#call' is a reserved method and cannot be called over RPC.")
	})
}

func TestTargetLimit(t *testing.T) {
	expectCallResult(t, `many(n) { return Array.from({ length: n }, () => () => 1) }`, `
		const first = await stub.many(9999), refused = await stub.many(2).catch((e) => e.name);
		return [refused, await (await stub.many(1))[0]()]`, `["RangeError",1]`)
}

// withWorker is withRoom with a Worker whose fetch handler is body. The variable stub is the object "a".
func withWorker(t *testing.T, members, body string, test func(n *roomNode, serve func() *httptest.ResponseRecorder)) {
	t.Helper()
	withRoom(t, members+`
		static worker = globalThis.worker = async (stub) => { `+body+` }`, func(n *roomNode) {
		test(n, func() *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			n.script.ServeWorker(w, httptest.NewRequestWithContext(n.t.Context(), "GET", "/worker", nil), n)
			return w
		})
		time.Sleep(time.Minute) // let the Worker's last calls finish
	})
}

// A target that never arrives would count against its object's limit for 15 minutes.
func TestUndeliveredTargetsAreDisposed(t *testing.T) {
	t.Run("the call fails", func(t *testing.T) {
		withRoom(t, keeper+` async run() {
			const { other } = this;
			await other.reset().catch(() => {});
			await other.dump(this.function()).catch(() => {});
		}`, func(n *roomNode) {
			n.expect("a", "/run", "")
			n.expect("a", "/dump", "disposed=1")
		})
	})
	t.Run("the caller has left", func(t *testing.T) {
		withWorker(t, keeper+` async slow() { await scheduler.wait(1000); return this.function() }`, `stub.slow(); return new Response()`,
			func(n *roomNode, _ func() *httptest.ResponseRecorder) {
				n.script.ServeWorker(httptest.NewRecorder(), httptest.NewRequest("GET", "/worker", nil), impatientHandles{n})
				time.Sleep(2 * time.Second)
				n.expect("a", "/dump", "disposed=1")
			})
	})
}

// impatientHandles resolves objects to handles that give up on a call after half a second.
type impatientHandles struct{ ObjectResolver }

func (i impatientHandles) Object(class, name, id string) (ObjectHandle, error) {
	handle, err := i.ObjectResolver.Object(class, name, id)
	return impatientHandle{handle}, err
}

type impatientHandle struct{ ObjectHandle }

func (h impatientHandle) Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error {
	call, cancel := context.WithCancel(r.Context())
	time.AfterFunc(time.Second/2, cancel)
	return h.ObjectHandle.Start(ctx, r.WithContext(call), done)
}

// The timers of the export table must not make a transaction look as if it could still finish.
func TestTransactionThatAwaitsACallWithATargetIsAbandoned(t *testing.T) {
	withRoom(t, `run() { return this.storage.transaction(() => this.other.dump(() => {})).catch((e) => e.message) }`, func(n *roomNode) {
		n.expect("a", "/run", abandonedMessage)
	})
}

// limitedHandles resolves objects to handles that have few open calls.
type limitedHandles struct {
	ObjectResolver

	limit int
}

func (l limitedHandles) Object(class, name, id string) (ObjectHandle, error) {
	handle, err := l.ObjectResolver.Object(class, name, id)
	return limitedHandle{handle, make(chan struct{}, l.limit)}, err
}

type limitedHandle struct {
	ObjectHandle

	open chan struct{}
}

func (h limitedHandle) Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error {
	select {
	case h.open <- struct{}{}:
		return h.ObjectHandle.Start(ctx, r, func(response *http.Response, err error) { <-h.open; done(response, err) })
	default:
		return actor.ErrOverloaded
	}
}

// Three calls and two polls reach the limit, so the third poll is refused at first.
func TestCallbacksAtTheLimitOfOpenCalls(t *testing.T) {
	withWorker(t, `run(f) { return f() }`, `return Response.json(await Promise.all([1, 2, 3].map((n) => stub.run(() => n))))`,
		func(n *roomNode, _ func() *httptest.ResponseRecorder) {
			w := httptest.NewRecorder()
			ctx, cancel := context.WithTimeout(n.t.Context(), 10*time.Second)
			defer cancel()
			n.script.ServeWorker(w, httptest.NewRequestWithContext(ctx, "GET", "/worker", nil), limitedHandles{n, 5})
			if got := w.Body.String(); got != "[1,2,3]" {
				t.Errorf("the Worker responded with %q, want [1,2,3]", got)
			}
		})
}

// A forced reload holds back new requests. It must let callbacks through, and must not separate a call
// that it holds back from its functions.
func TestCallbacksDuringAReload(t *testing.T) {
	const members = `async run(f) { let sum = 0; for (let i = 0; i < 3; i++) { sum += await f(); await scheduler.wait(1000) } return sum }
		back() { return this.other.run(() => 1) }`
	for name, call := range map[string]string{"of a Worker": `run(() => 1)`, "of the object": `back()`} {
		t.Run(name, func(t *testing.T) {
			withWorker(t, members, `return new Response(await stub.`+call+`)`, func(n *roomNode, serve func() *httptest.ResponseRecorder) {
				forced, force := context.WithCancel(n.t.Context())
				force()
				got, began := make(chan string), time.Now()
				for _, delay := range []time.Duration{0, time.Second} {
					time.AfterFunc(delay, func() { got <- serve().Body.String() })
				}
				time.Sleep(time.Second / 2)
				if err := n.Host.Reload(forced, "Room", func(id actor.ID) bool { return id == n.Target("Room", "a").ID }); err != nil {
					t.Error(err)
				}
				if first, second := <-got, <-got; first != "3" || second != "3" || time.Since(began) > 9*time.Second {
					t.Errorf("the Worker responded with %q and %q after %v, want 3 twice within 9s", first, second, time.Since(began))
				}
			})
		})
	}
}

func TestCallbackWaitsForCommit(t *testing.T) {
	withWorker(t, `async run(f) { this.increment(); return await f() }`,
		`return new Response(await stub.run(async () => (await fetch("http://example.com/")).status))`,
		func(n *roomNode, serve func() *httptest.ResponseRecorder) {
			n.Committer.Hold()
			done := make(chan string, 1)
			go func() { done <- serve().Body.String() }()
			time.Sleep(5 * time.Second)
			if n.fetches.Load() != 0 {
				t.Error("the callback ran before the commit")
			}
			n.Committer.Release()
			if got := <-done; got != "200" {
				t.Errorf("the Worker responded with %q, want 200", got)
			}
		})
}

// When a Worker's request ends, the targets that it holds are disposed, and its own are disconnected.
func TestTargetsEndWithTheWorkerRequest(t *testing.T) {
	withWorker(t, keeper+` keep(f) { this.kept = f.dup() }`,
		`await stub.function(); await stub.keep(() => "alive"); scheduler.wait(5000); return new Response()`,
		func(n *roomNode, serve func() *httptest.ResponseRecorder) {
			serve()
			n.expect("a", "/use", "alive")
			time.Sleep(6 * time.Second)
			n.expect("a", "/dump", "disposed=1")
			n.expect("a", "/use", "The RPC stub is disconnected")
		})
}

func TestStreamsCannotReachWorkerCallbacks(t *testing.T) {
	withWorker(t, `async run(f, stream) { try { await f(stream && new Blob(["x"]).stream()) } catch (e) { return e.name } }`,
		`return Response.json([await stub.run(() => {}, true), await stub.run(() => new Blob(["x"]).stream())])`,
		func(_ *roomNode, serve func() *httptest.ResponseRecorder) {
			if got, want := serve().Body.String(), `["DataCloneError","DataCloneError"]`; got != want {
				t.Errorf("the Worker responded with %s, want %s", got, want)
			}
		})
}

// A handler that rethrows the error of its own call may have had other effects, so its caller must
// not be told to retry. Properties that cannot be cloned are left out.
func TestErrorPropertiesThatAreLeftOut(t *testing.T) {
	expectCallResult(t, `fail() { throw Object.assign(new Error("x"), { retryable: true, overloaded: true, f() {}, big: "x".repeat(2 << 20), kept: 1 }) }`,
		`return stub.fail().catch((e) => ({ ...e }))`, `{"kept":1,"remote":true}`)
}

// slowTransaction debits, waits a second, and credits.
const slowTransaction = `transact() {
	return this.storage.transaction(async () => {
		this.increment("debit");
		for (const socket of this.ctx.getWebSockets()) socket.send("debited");
		await scheduler.wait(1000);
		this.increment("credit");
	});
}`

func TestWaitingTransactionIsIsolated(t *testing.T) {
	for name, run := range map[string]string{"awaited": `await this.transact()`, "not awaited": `this.transact()`} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, slowTransaction+` async run() { `+run+` }`, func(n *roomNode) {
				socket, began := n.dial(), time.Now()
				call := n.start("a", "/run")
				if got := socket.Received(); len(got) > 0 {
					t.Errorf("the client got %q while the transaction was open", got)
				}
				n.expect("a", "/dump", "credit=1 debit=1")
				if _, _, err := call.Wait(); err != nil || time.Since(began) != time.Second {
					t.Errorf("the request ended with %v after %v, want success after 1s", err, time.Since(began))
				}
			})
		})
	}
}

// A message whose transaction is interrupted has had no effect, so it is redelivered.
func TestWaitingTransactionIsAtomic(t *testing.T) {
	withRoom(t, slowTransaction+` webSocketMessage() { return this.transact() }`, func(n *roomNode) {
		socket := n.dial()
		n.deliver(socket, "go", time.Second/2)
		n.failover()
		n.expect("a", "/dump", "")
		for range 2 {
			n.deliver(socket, "go", 2*time.Second)
			n.expect("a", "/dump", "credit=1 debit=1")
		}
	})
}

func TestOversizedTransactionSaysSo(t *testing.T) {
	expectCallResult(t, `fill() { this.ctx.storage.transactionSync(() => {
		const { sql } = this.ctx.storage;
		sql.exec("CREATE TABLE t (a)");
		for (let i = 0; i < 20; i++) sql.exec("INSERT INTO t VALUES (randomblob(1000000))");
	}) }`, `return stub.fill().catch((e) => [/more than 16777216 bytes written/.test(e.message), /disk/.test(e.message)])`, `[true,false]`)
}
