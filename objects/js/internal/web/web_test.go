package web

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testHost is a Host with one object, whose turns run on the test's goroutine.
type testHost struct {
	t         testing.TB
	vm        *engine.VM
	api       *API
	context   context.Context
	end       context.CancelFunc
	fetch     http.RoundTripper
	now       func() time.Time
	commitErr error     // passed to the callbacks of AsyncOp.AfterCommit
	pending   int       // operations not yet ended; used only on the VM's goroutine
	sockets   [2]Socket // returned by SocketPair

	mu       sync.Mutex
	resumed  []func(error)
	wake     chan struct{}
	logged   []string
	rejected []string
}

func newTestHost(tb testing.TB) *testHost {
	tb.Helper()
	prelude, err := Compile()
	if err != nil {
		tb.Fatal(err)
	}
	return newTestHostWith(tb, prelude)
}

func newTestHostWith(tb testing.TB, prelude *Prelude) *testHost {
	tb.Helper()
	w := &testHost{t: tb, now: time.Now, wake: make(chan struct{}, 1)}
	w.context, w.end = context.WithCancel(tb.Context())
	var err error
	w.vm, err = engine.New(engine.Config{Unhandled: func(reason engine.Value) { w.rejected = append(w.rejected, w.inspect(reason)) }})
	if err != nil {
		tb.Fatal(err)
	}
	if w.api, err = prelude.Install(w.vm, w); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		w.end()
		w.api.Close()
		w.vm.Close()
	})
	return w
}

func (w *testHost) inspect(v engine.Value) string {
	text, err := w.api.call("inspect", v.Dup())
	if err != nil {
		return err.Error()
	}
	defer text.Free()
	return text.Text()
}

func (w *testHost) Begin() (AsyncOp, error) {
	w.pending++
	return &testOp{w: w}, nil
}

func (w *testHost) BeginTimer(TimerOptions) (AsyncOp, error) { return w.Begin() }

func (w *testHost) Log(level slog.Level, text string) {
	w.logged = append(w.logged, level.String()+" "+text)
}

func (w *testHost) ReportError(exception engine.Value) {
	message, _ := exception.Get("message") // undefined if it is not an Error
	defer message.Free()
	w.Log(slog.LevelError, message.Text())
}

func (w *testHost) Flag(name string) bool               { return name != "placeholder_cf" }
func (w *testHost) Now() time.Time                      { return w.now() }
func (w *testHost) SocketPair() (Socket, Socket, error) { return w.sockets[0], w.sockets[1], nil }
func (w *testHost) Fetch() http.RoundTripper            { return w.fetch }

func (w *testHost) Upgraded(*http.Response) (Socket, error) { return w.sockets[0], nil }

type testOp struct{ w *testHost }

func (t *testOp) Context() context.Context  { return t.w.context }
func (t *testOp) AfterCommit(f func(error)) { f(t.w.commitErr) }
func (t *testOp) Cancel()                   { t.w.pending-- }

func (w *testHost) AfterCommit(f func(error)) { f(nil) }

func (t *testOp) Resume(f func(error)) {
	t.w.mu.Lock()
	t.w.resumed = append(t.w.resumed, f)
	t.w.mu.Unlock()
	select {
	case t.w.wake <- struct{}{}:
	default:
	}
}

// settle runs turns until the promise is settled, and returns its value.
func (w *testHost) settle(promise engine.Value) (engine.Value, error) {
	late := time.NewTimer(20 * time.Second)
	defer late.Stop()
	deadline := late.C
	for {
		if err := w.vm.Drain(); err != nil {
			return engine.Undefined(), err
		}
		state, value := promise.State()
		switch state {
		case engine.NoPromise:
			return promise, nil
		case engine.Fulfilled:
			return value, nil
		case engine.Rejected:
			return engine.Undefined(), errors.New(w.inspect(value))
		case engine.Pending:
		}
		if w.runTurns() {
			continue
		}
		if w.pending == 0 {
			return engine.Undefined(), errors.New("the promise never settles")
		}
		select {
		case <-w.wake:
		case <-deadline:
			return engine.Undefined(), errors.New("timed out")
		}
	}
}

// runTurns runs each resumed callback in its own turn and reports whether there were any.
func (w *testHost) runTurns() bool {
	w.mu.Lock()
	resumed := w.resumed
	w.resumed = nil
	w.mu.Unlock()
	for _, f := range resumed {
		w.pending--
		f(nil)
		if err := w.vm.Drain(); err != nil {
			w.t.Error(err)
		}
	}
	return len(resumed) > 0
}

// run runs the body of an async function and returns the text of its result.
func (w *testHost) run(source string) (string, error) {
	promise, err := w.vm.Eval("test.js", "(async () => {"+source+"\n})()")
	if err != nil {
		return "", err
	}
	value, err := w.settle(promise)
	if err != nil {
		return "", err
	}
	if value.Type() == engine.TypeString {
		return value.Text(), nil
	}
	return w.inspect(value), nil
}

// want evaluates each line of the form "source ⇒ result" and checks the result.
func (w *testHost) want(table string) {
	w.t.Helper()
	for line := range strings.Lines(table) {
		source, want, ok := strings.Cut(strings.TrimLeft(strings.TrimSuffix(line, "\n"), "\t"), " ⇒ ")
		if !ok {
			continue
		}
		if !strings.Contains(source, "return ") {
			source = "return " + source
		}
		got, err := w.run(source)
		if err != nil {
			got = err.Error()
			got, _, _ = strings.Cut(got, "\n")
		}
		if first, _, more := strings.Cut(got, "\n"); more {
			got = first
		}
		if got != want {
			w.t.Errorf("%s = %s, want %s", source, got, want)
		}
	}
}

func TestBasics(t *testing.T) {
	w := newTestHost(t)
	w.want(`
		new URL('../a?b=1#c', 'https://x.example:443/d/e').href ⇒ https://x.example/a?b=1#c
		await new Response('hello').text() ⇒ hello
		new Headers({a: '1', B: '2'}) ⇒ Headers { a: '1', b: '2' }
		await new Promise((r) => setTimeout(r, 1, 'late')) ⇒ late
	`)
}
