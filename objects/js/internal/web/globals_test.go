package web

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestConsole(t *testing.T) {
	w := newTestHost(t)
	for source, want := range map[string]string{
		`console.log('a', 1, { b: [1, 'c'] })`:                                               "INFO a 1 { b: [ 1, 'c' ] }",
		`console.warn('%s is %d%%', 'x', 5, null)`:                                           "WARN x is 5% null",
		`console.error(new TypeError('no'))`:                                                 "ERROR TypeError: no",
		`console.debug([undefined, , -0, 1n, Symbol('s')])`:                                  "DEBUG [ undefined, <1 empty item>, -0, 1n, Symbol(s) ]",
		`console.log({ a: { b: { c: { d: 1 } } } })`:                                         "INFO { a: { b: { c: [Object] } } }",
		`const a = { x: 1 }; a.a = a; console.log(a)`:                                        "INFO <ref *1> { x: 1, a: [Circular *1] }",
		`console.log(new Map([['a', 1]]), new Set([1]))`:                                     "INFO Map(1) { 'a' => 1 } Set(1) { 1 }",
		`console.log(class A {}, function f() {}, () => {})`:                                 "INFO [class A] [Function: f] [Function (anonymous)]",
		`console.log(new Uint8Array(2), new Date(0))`:                                        "INFO Uint8Array(2) [ 0, 0 ] 1970-01-01T00:00:00.000Z",
		`console.log('a'.repeat(20000))`:                                                     "INFO " + strings.Repeat("a", 16384-len(" … (cut at 16 KiB)")) + " … (cut at 16 KiB)",
		`console.log(Array(1e9), Object.create(null))`:                                       "INFO [ ... 1000000000 more items ] [Object: null prototype] {}",
		`console.assert(1 === 2, 'sum')`:                                                     "ERROR Assertion failed: sum",
		`console.count(); console.count()`:                                                   "INFO default: 1|INFO default: 2",
		`console.group('g'); console.log('in\nner'); console.groupEnd(); console.log('out')`: "INFO g|INFO   in\n  ner|INFO out",
		`console.log({ get a() { return 1; } }, new Proxy({ a: 1 }, {}))`:                    "INFO { a: [Getter] } { a: 1 }",
		`console.table([{ a: 1 }])`:                                                          "INFO ┌─────────┬───┐\n│ (index) │ a │\n├─────────┼───┤\n│ 0       │ 1 │\n└─────────┴───┘",
	} {
		w.logged = nil
		if _, err := w.run(source); err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		got := strings.Join(w.logged, "|")
		if got != want && !(strings.HasPrefix(want, "ERROR TypeError") && strings.HasPrefix(got, want)) {
			t.Errorf("%s logs %q, want %q", source, got, want)
		}
	}
}

func TestGlobals(t *testing.T) {
	w := newTestHost(t)
	w.want(`
		btoa('aÿ') ⇒ Yf8=
		atob(' Yf8 ') ⇒ aÿ
		atob('a') ⇒ InvalidCharacterError: atob() called with invalid base64-encoded data. (Only whitespace, '+', '/', alphanumeric ASCII, and up to two terminal '=' signs when the input data length is divisible by 4 are allowed.)
		btoa('Ā') ⇒ InvalidCharacterError: btoa() can only operate on characters in the Latin1 (ISO/IEC 8859-1) range.
		/^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/.test(crypto.randomUUID()) ⇒ true
		crypto.getRandomValues(new Uint8Array(8)).some((b) => b > 0) ⇒ true
		crypto.getRandomValues(new Uint8Array(65537)) ⇒ QuotaExceededError: getRandomValues() only accepts buffers of size <= 64K but provided 65537 bytes.
		navigator.userAgent ⇒ Cloudflare-Workers
		performance.now() >= 0 && performance.timeOrigin > 0 ⇒ true
		await caches.default.match('http://a/') ⇒ undefined
		await caches.default.put('http://a/', new Response('a')) ⇒ undefined
		new HTMLRewriter() ⇒ Error: HTMLRewriter is not available in Holdfast. See docs/reference/compatibility.md.
		new WebSocket('ftp://a/') ⇒ SyntaxError: WebSocket Constructor: The url scheme must be ws or wss.
		typeof MessageChannel + typeof URLPattern + typeof Blob ⇒ undefinedfunctionfunction
		new WebAssembly.Module(new Uint8Array(8)) ⇒ CompileError: WebAssembly is not available in Holdfast. See docs/reference/compatibility.md.
		WebAssembly.validate(new Uint8Array(8)) ⇒ false
		new URLPattern({ pathname: '/:id' }).exec('http://a/7').pathname.groups.id ⇒ 7
		Object.prototype.toString.call(new Headers()) ⇒ [object Headers]
		typeof host + typeof install + typeof shared ⇒ undefinedundefinedundefined
		new DOMException('a', 'AbortError').code ⇒ 20
		(await Array.fromAsync([1, Promise.resolve(2)])).join() ⇒ 1,2
		const f = new FormData(); f.append('a', 'b'); f.append('f', new File(['x'], 'n"a.txt', { type: 'text/x' })); const g = await new Response(f).formData(); return [g.get('a'), g.get('f').name, g.get('f').type, await g.get('f').text()] ⇒ [ 'b', 'n"a.txt', 'text/x', 'x' ]
	`)
}

// TestTimers uses virtual time, which does not advance while JavaScript runs.
func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestHost(t)
		w.want(`
			const order = []; setTimeout(() => order.push(3), 2); setTimeout(() => order.push(1), 0); setTimeout(() => order.push(2), 0); const gone = setTimeout(() => order.push(0), 1); clearTimeout(gone); await scheduler.wait(10); return order.join() ⇒ 1,2,3
			let n = 0; await new Promise((done) => { const id = setInterval(() => { if (++n === 3) { clearInterval(id); done(); } }, 1); }); return n ⇒ 3
			const c = new AbortController(); setTimeout(() => c.abort(), 1); return scheduler.wait(10000, { signal: c.signal }) ⇒ AbortError: The operation was aborted
			await new Promise((r) => AbortSignal.any([AbortSignal.timeout(1)]).addEventListener('abort', (e) => r(e.target.reason.name))) ⇒ TimeoutError
		`)
		if w.pending != 0 {
			t.Errorf("%d operations are still pending, want 0", w.pending)
		}
	})
}

func TestStructuredClone(t *testing.T) {
	newTestHost(t).want(`
		structuredClone({ a: [1, , 'x'], b: new Date(0), c: /a/g, d: new Map([[1, new Set([2])]]), e: 1n, f: undefined, g: -0 }) ⇒ {
		const a = { n: 1 }; a.self = a; a.list = [a]; const b = structuredClone(a); return b !== a && b.self === b && b.list[0] === b ⇒ true
		const buffer = new ArrayBuffer(8); const [x, y] = structuredClone([new Uint8Array(buffer, 1, 2), new DataView(buffer)]); x[0] = 7; return [y.getUint8(1), x.length] ⇒ [ 7, 2 ]
		const e = structuredClone(new RangeError('no', { cause: 'why' })); return [e instanceof RangeError, e.message, e.cause] ⇒ [ true, 'no', 'why' ]
		class A { x = 1; get y() { return 2; } }; return structuredClone(new A()) ⇒ { x: 1 }
		const b = new ArrayBuffer(3); const c = structuredClone(b, { transfer: [b] }); return [b.byteLength, c.byteLength] ⇒ [ 0, 3 ]
		structuredClone(() => 1) ⇒ DataCloneError: () => 1 could not be cloned.
		structuredClone({ a: Symbol('s') }) ⇒ DataCloneError: Symbol(s) could not be cloned.
	`)
}

// The prelude keeps working after user code replaces globals and pollutes Object.prototype.
func TestTamperedBuiltins(t *testing.T) {
	w := newTestHost(t)
	if _, err := w.run(`
		const bad = () => { throw new RangeError('spoiled'); };
		for (const name of ['get', 'set', 'value', 'enumerable', 'configurable', 'writable', 'used', 'signal', 'source', 'body', 'once', 'payload', 'type', 'watch']) {
			Object.defineProperty(Object.prototype, name, { __proto__: null, value: undefined, configurable: true, writable: true, enumerable: true });
		}
		Object.prototype.junk = 'junk';
		for (const name of ['Map', 'Promise', 'JSON', 'Uint8Array', 'Headers', 'Response', 'URL', 'Reflect', 'Array', 'String', 'Number']) {
			globalThis['Real' + name] = globalThis[name];
			globalThis[name] = bad;
		}`); err != nil {
		t.Fatal(err)
	}
	w.want(`
		new RealURL('http://a/b?c=d').searchParams.get('c') ⇒ d
		await new RealResponse('a', { headers: { b: 'c' } }).text() ⇒ a
		(await RealResponse.json({ a: 1 }).json()).a ⇒ 1
		new RealHeaders({ a: 'b' }).get('a') ⇒ b
		await new RealPromise((r) => setTimeout(r, 0, 'late')) ⇒ late
		new TextDecoder().decode(new TextEncoder().encode('ä')) ⇒ ä
	`)
}
