package js

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// expectCallResult defines a class with the given methods. It runs program in another object, which
// has a stub for that class, and checks the result as JSON.
func expectCallResult(t *testing.T, methods, program, want string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		expectResponse(t, startObject(t, Config{}, `import { DurableObject } from "cloudflare:workers";
			export class Callee extends DurableObject { `+methods+` }
			`+classWithFetch(`const stub = this.env.CALLEE.getByName("x"); return Response.json(await (async () => {`+program+`})())`), "Callee"), "/", want)
	})
}

func TestRPCValues(t *testing.T) {
	expectCallResult(t, `echo(value) { return value } async read(stream) { return (await new Response(stream).text()).length }`, `
		const headers = new Headers({ a: "é" });
		const back = await stub.echo({
			map: new Map([[1n, headers]]), get again() { return headers },
			request: new Request("https://a/b", { method: "PUT", body: "in" }), response: new Response("out", { status: 201, statusText: "Made" }),
		});
		const stream = (text) => new Response(text).body, rejected = (value) => stub.echo(value).catch((e) => e.name);
		return [
			back.again.get("a"), back.again === back.map.get(1n), back.request.url, await back.request.text(),
			back.response.statusText, await back.response.text(), await new Response(await stub.echo(stream("flows"))).text(),
			await stub.read(stream("x".repeat(2 << 20))), (await stub.echo("x".repeat(2 << 20))).length,
			await rejected(stub), await rejected(new URL("http://a")), await rejected(new ArrayBuffer(33 << 20)), await rejected([stream("a"), stream("b")]),
			await this.storage.put("k", { headers }).catch((e) => e.name),
		]`,
		`["é",true,"https://a/b","in","Made","out","flows",2097152,2097152,"DataCloneError","DataCloneError","RangeError","Error","DataCloneError"]`)
}

// Each chunk of a response arrives before the next one is produced. The stream is canceled when the
// caller disconnects.
func TestResponsesOfObjectsStream(t *testing.T) {
	expectCallResult(t, `
		fetch(request) {
			const start = (c) => c.enqueue(new TextEncoder().encode(request.url + [...request.headers]));
			return new Response(new ReadableStream({ start, cancel: () => { this.over = true } }));
		}
		canceled() { return !!this.over }`, `
		const reader = (await stub.fetch("https://a/b")).body.getReader();
		const first = new TextDecoder().decode((await reader.read()).value), before = await stub.canceled();
		await reader.cancel();
		await scheduler.wait(1);
		return [first, before, await stub.canceled()]`, `["https://a/bhost,a",false,true]`)
}

func TestASignalAbortsACall(t *testing.T) {
	expectCallResult(t, `
		async fetch({ signal }) { await new Promise((r) => signal.addEventListener("abort", r)); this.left = true; return new Response("") }
		knows() { return this.left }`, `
		const name = await stub.fetch("http://a/", { signal: AbortSignal.timeout(100) }).catch((e) => e.name);
		await scheduler.wait(1);
		return [name, await stub.knows()]`, `["AbortError",true]`)
}

func TestAResetBreaksTheStub(t *testing.T) {
	expectCallResult(t, `reset() { this.ctx.abort("enough") } hello() { return "hello" }`, `
		const told = (e) => [{ ...e }, e.message.includes("enough")];
		return [await stub.reset().catch(told), await stub.hello().catch(told), await this.env.CALLEE.get(stub.id).hello()]`,
		`[[{"durableObjectReset":true},true],[{"durableObjectReset":true},true],"hello"]`)
}

// failingObjects resolves every name to an object whose calls fail.
type failingObjects struct{ err error }

func (f failingObjects) Object(_, _, _ string) (ObjectHandle, error) { return f, nil }
func (f failingObjects) ID() actor.ID                                { return actor.ID{} }

func (f failingObjects) Start(context.Context, *http.Request, func(*http.Response, error)) error {
	return f.err
}

func TestCallErrorProperties(t *testing.T) {
	script := load(t, Config{}, `export class Thing {}
		export default { fetch: (_, env) => env.THING.getByName("x").any().catch((e) => new Response(Object.keys(e).join())) }`, "Thing")
	for err, want := range map[error]string{
		actor.ErrMailboxFull: "overloaded", actor.ErrClassMissing: "retryable", actor.ErrClosing: "retryable",
		actor.ErrAborted: "durableObjectReset", actor.ErrOutcomeUnknown: "", io.ErrUnexpectedEOF: "",
	} {
		w := httptest.NewRecorder()
		script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), failingObjects{err})
		if got := w.Body.String(); got != want {
			t.Errorf("the error for %q has %q, want %q", err, got, want)
		}
	}
}

// JavaScript calls a typed method in Go, which calls a method in JavaScript.
func TestGoAndJavaScriptCallEachOther(t *testing.T) {
	b := bundleOf(`import { DurableObject } from "cloudflare:workers";
		export class Callee extends DurableObject { double({ n }) { if (n < 0) throw new RangeError("negative"); return { n: 2 * n } } }
		`+classWithFetch(`const stub = this.env.GO.getByName("x"), told = (e) => e.remote ? "refused" : e.code ?? e.name;
			return Response.json([
				await stub.relay({ n: 21 }), await stub.relay({ n: -1 }).catch((e) => [e.message, e.remote]), await stub.relay("text").catch(told),
				await stub.other().catch(told), await stub.relay({ n: new Map() }).catch(told), await stub.relay(1, 2).catch(told),
				await stub.misspell(),
			]);`), "Thing", "Callee")
	b.Objects = append(b.Objects, bundle.Binding{Name: "GO", Class: "Relay", Script: bundle.NativeScript})
	classes := loadBundle(t, Config{}, b).Classes()
	classes["Relay"] = actor.ClassOf(
		func(_ context.Context, state actor.State) (actor.Stub, error) {
			return state.Object("Callee", "x"), nil
		},
		actor.Method("relay", func(callee actor.Stub, ctx context.Context, in map[string]int) (map[string]int, error) {
			return actor.Invoke[map[string]int](ctx, callee, "double", in)
		}),
		actor.Method("misspell", func(callee actor.Stub, ctx context.Context, _ struct{}) (string, error) {
			_, err := actor.Invoke[int](ctx, callee, "dobule", nil)
			return fmt.Sprint(errors.Is(err, actor.ErrRejected), " ", err), nil
		}))
	expectResponse(t, actortest.NewObject(t, classes["Thing"], classes), "/",
		`[{"n":42},["RangeError: negative",true],"bad_argument","unknown_method","TypeError","TypeError",`+
			`"true actor: unknown_method: The RPC receiver does not implement the method \"dobule\"."]`)
}

func FuzzRPCPayload(f *testing.F) {
	stream := []encodedWebObject{{Class: classStream, Streams: true}}
	for _, p := range []rpcPayload{{value: []byte{1, 1}}, {value: []byte{1, 23}, webObjects: stream}} {
		data, _ := p.marshal()
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := readPayload(bytes.NewReader(data))
		if err != nil {
			return
		}
		data, _ = p.marshal()
		if again, err := readPayload(bytes.NewReader(data)); err != nil || !bytes.Equal(again.value, p.value) || again.streams() != p.streams() {
			t.Errorf("%+v round-trips to %+v, %v", p, again, err)
		}
	})
}

func TestCallersLearnWhyAnObjectWasReset(t *testing.T) {
	for _, class := range []string{
		`constructor() { throw new Error("not today") }`,
		`constructor(ctx) { ctx.blockConcurrencyWhile(async () => { await scheduler.wait(1); throw new Error("not today") }) }`,
		`constructor(ctx) { this.ctx = ctx } async fetch() { await scheduler.wait(1); this.ctx.abort("not today") }`,
	} {
		o := startObject(t, Config{}, `export class Other {`+class+`};`+classWithFetch(`return this.env.OTHER.getByName("o").fetch(request)
			.catch((e) => Response.json([e.message, e.durableObjectReset]))`), "Other")
		expectResponse(t, o, "/", `["not today",true]`)
	}
}

func TestTheReasonOfAResetIsTheSameFromAnotherNode(t *testing.T) {
	script := load(t, Config{}, `export class Thing {}
		export default { fetch: (_, env) => env.THING.getByName("x").any().catch((e) => new Response(e.message)) }`, "Thing")
	w, remote := httptest.NewRecorder(), fmt.Errorf("transport: node b: %w: bye", actor.ErrAborted)
	script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), failingObjects{remote})
	if got := w.Body.String(); got != "bye" {
		t.Errorf("the message is %q, want bye", got)
	}
}
