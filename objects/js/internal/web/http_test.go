package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func TestResponse(t *testing.T) {
	newTestHost(t).want(`
		new Response('a').headers.get('content-type') ⇒ text/plain;charset=UTF-8
		new Response('a', { headers: { 'Content-Type': 'x/y' } }).headers.get('content-type') ⇒ x/y
		Response.json({ a: 1 }, { status: 201 }) ⇒ Response {
		await Response.json({ a: [1] }).text() ⇒ {"a":[1]}
		new Response('a', { status: 204 }) ⇒ TypeError: Response with null body status (101, 204, 205, or 304) cannot have a body.
		new Response(null, { status: 199 }) ⇒ RangeError: Responses may only be constructed with status codes in the range 200 to 599, inclusive.
		new Response(null, { status: 101 }) ⇒ RangeError: Responses may only be constructed with status codes in the range 200 to 599, inclusive.
		new Response('a', { statusText: 'a\nb' }) ⇒ TypeError: Invalid statusText
		const r = new Response('a'); await r.text(); return r.text() ⇒ TypeError: Body has already been used. It can only be used once. Use tee() first if you need to read it twice.
		const r = new Response('a'); const c = r.clone(); return await r.text() + await c.text() ⇒ aa
		const r = new Response('a'); r.body; const c = r.clone(); return await r.text() + await c.text() ⇒ aa
		const r = new Response('a'); await r.text(); return r.clone() ⇒ TypeError: Body has already been used. It can only be used once. Use tee() first if you need to read it twice.
		const r = new Response('a'); await r.text(); return [r.bodyUsed, r.body.locked] ⇒ [ true, true ]
		await new Response('\uFEFFa').text() ⇒ a
		await new Response(new Uint8Array([104, 105])).text() ⇒ hi
		await new Response(new URLSearchParams({ a: 'b c' })).text() ⇒ a=b+c
		(await new Response('{"a":1}').json()).a ⇒ 1
		(await new Response('abc').bytes()).length ⇒ 3
		await new Response().text() ⇒ 
		new Response().body ⇒ null
		Response.redirect('http://a/b', 301).headers.get('location') ⇒ http://a/b
		Response.redirect('http://a/b', 200) ⇒ RangeError: 200 is not a redirect status code. It must be one of: 301, 302, 303, 307, or 308.
		Response.error().type ⇒ error
		Object.getPrototypeOf(Response.prototype) === Body.prototype ⇒ true
	`)
}

func TestRequest(t *testing.T) {
	newTestHost(t).want(`
		new Request('http://a/b?c#d').url ⇒ http://a/b?c#d
		new Request('/b') ⇒ TypeError: Invalid URL: /b
		new Request('http://a', { method: 'post' }).method ⇒ POST
		new Request('http://a', { method: 'patch' }).method ⇒ PATCH
		new Request('http://a', { method: 'a b' }) ⇒ TypeError: Invalid HTTP method string: a b
		new Request('http://a', { body: 'x' }) ⇒ TypeError: Request with a GET or HEAD method cannot have a body.
		const r = new Request('http://a', { method: 'POST', body: 'x', headers: { a: 'b' } }); const s = new Request(r); return [r.bodyUsed, await s.text(), s.headers.get('a')] ⇒ [ true, 'x', 'b' ]
		const r = new Request('http://a', { method: 'POST', body: 'x' }); await r.text(); return new Request(r) ⇒ TypeError: Cannot reconstruct a Request with a used body.
		const r = new Request('http://a', { method: 'POST', body: 'x' }); return await r.clone().text() + await r.text() ⇒ xx
		new Request(new Request('http://a', { method: 'POST', body: 'x' }), { method: 'PUT' }).method ⇒ PUT
		new Request(new URL('http://a/')).url ⇒ http://a/
	`)
}

func TestHeaders(t *testing.T) {
	newTestHost(t).want(`
		const h = new Headers([['B', '1'], ['a', ' 2 '], ['b', '3']]); return [...h] ⇒ [ [ 'a', '2' ], [ 'b', '1, 3' ] ]
		const h = new Headers(); h.append('Set-Cookie', 'a=1'); h.append('set-cookie', 'b=2'); return [h.getSetCookie(), h.get('set-cookie'), [...h].length] ⇒ [ [ 'a=1', 'b=2' ], 'a=1, b=2', 2 ]
		new Headers().getAll('Set-Cookie') ⇒ []
		new Headers().getAll('a') ⇒ TypeError: getAll() can only be used with the header name "Set-Cookie".
		new Headers({ 'a b': '1' }) ⇒ TypeError: Invalid header name.
		new Headers({ a: 'b\nc' }) ⇒ TypeError: Invalid header value.
		new Headers({ a: 'ÿ' }).get('a') ⇒ ÿ
		new Headers({ a: 'Ā' }).get('a') ⇒ Ā
		const h = new Headers({ a: '1' }); h.delete('A'); return h.has('a') ⇒ false
	`)
}

// TestHandler passes requests to JavaScript and reads the responses, as the runtime does.
func TestHandler(t *testing.T) {
	w := newTestHost(t)
	for _, test := range []struct {
		name, handler string
		body          Body
		want          string
	}{
		{"text", `async (r) => new Response(r.method + ' ' + r.url + ' ' + r.headers.get('x-a') + ' ' + await r.text() + ' ' + Object.keys(r.cf))`, Body{Bytes: []byte("äb")}, "200 POST http://a/b ä äb "},
		{"bytes", `async (r) => new Response(await r.arrayBuffer())`, Body{Bytes: []byte("\xff\x00")}, "200 \xff\x00"},
		{"forwarded stream", `(r) => new Response(r.body, { status: 201 })`, Body{Stream: io.NopCloser(strings.NewReader("streamed"))}, "201 streamed"},
		{"buffered stream", `async (r) => new Response(await r.text())`, Body{Stream: io.NopCloser(strings.NewReader("streamed"))}, "200 streamed"},
		{"no body", `(r) => new Response(r.body)`, Body{}, "200 "},
		{"empty body is null", `(r) => new Response(String(r.body) + new Request(r, { method: 'GET' }).body)`, Body{Bytes: []byte{}}, "200 nullnull"},
		{"headers cannot be changed", `(r) => { r.headers.set('a', 'b'); }`, Body{}, "TypeError: Can't modify immutable headers."},
		{"not a response", `(r) => 'text'`, Body{}, "TypeError: Incorrect type for Promise: the Promise did not resolve to 'Response'."},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := w.handle(test.handler, &Request{Method: "POST", URL: "http://a/b", Header: http.Header{"X-A": {"\xe4"}}, Body: test.body})
			if err != nil {
				got, _, _ = strings.Cut(err.Error(), "\n")
			}
			if got != test.want {
				t.Errorf("response = %q, want %q", got, test.want)
			}
		})
	}
}

// handle calls a handler and returns status and body of its response.
func (w *testHost) handle(handler string, r *Request) (string, error) {
	f, err := w.vm.Eval("handler.js", "("+handler+")")
	if err != nil {
		return "", err
	}
	request, err := w.api.NewRequest(r)
	if err != nil {
		return "", err
	}
	promise, err := f.Call(engine.Undefined(), request)
	if err != nil {
		return "", err
	}
	value, err := w.settle(promise)
	if err != nil {
		return "", err
	}
	response, err := w.api.ReadResponse(value)
	if err != nil {
		return "", err
	}
	body := response.Body.Bytes
	if response.Body.Stream != nil {
		if body, err = w.read(response.Body.Stream); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%d %s", response.Status, body), nil
}

// read reads a stream to its end while running the turns that produce it.
func (w *testHost) read(stream io.ReadCloser) ([]byte, error) {
	type result struct {
		data []byte
		err  error
	}
	done := make(chan result, 1)
	go func() {
		data, err := io.ReadAll(stream)
		done <- result{data, err}
	}()
	for {
		if err := w.vm.Drain(); err != nil {
			return nil, err
		}
		select {
		case r := <-done:
			return r.data, r.err
		case <-w.wake:
			w.runTurns()
		}
	}
}

func TestRequestSignal(t *testing.T) {
	for _, test := range []struct {
		cause error
		want  string
	}{{context.Canceled, "The client disconnected"}, {ErrResponded, "quiet"}} {
		w := newTestHost(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		request, err := w.api.NewRequest(&Request{Method: "GET", URL: "http://a/", Context: ctx})
		if err != nil {
			t.Fatal(err)
		}
		global := w.vm.Global()
		global.Set("request", request)
		global.Free()
		if _, err := w.run(`globalThis.told = new Promise((r) => request.signal.addEventListener('abort', () => r(request.signal.reason.message)))`); err != nil {
			t.Fatal(err)
		}
		cancel(test.cause)
		got, err := w.run(`return Promise.race([told, scheduler.wait(50).then(() => 'quiet')])`)
		if got != test.want || err != nil {
			t.Errorf("after %v: abort reason = %q, %v, want %q", test.cause, got, err, test.want)
		}
	}
}
