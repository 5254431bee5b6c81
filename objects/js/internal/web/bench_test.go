package web

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func BenchmarkInstall(b *testing.B) {
	prelude, err := Compile()
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		vm, err := engine.New(engine.Config{})
		if err != nil {
			b.Fatal(err)
		}
		api, err := prelude.Install(vm, &testHost{t: b, now: time.Now})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(vm.Memory()), "heap-bytes")
		api.Close()
		vm.Close()
	}
}

func BenchmarkCompile(b *testing.B) {
	for b.Loop() {
		if _, err := Compile(); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkHandler measures the web API's overhead for a small request.
func BenchmarkHandler(b *testing.B) {
	w := newTestHost(b)
	handler, err := w.vm.Eval("handler.js", `(async (request) => {
		const url = new URL(request.url);
		return new Response(JSON.stringify({ path: url.pathname }), { headers: { 'content-type': 'application/json' } });
	})`)
	if err != nil {
		b.Fatal(err)
	}
	header := http.Header{"Accept": {"*/*"}, "User-Agent": {"curl"}, "Content-Type": {"application/json"}}
	for b.Loop() {
		request, err := w.api.NewRequest(&Request{Method: "POST", URL: "http://host/objects/a/b?c=d", Header: header, Body: Body{Bytes: []byte(`{"a":1}`)}})
		if err != nil {
			b.Fatal(err)
		}
		promise, err := handler.Call(engine.Undefined(), request)
		if err != nil {
			b.Fatal(err)
		}
		if err := w.vm.Drain(); err != nil {
			b.Fatal(err)
		}
		_, value := promise.State()
		if _, err := w.api.ReadResponse(value); err != nil {
			b.Fatal(err)
		}
		free(request, promise, value)
	}
}

func BenchmarkLog(b *testing.B) {
	w := newTestHost(b)
	f, err := w.vm.Eval("log.js", `() => { console.log('user', { id: 1, tags: ['a', 'b'] }); }`)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		result, err := f.Call(engine.Undefined())
		if err != nil {
			b.Fatal(err)
		}
		result.Free()
		w.logged = w.logged[:0]
	}
}
