package js

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// countingServices resolves every service to one script.
type countingServices struct {
	script *Script
	calls  atomic.Int64
}

func (s *countingServices) Service(string) (*Script, ObjectResolver, func()) {
	s.calls.Add(1)
	return s.script, nil, func() {}
}

func TestBindingsPassTheOutputGate(t *testing.T) {
	for _, call := range []string{`SERVICE.fetch("http://any/")`, `SERVICE.method(1)`, `KV.put("k", "v")`, `DB.exec("DELETE FROM t")`} {
		synctest.Test(t, func(t *testing.T) {
			b := bundleOf(`export default { fetch: () => new Response(), method() {} };`+
				classWithFetch(`this.storage.put("k", Math.random()); await this.env.`+call+`; return new Response("done")`), "Thing")
			b.Services = []bundle.Service{{Binding: "SERVICE", Script: b.Script}}
			b.Stores = []bundle.Store{{Binding: "KV", Kind: bundle.StoreKV, ID: "kv"}, {Binding: "DB", Kind: bundle.StoreD1, ID: "db"}}
			callee := &countingServices{script: loadBundle(t, Config{}, b)}
			callee.script.options.Services = callee
			store := actor.Class{New: func(context.Context, actor.State) (http.Handler, error) {
				return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					callee.calls.Add(1)
					io.WriteString(w, "{}")
				}), nil
			}}
			node := hosttest.New(t, host.Config{Classes: callee.script.Classes()})
			if err := node.Host.Classes().Set(map[string]actor.Class{builtin.KVClassName: store, builtin.D1ClassName: store}); err != nil {
				t.Fatal(err)
			}
			node.Committer.Hold()
			request := node.StartCall(node.Target("Thing", "a"), http.MethodPost, "/", "")
			synctest.Wait()
			early := callee.calls.Load()
			node.Committer.Release()
			if _, body, err := request.Wait(); err != nil || body != "done" || early != 0 || callee.calls.Load() != 1 {
				t.Errorf("%s = %q, %v after %d calls, of which %d preceded the commit", call, body, err, callee.calls.Load(), early)
			}
		})
	}
}

func TestTargetsBetweenWorkersAreRefused(t *testing.T) {
	for _, call := range []string{`echo(() => 1)`, `target(1)`} {
		b := bundleOf(`export default {
			fetch: (_, env) => env.SERVICE.` + call + `.catch((e) => new Response(e.name + ": " + e.message)),
			echo: (value) => value, target: () => () => 1,
		}`)
		b.Services = []bundle.Service{{Binding: "SERVICE", Script: b.Script}}
		script := loadBundle(t, Config{}, b)
		script.options.Services = &countingServices{script: script}
		w := httptest.NewRecorder()
		script.ServeWorker(w, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), nil)
		if got, want := w.Body.String(), "DataCloneError: A Worker cannot pass a function"; !strings.HasPrefix(got, want) {
			t.Errorf("%s = %q, want %q", call, got, want)
		}
	}
}

func TestServiceCountersKeepThoseInUse(t *testing.T) {
	var counters serviceCounters
	busy := counters.intern(&serviceCounter{id: 0})
	for id := range uint64(3 * maxRecentCounters) {
		counters.intern(&serviceCounter{id: id + 1})
		if id%1000 == 0 && counters.intern(&serviceCounter{id: 0}) != busy {
			t.Fatalf("a counter in use was lost after %d others", id)
		}
	}
	if n := len(counters.recent) + len(counters.older); n > 2*maxRecentCounters {
		t.Errorf("the table has %d counters, want at most %d", n, 2*maxRecentCounters)
	}
}
