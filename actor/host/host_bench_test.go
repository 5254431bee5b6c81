package host_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// These benchmarks use an in-memory committer, so they measure only the runtime's overhead.

func benchClass() actor.Class {
	return handler(func(s actor.State, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			if err := s.Storage().Put(r.Context(), "k", []byte("value")); err != nil {
				fail(w, err)
			}
			return
		}
		value, _, err := s.Storage().Get(r.Context(), "k")
		if err != nil {
			fail(w, err)
			return
		}
		_, _ = w.Write(value)
	})
}

// discardWriter is a ResponseWriter that discards its input.
type discardWriter struct{ header http.Header }

func (s *discardWriter) Header() http.Header         { return s.header }
func (s *discardWriter) WriteHeader(int)             {}
func (s *discardWriter) Write(p []byte) (int, error) { return len(p), nil }

func benchDispatch(b *testing.B, method string, objects int) {
	b.Helper()
	node := hosttest.New(b, host.Config{Classes: map[string]actor.Class{"Thing": benchClass()}})
	targets := make([]record.Target, objects)
	for i := range targets {
		targets[i] = node.Target("Thing", fmt.Sprint(i))
		node.MustCall(targets[i], http.MethodPost, "/", "")
	}
	r, err := http.NewRequestWithContext(context.Background(), method, "/", http.NoBody)
	if err != nil {
		b.Fatal(err)
	}
	w := &discardWriter{header: make(http.Header)}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		clear(w.header)
		if err := node.Host.Dispatch(w, r, targets[i%objects], actor.SocketID{}); err != nil {
			b.Fatal(err)
		}
		i++
	}
}

func BenchmarkRead(b *testing.B)            { benchDispatch(b, http.MethodGet, 1) }
func BenchmarkWrite(b *testing.B)           { benchDispatch(b, http.MethodPost, 1) }
func BenchmarkReadManyObjects(b *testing.B) { benchDispatch(b, http.MethodGet, 1000) }

// BenchmarkCall measures an object call. It makes 100 per event to amortize the event's cost.
func BenchmarkCall(b *testing.B) {
	const calls = 100
	asker := handler(func(s actor.State, w http.ResponseWriter, r *http.Request) {
		st := s.Object("Thing", "callee")
		for range calls {
			inner, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, "/", http.NoBody)
			resp, err := st.Do(r.Context(), inner)
			if err != nil {
				fail(w, err)
				return
			}
			_ = resp.Body.Close()
		}
	})
	node := hosttest.New(b, host.Config{Classes: map[string]actor.Class{"Thing": benchClass(), "Asker": asker}})
	target := node.Target("Asker", "a")
	b.ReportAllocs()
	for b.Loop() {
		node.MustCall(target, http.MethodGet, "/", "")
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/calls, "ns/call")
}

// BenchmarkIdleActivation measures the memory of an idle object.
func BenchmarkIdleActivation(b *testing.B) {
	const objects = 20_000
	for _, kind := range []struct{ name, method string }{{"read", http.MethodGet}, {"written", http.MethodPost}} {
		b.Run(kind.name, func(b *testing.B) {
			for b.Loop() {
				node := hosttest.New(b, host.Config{
					Classes: map[string]actor.Class{"Thing": benchClass()}, IdleTimeout: time.Hour,
				})
				node.MustCall(node.Target("Thing", "warm"), kind.method, "/", "")
				before := heap()
				for i := range objects {
					node.MustCall(node.Target("Thing", fmt.Sprint(i)), kind.method, "/", "")
				}
				b.ReportMetric((heap()-before)/objects, "B/object")
				node.Stop()
			}
		})
	}
}

func heap() float64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
