package js

import (
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// CPU time accumulates across awaits.
func TestCPULimit(t *testing.T) {
	const loop = `for (;;) { for (let i = 0; i < 2e4; i++); await scheduler.wait(0) }`
	b := bundleOf(classWithFetch(loop)+`export default { async fetch() { `+loop+` } }`, "Thing")
	b.CPUMillis = 20
	script := loadBundle(t, Config{ShowErrors: true}, b)
	if _, _, err := actortest.NewObject(t, script.Classes()["Thing"], nil).Call("GET", "/", ""); !errors.Is(err, ErrCPU) {
		t.Errorf("the object ends with %v, want ErrCPU", err)
	}
	if got := workerResponse(t, script, "/"); !strings.Contains(got, "CPU time limit") {
		t.Errorf("the Worker responds with %q", got)
	}
}

func TestConsoleLimit(t *testing.T) {
	var output hosttest.LogBuffer
	o := startObject(t, Config{Log: slog.New(slog.NewTextHandler(&output, nil))}, classWithFetch(`for (let i = 0; i < 300; i++) console.log("line"); return new Response("")`))
	expectResponse(t, o, "/", "")
	expectResponse(t, o, "/", "")
	if lines, notes := strings.Count(output.String(), "msg=line"), strings.Count(output.String(), "console output limit"); lines != 2*maxLines || notes != 2 {
		t.Errorf("two events have logged %d lines and %d notes, want %d and 2", lines, notes, 2*maxLines)
	}
}

// slowServer responds to each request after a second.
type slowServer struct{}

func (slowServer) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(time.Second)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

func TestSubrequestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expectResponse(t, startObject(t, Config{Fetch: slowServer{}}, classWithFetch(`const began = Date.now();
			const all = await Promise.allSettled(Array.from({ length: 1001 }, () => fetch("http://a/")));
			return Response.json([(Date.now() - began) / 1000, ...all.flatMap((r) => r.reason?.message.slice(0, 20) ?? [])]);`)),
			"/", `[167,"Too many subrequests"]`) // 1,000 fetches at six per second take 167 s
	})
}

// leakingClass returns a class that counts its requests, both in memory and in storage. The request
// path gives the number of MiB to retain.
func leakingClass() string {
	return classWithFetch(`this.kept = new ArrayBuffer(Number(path.slice(1)) << 20);
		this.storage.kv.put("n", (this.storage.kv.get("n") ?? 0) + 1);
		return Response.json([globalThis.calls = (globalThis.calls ?? 0) + 1, this.storage.kv.get("n")]);`)
}

// Above the heap limit the largest VM retires, and its objects restart from storage.
func TestHeapBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := bundleOf(leakingClass(), "Thing")
		b.Objects[0].OwnVM = true
		script := loadBundle(t, Config{}, b)
		var held atomic.Int64
		script.runtime.LimitHeaps(16<<20, func(bytes int64) { held.Add(bytes) })
		n := hosttest.New(t, host.Config{Classes: script.Classes()})
		for _, step := range []struct {
			object, path, want string
			mib                int64 // MiB in use after the request, excluding the overhead of the VMs
		}{{"large", "/10", "[1,1]", 10}, {"small", "/6", "[1,1]", 6}, {"small", "/0", "[2,2]", 0}, {"large", "/0", "[1,2]", 0}} {
			got := n.MustCall(n.Target("Thing", step.object), "GET", step.path, "")
			time.Sleep(time.Second)
			if mib := held.Load() >> 20; got != step.want || mib < step.mib || mib > step.mib+2 {
				t.Errorf("%+v: got %s and %d MiB", step, got, mib)
			}
		}
		time.Sleep(time.Hour)
		if held.Load() != 0 {
			t.Errorf("%d bytes are counted when no object is in memory", held.Load())
		}
	})
}

// When one object exhausts a VM's memory, the VM's other objects also move to a new VM.
func TestAnExhaustedVMIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hosttest.New(t, host.Config{Classes: load(t, Config{}, leakingClass(), "Thing").Classes()})
		n.MustCall(n.Target("Thing", "good"), "GET", "/0", "")
		if err := n.StartCall(n.Target("Thing", "bad"), "GET", "/200", "").Err(); !errors.Is(err, ErrMemory) {
			t.Errorf("200 MiB end with %v, want ErrMemory", err)
		}
		time.Sleep(time.Second)
		if got := n.MustCall(n.Target("Thing", "good"), "GET", "/0", ""); got != "[1,2]" {
			t.Errorf("the other object responds with %s, want a new VM and its data: [1,2]", got)
		}
	})
}

// While a turn is stuck, requests are rejected and messages wait, until the VM is replaced.
func TestBusyVM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		script := load(t, Config{}, classWithFetch(`if (path === "/") return new Response("fine");
			const [client, server] = new WebSocketPair();
			this.ctx.acceptWebSocket(server);
			return new Response(null, { status: 101, webSocket: client });
			} webSocketMessage(socket, message) { socket.send(message)`), "Thing")
		class := script.Classes()["Thing"]
		class.IdleTimeout = time.Hour
		o := actortest.NewObject(t, class, nil)
		socket := o.Dial("/socket")
		var turns sync.WaitGroup
		defer turns.Wait()
		occupy := func(d time.Duration) {
			synctest.Wait()
			v := script.objects[0].Load()
			_ = v.acquire(t.Context(), nil) // cannot fail, because the VM is idle
			turns.Go(func() { time.Sleep(d); v.busy.Store(0); <-v.lock })
		}
		occupy(25 * time.Second)
		if status, _, err := o.Call("GET", "/", ""); status != http.StatusServiceUnavailable {
			t.Errorf("a request = %d, %v, want 503", status, err)
		}
		err := socket.Send("kept")
		time.Sleep(20 * time.Second)
		if !slices.Equal(socket.Received(), []string{"kept"}) {
			t.Errorf("a message got response %q, %v", socket.Received(), err)
		}
		occupy(time.Hour)
		time.Sleep(time.Minute)
		_, _, _ = o.Call("GET", "/", "") // this request detects that the VM is stuck and terminates it
		expectResponse(t, o, "/", "fine")
	})
}

func TestBadScriptsAreRejected(t *testing.T) {
	for source, want := range map[string]string{
		"export class Thing {":                                   "does not compile: SyntaxError",
		"\n\nthrow new RangeError('at load');":                   "RangeError: at load",
		"export class Other {}":                                  "does not export: Thing",
		"export const Thing = 5":                                 "does not export: Thing",
		"import 'node:fs'; export class Thing {}":                `no such module "node:fs"`,
		"import { x } from 'cloudflare:workers'":                 "SyntaxError",
		"await new Promise(() => {})":                            "top-level await",
		"while (true) {}":                                        "CPU time limit",
		"const a = []; while (true) a.push(new Uint8Array(1e6))": "memory",
		"(function f() { f() })()":                               "stack",
		"await fetch('http://x/')":                               "global scope",
		"setTimeout(() => {})":                                   "global scope",
	} {
		cfg := Config{VMs: 1, Workers: 1, MemoryBytes: 32 << 20}
		if want == "CPU time limit" {
			cfg.CPU = 50 * time.Millisecond
		}
		runtime := New(cfg)
		script, err := runtime.Load(t.Context(), bundleOf(source, "Thing"), LoadOptions{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Load(%s) = %v, %v, want an error with %q", source, script, err, want)
		}
		runtime.Close()
	}
}

// A misbehaving object affects neither its neighbors in the VM nor the node.
func TestMisbehavingObjectIsContained(t *testing.T) {
	b := bundleOf(classWithFetch(`
		switch (path) {
			case "/loop": while (true) {}
			case "/async-loop": while (true) await null;
			case "/memory": { const all = []; while (true) all.push(new ArrayBuffer(4 << 20)) }
			case "/recursion": return (function f() { return f() + 1 })();
			case "/backtracks": return new Response(/^(a+)+$/.test("a".repeat(40) + "b"));
			case "/pollute": Object.prototype.polluted = 1; Array.prototype.push = null; Promise.prototype.then = null; JSON.stringify = null;
		}
		return new Response("fine");`), "Thing")
	b.CPUMillis = 200
	classes := loadBundle(t, Config{MemoryBytes: 32 << 20}, b).Classes()
	n := hosttest.New(t, host.Config{Classes: classes})
	call := func(object, path string) (int, string, error) {
		resp, body, err := n.StartCall(n.Target("Thing", object), "GET", path, "").Wait()
		return resp.StatusCode, body, err
	}
	for _, path := range []string{"/loop", "/async-loop", "/memory", "/recursion", "/backtracks", "/pollute"} {
		status, body, err := call("bad", path)
		if path != "/pollute" && err == nil && status != http.StatusInternalServerError {
			t.Errorf("%s = %d %q, want a failure", path, status, body)
		}
		if status, body, err := call("good", "/"); status != http.StatusOK || body != "fine" || err != nil {
			t.Errorf("another object after %s = %d %q, %v", path, status, body, err)
		}
	}
	if _, _, err := call("bad", "/loop"); err == nil || !strings.Contains(err.Error(), "exceeded its CPU time limit") {
		t.Errorf("an endless loop ends with %v", err)
	}
}
