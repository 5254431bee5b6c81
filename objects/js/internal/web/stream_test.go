package web

import (
	"io"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func TestStreams(t *testing.T) {
	w := newTestHost(t)
	if _, err := w.run(`globalThis.letters = (...list) => new ReadableStream({ start(c) { for (const l of list) c.enqueue(new TextEncoder().encode(l)); c.close(); } });`); err != nil {
		t.Fatal(err)
	}
	w.want(`
		await new Response(letters('a', 'b')).text() ⇒ ab
		const { readable, writable } = new TransformStream(); letters('a', 'b').pipeTo(writable); return new Response(readable).text() ⇒ ab
		const [a, b] = letters('a', 'b').tee(); return await new Response(a).text() + await new Response(b).text() ⇒ abab
		await new Response(letters('ab').pipeThrough(new CompressionStream('gzip')).pipeThrough(new DecompressionStream('gzip'))).text() ⇒ ab
		await new Response(letters('ab').pipeThrough(new CompressionStream('deflate-raw')).pipeThrough(new DecompressionStream('deflate'))).text().catch((e) => e.name) ⇒ TypeError
		const out = []; for await (const s of letters('ä', 'b').pipeThrough(new TextDecoderStream())) out.push(s); return out.join('|') ⇒ ä|b
		await new Response(letters('a').pipeThrough(new FixedLengthStream(2))).text() ⇒ TypeError: FixedLengthStream did not see all expected bytes before close().
		await new Response(new ReadableStream({ start(c) { c.enqueue('text'); } })).text() ⇒ TypeError: This stream carries bytes, but received an object of non-ArrayBuffer/ArrayBufferView type.
		const r = new Response(letters('a')); r.body.getReader(); return r.text() ⇒ TypeError: This ReadableStream is currently locked to a reader.
		const s = letters('a'); await new Response(s).text(); return new Response(s) ⇒ TypeError: This ReadableStream is disturbed (has already been read from), and cannot be used as a body.
	`)
}

// The client of a server-sent event stream disconnects, which cancels the stream.
func TestDisconnectCancelsStream(t *testing.T) {
	w := newTestHost(t)
	f, err := w.vm.Eval("events.js", `() => {
		let n = 0;
		globalThis.left = undefined;
		return new Response(new ReadableStream({
			async pull(c) { await scheduler.wait(1); c.enqueue(new TextEncoder().encode('data: ' + ++n + '\n\n')); },
			cancel(reason) { left = reason.message; },
		}));
	}`)
	if err != nil {
		t.Fatal(err)
	}
	value, err := f.Call(engine.Undefined())
	if err != nil {
		t.Fatal(err)
	}
	response, err := w.api.ReadResponse(value)
	if err != nil {
		t.Fatal(err)
	}
	first, err := w.read(struct {
		io.Reader
		io.Closer
	}{io.LimitReader(response.Body.Stream, 18), response.Body.Stream})
	if want := "data: 1\n\ndata: 2\n\n"; string(first) != want || err != nil {
		t.Errorf("the body begins with %q, %v, want %q", first, err, want)
	}
	if err := response.Body.Stream.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := w.run(`while (left === undefined) await scheduler.wait(1); return left`); got != "The reader of this body has disconnected." || err != nil {
		t.Errorf("cancel reason = %q, %v", got, err)
	}
}

// An endless source stays only a few chunks ahead of its reader.
func TestBackpressure(t *testing.T) {
	w := newTestHost(t)
	f, err := w.vm.Eval("much.js", `() => { globalThis.given = 0; return new Response(new ReadableStream({ pull(c) { given++; c.enqueue(new Uint8Array(16384)); } })); }`)
	if err != nil {
		t.Fatal(err)
	}
	value, err := f.Call(engine.Undefined())
	if err != nil {
		t.Fatal(err)
	}
	response, err := w.api.ReadResponse(value)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := w.run(`await scheduler.wait(20); return given <= 6`); got != "true" || err != nil {
		t.Errorf("at most 6 chunks pulled before reading = %s, %v", got, err)
	}
	if _, err := w.read(struct {
		io.Reader
		io.Closer
	}{io.LimitReader(response.Body.Stream, 200000), response.Body.Stream}); err != nil {
		t.Fatal(err)
	}
	if got, err := w.run(`await scheduler.wait(20); return given >= 12 && given <= 18`); got != "true" || err != nil {
		t.Errorf("12 to 18 chunks pulled after reading = %s, %v", got, err)
	}
	_ = response.Body.Stream.Close()
}
