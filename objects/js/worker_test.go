package js

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// workerResponse returns the body of the Worker's response.
func workerResponse(t *testing.T, script *Script, path string) string {
	t.Helper()
	w := httptest.NewRecorder()
	script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "GET", path, nil), nil)
	return w.Body.String()
}

func TestHungWorkersEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := load(t, Config{ShowErrors: true}, `export default { async fetch({ url }) {
			if (url.endsWith("/later")) await scheduler.wait(1000);
			const circle = {};
			await new Promise((resolve) => { if (!url.endsWith("/plain")) circle.resolve = resolve });
			return new Response(circle);
		} }`)
		for _, path := range []string{"/plain", "/circle", "/later"} {
			if got := workerResponse(t, script, path); !strings.Contains(got, "had hung") {
				t.Errorf("%s = %q", path, got)
			}
		}
	})
}

// Work passed to waitUntil continues for up to 30 s after the client disconnects.
func TestWaitUntilOfAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := load(t, Config{}, `const seen = [], never = new Promise(() => {});
		export default { fetch({ url, signal }, env, ctx) {
			if (url.endsWith("/seen")) return new Response(seen.join());
			signal.onabort = () => seen.push("left");
			for (const seconds of [20, 40]) ctx.waitUntil(scheduler.wait(seconds * 1000).then(() => seen.push(seconds)));
			ctx.waitUntil(never);
			return never;
		} }`)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := script.serveWorker(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/", nil), nil); err == nil {
			t.Error("a client that left got a response")
		}
		time.Sleep(time.Minute)
		if got := workerResponse(t, script, "/seen"); got != "left,20" {
			t.Errorf("the Worker has seen %q, want left,20", got)
		}
		script.Close() // this would block if the request had not ended
	})
}

func TestWorker(t *testing.T) {
	for _, source := range []string{
		`export default { async fetch(request, env, ctx) { return new Response(env.GREETING + " " + await request.text(), { status: 202 }) } }`,
		`import { WorkerEntrypoint } from "cloudflare:workers";
		export default class extends WorkerEntrypoint {
			async fetch(request) { await scheduler.wait(1); return new Response(this.env.GREETING + " " + await request.text(), { status: 202 }) }
		}`,
	} {
		runtime := New(Config{VMs: 1, Workers: 1})
		b := bundleOf(source)
		b.Vars = map[string]json.RawMessage{"GREETING": json.RawMessage(`"hello"`)}
		script, err := runtime.Load(t.Context(), b, LoadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		script.ServeWorker(w, httptest.NewRequestWithContext(context.Background(), "POST", "/x", strings.NewReader("ada")), nil)
		if w.Code != http.StatusAccepted || w.Body.String() != "hello ada" {
			t.Errorf("the Worker responds with %d %s", w.Code, w.Body)
		}
		runtime.Close()
	}
}

// Client libraries take Holdfast-Problem as proof that a request had no effect.
func TestWorkerCannotSetReservedHeaders(t *testing.T) {
	runtime := New(Config{VMs: 1, Workers: 1})
	defer runtime.Close()
	source := `export default { fetch() { return new Response("", { status: 503, headers: { "Holdfast-Problem": "x", "Own": "y" } }) } }`
	script, err := runtime.Load(t.Context(), bundleOf(source), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "POST", "/", nil), nil)
	if h := w.Header(); h.Get("Holdfast-Problem") != "" || h.Get("Own") != "y" {
		t.Errorf("the response has the headers %v, want only the Worker's own", h)
	}
}

// An uncaught exception is not the application's response.
func TestUncaughtExceptionIsAProblem(t *testing.T) {
	const source = `export class Thing { fetch() { throw new Error("x") } }
		export default { fetch() { throw new Error("x") } }`
	for _, show := range []bool{false, true} {
		script := load(t, Config{ShowErrors: show}, source, "Thing")
		w := httptest.NewRecorder()
		script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "POST", "/", nil), nil)
		n := hosttest.New(t, host.Config{Classes: script.Classes()})
		response, _, err := n.StartCall(n.Target("Thing", "a"), "POST", "/", "").Wait()
		if err != nil {
			t.Fatal(err)
		}
		for who, header := range map[string]http.Header{"Worker": w.Header(), "object": response.Header} {
			if got := header.Get("Holdfast-Problem"); got != "uncaught_exception" {
				t.Errorf("ShowErrors %v: Holdfast-Problem of the %s = %q, want uncaught_exception", show, who, got)
			}
		}
	}
}

// A client that disconnects while the Worker is waiting does not count as a Worker error.
func TestWorkerClientDisconnect(t *testing.T) {
	var log bytes.Buffer
	runtime := New(Config{VMs: 1, Workers: 1, Log: slog.New(slog.NewTextHandler(&log, nil))})
	defer runtime.Close()
	script, err := runtime.Load(t.Context(), bundleOf(`export default { fetch() { return new Promise((done) => setTimeout(done, 1e6)) } }`), LoadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, leave := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, leave)
	defer func() {
		if p := recover(); p != http.ErrAbortHandler || log.Len() > 0 { //nolint:errorlint // as net/http compares it
			t.Errorf("the call ends with %v, and the log contains %s", p, &log)
		}
	}()
	script.ServeWorker(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/", nil), nil)
}

func TestLogNamesTheObject(t *testing.T) {
	var log bytes.Buffer
	o := startObject(t, Config{Log: slog.New(slog.NewTextHandler(&log, nil))}, classWithFetch(`console.log("hello"); throw new Error("x")`))
	if _, _, err := o.Call("GET", "/", ""); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(log.String(), " object_name=a "); got != 2 {
		t.Errorf("%d lines have the object's name, want 2:\n%s", got, &log)
	}
}
