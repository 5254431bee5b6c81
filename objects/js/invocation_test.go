package js

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// roomSource declares a class with helpers; %s is replaced by further members. The path of a request
// names a method. globalThis survives failovers, because all objects share one VM.
const roomSource = `import { DurableObject } from "cloudflare:workers";
export class Room extends DurableObject {
	storage = this.ctx.storage;
	get other() { return this.env.ROOM.getByName("other") }
	increment(key = "n") { const n = (this.storage.kv.get(key) ?? 0) + 1; this.storage.kv.put(key, n); return n }
	dump() { return [...this.storage.kv.list()].map(([key, value]) => key + "=" + value).join(" ") }
	size() { return [...this.storage.kv.list()].length }
	runs() { return globalThis.runs }
	socket() {
		const [client, server] = new WebSocketPair();
		this.ctx.acceptWebSocket(server);
		return new Response(null, { status: 101, webSocket: client });
	}
	async fetch(request) {
		const result = await this[new URL(request.url).pathname.slice(1)]();
		return result instanceof Response ? result : new Response(String(result ?? ""));
	}
	%s
}
globalThis.runs = 0;
export default { async fetch(request, env) {
	const stub = env.ROOM.getByName("a");
	switch (new URL(request.url).pathname) {
	case "/worker": return globalThis.worker(stub);
	default: return stub.fetch(request);
	}
} }`

// roomNode is a node that serves the class of roomSource in virtual time.
type roomNode struct {
	*hosttest.Node

	t       *testing.T
	script  *Script
	gateway *hosttest.Gateway
	fetches atomic.Int32 // outgoing requests
}

func withRoom(t *testing.T, members string, test func(n *roomNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &roomNode{t: t}
		n.script = load(t, Config{Fetch: n}, fmt.Sprintf(roomSource, members), "Room")
		class := n.script.Classes()["Room"]
		class.IdleTimeout = time.Hour
		n.Node = hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Room": class}})
		n.gateway = n.NewGateway()
		test(n)
	})
}

func (n *roomNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.fetches.Add(1)
	if r.URL.Host == "slow" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	response := httptest.NewRecorder().Result()
	response.Request = r
	return response, nil
}

func (n *roomNode) start(object, path string) *hosttest.Call {
	defer synctest.Wait()
	return n.StartCall(n.Target("Room", object), "POST", path, "")
}

func (n *roomNode) expect(object, path, want string) {
	n.t.Helper()
	if _, got, err := n.start(object, path).Wait(); got != want || err != nil {
		n.t.Errorf("%s%s = %q, %v, want %q", object, path, got, err, want)
	}
}

func (n *roomNode) dial() *hosttest.Socket { return n.gateway.Dial(n.Target("Room", "a"), "/socket") }

// deliver sends a socket's first message to the object, and then waits. A second call simulates a
// redelivery.
func (n *roomNode) deliver(socket *hosttest.Socket, text string, wait time.Duration) {
	n.t.Helper()
	err := n.Host.Sockets().Take(n.t.Context(), record.InboundMessage{
		Object: n.Target("Room", "a").ID, Socket: socket.ID(), Number: 1, Message: actor.Message{Kind: actor.Text, Data: []byte(text)},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	time.Sleep(wait)
	synctest.Wait()
}

// failover ends all activations as a change of owner does.
func (n *roomNode) failover() {
	n.Committer.NextOwnership()
	epoch, _ := n.Committer.Ownership(actor.ID{})
	for shard := range uint32(256) {
		n.Host.Shards().SetOwnership(shard, epoch)
	}
	synctest.Wait()
}

// occupyVM locks the VM, as if another object were stuck in an uninterruptible built-in function.
func (n *roomNode) occupyVM() (release func()) {
	synctest.Wait()
	v := n.script.objects[0].Load()
	_ = v.acquire(n.t.Context(), nil) // cannot fail, because the VM is idle
	return func() { v.busy.Store(0); <-v.lock }
}

// retainingGateway makes the host store the frames for sockets with sessions.
type retainingGateway struct{ *hosttest.Gateway }

func (retainingGateway) OwnershipEnded(func(actor.ID) bool) {}

// Writes that are rolled back are no effect, even if their batch commits for another reason. The message
// must therefore be redelivered.
func TestRolledBackMessageIsRedelivered(t *testing.T) {
	for name, rollback := range map[string]string{
		"at once": `try { this.storage.transactionSync(() => { this.increment("lost"); throw 1 }) } catch {}`,
		"after a frame and a timer": `socket.send("early");
			await this.storage.transaction(async () => { this.increment("lost"); await scheduler.wait(1); throw 1 }).catch(() => {})`,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async wait() { await new Promise((wake) => { this.wake = wake }); this.increment("other") }
				async webSocketMessage(socket) { `+rollback+`; this.wake?.(); await scheduler.wait(1500); this.increment() }`, func(n *roomNode) {
				n.Host.Sockets().AddGateway(n.gateway.ID(), retainingGateway{n.gateway})
				socket := n.gateway.Dial(n.Target("Room", "a"), "/socket?"+actor.SessionParameter+"="+rand.Text())
				n.start("a", "/wait")
				n.deliver(socket, "", time.Second)
				n.failover()
				n.deliver(socket, "", 5*time.Second)
				n.expect("a", "/dump", "n=1 other=1")
			})
		})
	}
}

func TestRedeliveredMessageTakesEffectOnce(t *testing.T) {
	for name, tt := range map[string]struct{ handler, own, other string }{
		"write after a timer":    {`await scheduler.wait(1); this.increment(); socket.send("ok"); await scheduler.wait(1500)`, "n=1", ""},
		"call only":              {`await this.other.increment()`, "", "n=1"},
		"write after the return": {`setTimeout(() => this.increment(), 1)`, "n=1", ""},
		"attachment in a rolled-back transaction": {`await this.storage.transaction(async () => {
			this.increment("lost"); socket.serializeAttachment(1); await scheduler.wait(1); throw 1;
		}).catch(() => {}); await scheduler.wait(1500); this.increment()`, "", ""},
		"no effect yet": {`await this.storage.sync(); await scheduler.wait(1500); this.increment()`, "n=1", ""},
		"deferred constraint": {`await this.other.increment(); this.storage.sql.exec("CREATE TABLE p (id PRIMARY KEY);" +
			"CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); INSERT INTO c VALUES (1)")`, "", "n=1"},
		"write by a background consumer": {`await scheduler.wait(1); this.wake(); await scheduler.wait(1500)`, "n=1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `consumer = new Promise((wake) => { this.wake = wake }).then(() => this.increment());
				async webSocketMessage(socket) {`+tt.handler+`}`, func(n *roomNode) {
				socket := n.dial()
				n.deliver(socket, "", time.Second)
				n.failover()
				n.deliver(socket, "", 5*time.Second)
				n.expect("a", "/dump", tt.own)
				n.expect("other", "/dump", tt.other)
			})
		})
	}
}

// Two message handlers resume in the same turn. Only the message whose handler writes counts as
// handled.
func TestSharedTurnConsumesOnlyTheWriter(t *testing.T) {
	withRoom(t, `async webSocketMessage(socket, text) {
		await (this.ready ??= scheduler.wait(10));
		if (text === "early") this.increment(text);
		await scheduler.wait(1500);
		if (text === "late") this.increment(text);
	}`, func(n *roomNode) {
		late, early := n.dial(), n.dial()
		for _, wait := range []time.Duration{time.Second, 5 * time.Second} {
			n.deliver(late, "late", 0)
			n.deliver(early, "early", wait)
			n.failover()
		}
		n.expect("a", "/dump", "early=1 late=1")
	})
}

// A streaming request and a message handler share a turn. The request's writes and chunks must not
// mark the message as handled.
func TestStreamDoesNotConsumeMessage(t *testing.T) {
	for name, tt := range map[string]struct{ effect, stored string }{
		"chunk": {`controller.enqueue(new Uint8Array(1))`, "message=1"},
		"write": {`this.increment()`, "message=1 n=1"},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async webSocketMessage() {
				await (this.ready = scheduler.wait(10));
				for (let i = 0; i < 50; i++) await null; // be the last to run in the turn
				await scheduler.wait(1500);
				this.increment("message");
			}
			stream() {
				const start = (controller) => void this.ready.then(() => { `+tt.effect+`; controller.close() });
				return new Response(new ReadableStream({ start }));
			}`, func(n *roomNode) {
				socket := n.dial()
				n.deliver(socket, "", 0)
				if err := n.start("a", "/stream").Err(); err != nil {
					t.Error(err)
				}
				n.failover()
				n.deliver(socket, "", 5*time.Second)
				n.expect("a", "/dump", tt.stored)
			})
		})
	}
}

func TestInterruptedCloseIsRedelivered(t *testing.T) {
	withRoom(t, `async webSocketClose() { await scheduler.wait(1500); this.increment() }`, func(n *roomNode) {
		closing := record.InboundClose{Object: n.Target("Room", "a").ID, Socket: n.dial().ID()}
		for _, wait := range []time.Duration{time.Second, 5 * time.Second, 5 * time.Second} {
			if err := n.Host.Sockets().CloseSocket(closing); err != nil {
				t.Error(err)
			}
			time.Sleep(wait)
			n.failover()
		}
		n.expect("a", "/dump", "n=1")
	})
}

func TestResetSparesUnrelatedMessages(t *testing.T) {
	const members = `async webSocketMessage() { await scheduler.wait(10); this.increment() }
		block() { return this.ctx.blockConcurrencyWhile(() => scheduler.wait(60000)) }`
	t.Run("section timeout", func(t *testing.T) {
		withRoom(t, members, func(n *roomNode) {
			socket := n.dial()
			n.deliver(socket, "", 0)
			if n.start("a", "/block").Err() == nil {
				t.Error("the section did not time out")
			}
			n.deliver(socket, "", time.Second)
			n.expect("a", "/dump", "n=1")
		})
	})
	t.Run("stuck neighbor", func(t *testing.T) {
		withRoom(t, members, func(n *roomNode) {
			socket := n.dial()
			defer n.occupyVM()()
			n.deliver(socket, "", 2*time.Minute)
			n.deliver(socket, "", time.Second)
			n.expect("a", "/dump", "n=1")
		})
	})
}

func TestTurnIsAtomic(t *testing.T) {
	for name, tt := range map[string]struct{ code, keys string }{
		"call, then abort":     {`storage.put("debit", 1); this.other.increment(); this.ctx.abort()`, "0"},
		"fetch, then abort":    {`storage.put("debit", 1); fetch("http://example.com/"); this.ctx.abort()`, "0"},
		"sync, then abort":     {`storage.put("debit", 1); storage.sync(); this.ctx.abort()`, "0"},
		"200 keys":             {`storage.put(Object.fromEntries(keys(200).map((key) => [key, 1])))`, "200"},
		"200 keys deleted":     {`for (const key of keys(201)) storage.put(key, 1); storage.delete([...(await storage.get(keys(200))).keys()])`, "1"},
		"20 MB":                {`for (const key of keys(20)) storage.put(key, "x".repeat(1e6))`, "0"},
		"20 MB, caught":        {`await Promise.allSettled(keys(20).map((key) => storage.put(key, "x".repeat(1e6))))`, "0"},
		"20 MB in transaction": {`await storage.transaction(async () => { for (const key of keys(20)) storage.put(key, "x".repeat(1e6)) })`, "0"},
		"20 MB of rows":        {`storage.put("debit", 1); for (const _ of keys(20)) (async () => insert("x".repeat(1e6)))()`, "0"},
		"20 MB in many transactions": {`for (const key of keys(20))
			(async () => storage.transactionSync(() => storage.kv.put(key, "x".repeat(1e6))))()`, "0"},
		"20 MB in one transaction, ignored": {`storage.transactionSync(() =>
			keys(20).forEach(async (key) => storage.kv.put(key, "x".repeat(1e6))))`, "0"},
		"large value in waitUntil": {`storage.put("debit", 1); this.ctx.waitUntil(storage.put("credit", "x".repeat(3e6)))`, "0"},
		"call in a transaction, then abort": {`storage.transactionSync(() => { storage.put("debit", 1); this.other.increment() });
			this.ctx.abort()`, "0"},
		"abort in a transaction with a call": {`storage.transactionSync(() => { this.other.increment(); this.ctx.abort() })`, "0"},
		"unhandled large value":              {`storage.put("debit", 1); storage.put("credit", "x".repeat(3e6))`, "0"},
		"handled large value":                {`storage.put("debit", 1); await storage.put("credit", "x".repeat(3e6)).catch(() => {})`, "1"},
		"async transactionSync":              {`await storage.transactionSync(async () => { storage.put("debit", 1); await 0; storage.put("credit", 1) })`, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async run() { const { storage } = this, keys = (length) => Array.from({ length }, (_, i) => "k" + i);
				const insert = (value) => storage.sql.exec("CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (?)", value);`+tt.code+`}`,
				func(n *roomNode) {
					resp, _, err := n.start("a", "/run").Wait()
					if ok := err == nil && resp.StatusCode == http.StatusOK; ok != (tt.keys != "0") {
						t.Errorf("request succeeded = %t (%v), with %s keys expected", ok, err, tt.keys)
					}
					n.expect("a", "/size", tt.keys)
					n.expect("other", "/size", "0")
					if n.fetches.Load() != 0 {
						t.Error("a fetch left an aborted turn")
					}
				})
		})
	}
}

// Each transaction starts an operation between a debit and a credit. As in workerd, the operation
// runs whether the transaction commits or throws. It must not run if the runtime rolls it back.
func TestTransactionStartsOperation(t *testing.T) {
	transactions := map[string]struct {
		code, stored string
		runs         bool
	}{
		"transactionSync":       {`storage.transactionSync(() => { debit(); start(); credit() })`, "credit=1 debit=1", true},
		"async transactionSync": {`storage.transactionSync(async () => { debit(); await start(); credit() })`, "credit=1 debit=1", true},
		"transaction":           {`storage.transaction(async () => { await debit(); start(); await credit() })`, "credit=1 debit=1", true},
		"nested":                {`storage.transaction(() => { debit(); storage.transactionSync(() => void start()); credit() })`, "credit=1 debit=1", true},
		"rolled back":           {`(credit(), storage.transaction(() => { debit(); start(); throw 1 }).catch(failed))`, "credit=1 failed=1", true},
		"abandoned":             {`storage.transaction(async () => { debit(); await start(); credit() }).catch(failed)`, "failed=1", false},
		"failed commit": {
			`(async () => storage.transactionSync(() => { debit(); start().catch(() => {}); storage.sql.exec(
			"CREATE TABLE t (id PRIMARY KEY, p REFERENCES t DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (1, 2)") }))().catch(failed)`,
			"failed=1", false,
		},
		"outer abandoned": {
			`storage.transaction(async () => { debit(); await storage.transactionSync(start); credit() }).catch(failed)`, "failed=1", false,
		},
		"inner abandoned": {`storage.transaction(async () => { debit(); start(); await storage.transaction(start).catch(failed) })`, "debit=1 failed=1", true},
	}
	for operation, start := range map[string]string{
		"call": `this.other.increment()`, "fetch": `fetch("http://example.com/")`, "timer": `scheduler.wait(1)`, "sync": `storage.sync()`,
	} {
		for name, tt := range transactions {
			if operation == "timer" && strings.Contains(name, "abandoned") { // a transaction may await its own timer
				tt.stored = map[bool]string{true: "debit=1", false: "credit=1 debit=1"}[name == "inner abandoned"]
			}
			t.Run(operation+"/"+name, func(t *testing.T) {
				withRoom(t, `async run() {
					const { storage } = this, start = () => `+start+`;
					const [debit, credit, failed] = ["debit", "credit", "failed"].map((key) => () => this.increment(key));
					await `+tt.code+`;
				}`, func(n *roomNode) {
					n.Committer.Hold()
					call := n.start("a", "/run")
					if n.fetches.Load() != 0 {
						t.Error("a fetch left before the commit")
					}
					n.Committer.Release()
					if resp, _, err := call.Wait(); err != nil || resp.StatusCode != http.StatusOK {
						t.Errorf("response = %v, %v, want status 200", resp, err)
					}
					time.Sleep(time.Second)
					n.expect("a", "/dump", tt.stored)
					n.expect("other", "/dump", map[bool]string{true: "n=1"}[tt.runs && operation == "call"])
					if got, want := n.fetches.Load(), map[bool]int32{true: 1}[tt.runs && operation == "fetch"]; got != want {
						t.Errorf("%d fetches were sent, want %d", got, want)
					}
				})
			})
		}
	}
}

func TestSiblingSectionsAreSerialized(t *testing.T) {
	withRoom(t, `async run() {
		await (this.ready ??= scheduler.wait(10));
		await this.ctx.blockConcurrencyWhile(async () => {
			const n = await this.storage.get("n") ?? 0;
			await this.ctx.blockConcurrencyWhile(() => scheduler.wait(1));
			await this.storage.put("n", n + 1);
		});
	}`, func(n *roomNode) {
		for range 100 { // more than the nesting limit, so the test fails if the sections are nested
			n.start("a", "/run")
		}
		time.Sleep(time.Second)
		n.expect("a", "/dump", "n=100")
	})
}

func TestSecondSectionFailsTheConstructor(t *testing.T) {
	withRoom(t, `first = this.ctx.blockConcurrencyWhile(() => scheduler.wait(1));
		second = this.ctx.blockConcurrencyWhile(() => { if (runs++ === 0) throw new Error("no") })`, func(n *roomNode) {
		if n.start("a", "/dump").Err() == nil {
			t.Error("the request outlived the failed constructor")
		}
	})
}

func TestSharedPromiseContinuesAsEachObject(t *testing.T) {
	const body = `await (globalThis.cached ??= scheduler.wait(10)); this.storage.put("n", 1); await fetch("http://example.com/")`
	for _, code := range []string{body, `await this.ctx.blockConcurrencyWhile(async () => {` + body + `})`} {
		withRoom(t, `async run() {`+code+`}`, func(n *roomNode) {
			n.Committer.Hold()
			objects := []string{"a", "b", "c"}
			for _, object := range objects {
				n.start(object, "/run")
			}
			time.Sleep(time.Second)
			for committed := range int32(len(objects)) {
				if synctest.Wait(); n.fetches.Load() != committed {
					t.Errorf("%d fetches have left after %d commits", n.fetches.Load(), committed)
					break
				}
				n.Committer.Step(1)
			}
			n.Committer.Release()
			for _, object := range objects {
				n.expect(object, "/dump", "n=1")
			}
		})
	}
}

func TestAbortSparesContinuationsOfOtherObjects(t *testing.T) {
	withRoom(t, `async wait() { await new Promise((resolve) => { globalThis.wake = resolve }); return this.increment() }
		abort() { wake(); this.ctx.abort() }`, func(n *roomNode) {
		n.start("a", "/wait")
		n.start("b", "/abort")
		n.expect("a", "/dump", "n=1")
	})
}

func TestContinuationOfEndedActivationIsDiscarded(t *testing.T) {
	withRoom(t, `async wait() { await new Promise((resolve) => { globalThis.wake = resolve }); runs++ } wake() { wake() }`, func(n *roomNode) {
		n.start("a", "/wait")
		n.failover()
		n.expect("b", "/wake", "")
		n.expect("b", "/runs", "0")
	})
}

func TestStreamErrorFailsOnlyItsResponse(t *testing.T) {
	withRoom(t, `activation = ++runs;
		stream() { return new Response(new ReadableStream({ async pull(c) { await scheduler.wait(1); c.error(new Error("no")) } })) }`,
		func(n *roomNode) {
			if n.start("a", "/stream").Err() == nil {
				t.Error("the response looks complete")
			}
			n.expect("a", "/runs", "1")
		})
}

func TestAlarmHandlers(t *testing.T) {
	for name, tt := range map[string]struct{ member, stored string }{
		"deletes its object": {`async alarm() { runs++; await this.storage.deleteAlarm(); await this.storage.deleteAll(); this.ctx.abort() }`, ""},
		"class field":        {`alarm = () => { runs++ };`, "n=1"},
		"a deferred constraint uses a retry": {`alarm({ retryCount }) { if (retryCount) return void runs++;
			this.storage.sql.exec("CREATE TABLE t (id PRIMARY KEY, p REFERENCES t DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (1, 2)") }`, "n=1"},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, tt.member+` set() { this.increment(); this.storage.setAlarm(Date.now() + 10) }`, func(n *roomNode) {
				n.expect("a", "/set", "")
				time.Sleep(10 * time.Minute)
				n.expect("a", "/runs", "1")
				n.expect("a", "/dump", tt.stored)
			})
		})
	}
}

func keyedRequest(key, path, body string) *http.Request {
	r := httptest.NewRequest("POST", path, strings.NewReader(body))
	r.Header.Set("Idempotency-Key", key)
	return r
}

func TestOverloadedResponseIsNotReplayed(t *testing.T) {
	withRoom(t, "", func(n *roomNode) {
		n.expect("a", "/dump", "")
		try := func(want int) {
			resp, _, err := n.StartRequest(n.Target("Room", "a"), keyedRequest("k", "/increment", "")).Wait()
			if err != nil || resp.StatusCode != want {
				t.Errorf("response = %v, %v, want status %d", resp, err, want)
			}
		}
		release := n.occupyVM()
		try(http.StatusServiceUnavailable)
		release()
		try(http.StatusOK)
		try(http.StatusOK)
		n.expect("a", "/dump", "n=1")
	})
}

// roomStub connects the Worker to an object of a roomNode.
type roomStub struct {
	node   *roomNode
	target record.Target
}

func (n *roomNode) Object(class, name, _ string) (ObjectHandle, error) {
	return roomStub{n, n.Target(class, name)}, nil
}

func (s roomStub) ID() actor.ID { return s.target.ID }

func (s roomStub) Start(_ context.Context, r *http.Request, done func(*http.Response, error)) error {
	requestmeta.CleanCallHeader(r.Context(), r.Context(), r.Header)
	go func() {
		if method := requestmeta.RPCOf(r); method == targetControl || method == targetPoll {
			time.Sleep(time.Millisecond) // a real handle keeps a poll behind its call
		}
		resp, body, err := s.node.StartRequest(s.target, r).Wait()
		if err == nil {
			resp.Body = io.NopCloser(strings.NewReader(body))
		}
		done(resp, err)
	}()
	return nil
}

// The first attempt with a library's key is stored exactly if it has an effect, however indirect.
func TestFirstAttemptIsStoredIfItHasAnEffect(t *testing.T) {
	for name, tt := range map[string]struct {
		body   string
		stored bool
	}{
		"read":            {`await this.storage.get("n")`, false},
		"read after wait": {`await scheduler.wait(10); await this.storage.get("n")`, false},
		"rolled back":     {`await this.storage.transaction((tx) => { this.increment(); tx.rollback() })`, false},
		"write":           {`this.increment()`, true},
		"late write":      {`await scheduler.wait(10); this.increment()`, true},
		"write by timer":  {`setTimeout(() => this.increment(), 10)`, true},
		"call":            {`await this.other.increment()`, true},
		"fetch":           {`await fetch("http://example.com")`, true},
		"frame":           {`this.ctx.getWebSockets()[0].send("x")`, true},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async run() { `+tt.body+` }`, func(n *roomNode) {
				n.dial()
				key := fmt.Sprint("k;t=", time.Now().UnixMilli())
				for _, key := range []string{key, key + ";retry"} {
					resp, _, err := n.StartRequest(n.Target("Room", "a"), keyedRequest(key, "/run", "")).Wait()
					want := tt.stored && strings.HasSuffix(key, "retry")
					if err != nil || resp.StatusCode != http.StatusOK || (resp.Header.Get("Idempotency-Replayed") != "") != want {
						t.Errorf("%s = %v, %v, want status 200, replayed: %v", key, resp, err, want)
					}
				}
			})
		})
	}
}

func TestAbandonedTransactionCannotWrite(t *testing.T) {
	for name, rest := range map[string]string{
		"txn":           `await later; await txn.put("credit", 1)`,
		"storage":       `await later; this.increment("credit")`,
		"timer":         `await later; await scheduler.wait(1); this.increment("credit")`,
		"nested":        `await later; await this.storage.transaction((inner) => inner.put("credit", 1))`,
		"section":       `await this.ctx.blockConcurrencyWhile(() => {}); await later; this.increment("credit")`,
		"txn passed on": `job = () => txn.put("credit", 1); await later`,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async run() {
				let job;
				const later = scheduler.wait(10).then(() => job?.());
				await this.storage.transaction(async (txn) => { await txn.put("debit", 1); `+rest+` }).catch(() => this.increment("failed"));
				await scheduler.wait(100);
			}`, func(n *roomNode) {
				n.expect("a", "/run", "")
				n.expect("a", "/dump", "failed=1")
			})
		})
	}
}

func TestSharedPromiseSubclass(t *testing.T) {
	for name, resolve := range map[string]string{
		"wrapped": `(value) => resolve(value)`, "bound": `resolve.bind(null)`, "frozen": `Object.freeze(resolve)`,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `run() {
				class Custom extends Promise { constructor(f) { super((resolve, reject) => f(`+resolve+`, reject)) } }
				return (globalThis.shared ??= new Custom((r) => setTimeout(r, 10))).then(() => { this.storage.put("n", 1) });
			}`, func(n *roomNode) {
				n.start("a", "/run")
				n.expect("b", "/run", "")
				n.expect("a", "/dump", "n=1")
				n.expect("b", "/dump", "n=1")
			})
		})
	}
}

func TestAbortAfterTransactionOrSection(t *testing.T) {
	const transaction = `await this.storage.transaction(() => this.increment());`
	for name, tt := range map[string]struct{ before, stored string }{
		"transaction":        {transaction, "n=1"},
		"section":            {`await this.ctx.blockConcurrencyWhile(() => this.increment())`, "n=1"},
		"transactionSync":    {`this.storage.transactionSync(() => this.increment())`, ""},
		"later frames":       {transaction + `for (const text of "ab") this.ctx.getWebSockets()[0].send(text)`, "n=1"},
		"another is waiting": {`await Promise.race([1, 2].map(() => this.storage.transaction(() => this.increment())))`, ""},
		"later write":        {transaction + `this.increment("debit")`, ""},
		"later SQL":          {transaction + `this.storage.sql.exec("CREATE TABLE t (a)")`, ""},
		"failed write":       {`this.storage.put("", 1);` + transaction, ""},
		"open transaction":   {`await this.storage.transaction(async () => {` + transaction + `this.ctx.abort() })`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, `async run() { `+tt.before+`; this.ctx.abort() }`, func(n *roomNode) {
				n.dial()
				if err := n.start("a", "/run").Err(); !errors.Is(err, actor.ErrAborted) {
					t.Errorf("error = %v, want ErrAborted", err)
				}
				n.expect("a", "/dump", tt.stored)
			})
		})
	}
}

// If background work started by the constructor resets the object, the running message is not
// redelivered. Every activation starts the same work, so a redelivery would fail in the same way.
func TestConstructorTaskFailureEndsRedelivery(t *testing.T) {
	withRoom(t, `timer = setInterval(() => this.poisoned && this.ctx.abort(), 10);
		webSocketMessage() { this.poisoned = true; return scheduler.wait(100) }
		webSocketClose() { runs++; return this.webSocketMessage() }`, func(n *roomNode) {
		object, socket, lost := n.Target("Room", "a").ID, n.dial().ID(), make(chan error, 1)
		err := n.Host.Sockets().Take(n.t.Context(), record.InboundMessage{
			Object: object, Socket: socket, Number: 1, Message: actor.Message{Kind: actor.Text}, Lost: func(err error) { lost <- err },
		})
		if err == nil {
			err = <-lost
		}
		if !errors.Is(err, actor.ErrAborted) {
			t.Errorf("the message failed with %v, want ErrAborted, which closes its socket", err)
		}
		for range 2 {
			n.Host.SocketClosed(object, socket, actor.CloseInfo{Code: 1011}, nil)
			time.Sleep(time.Second)
		}
		n.expect("b", "/runs", "1")
	})
}

func TestHandoverWaitsForBackgroundWork(t *testing.T) {
	withRoom(t, `run() { setInterval(() => {}, 10); scheduler.wait(300).then(() => this.other.increment()).then(() => this.increment()) }`,
		func(n *roomNode) {
			n.expect("a", "/run", "")
			ctx, cancel := context.WithTimeout(n.t.Context(), 10*time.Second)
			defer cancel()
			began := time.Now()
			for shard := range uint32(256) {
				n.Host.Shards().Leave(ctx, shard)
				n.Committer.Flush()
				n.Host.Shards().Stay(shard)
			}
			if took := time.Since(began); took > time.Second/2 {
				t.Errorf("an interval delayed the handover by %v", took)
			}
			n.failover()
			n.expect("a", "/dump", "n=1")
		})
}
