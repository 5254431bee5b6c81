package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// behavior builds a class from optional callbacks.
type behavior struct {
	start   func(ctx context.Context, s actor.State) error
	serve   func(s actor.State, w http.ResponseWriter, r *http.Request)
	alarm   func(ctx context.Context, s actor.State, info actor.AlarmInfo) error
	message func(ctx context.Context, s actor.State, socket actor.Socket, text string) error
	closed  func(ctx context.Context, s actor.State, socket actor.Socket, info actor.CloseInfo) error
	failed  func(ctx context.Context, s actor.State, socket actor.Socket, err error) error
}

func (b behavior) class() actor.Class {
	return actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		if b.start != nil {
			if err := b.start(ctx, s); err != nil {
				return nil, err
			}
		}
		return &behaviorObject{behavior: b, state: s}, nil
	}}
}

type behaviorObject struct {
	behavior
	state actor.State
}

func (b *behaviorObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if b.serve != nil {
		b.serve(b.state, w, r)
	}
}

func (b *behaviorObject) Alarm(ctx context.Context, info actor.AlarmInfo) error {
	if b.alarm == nil {
		return nil
	}
	return b.alarm(ctx, b.state, info)
}

func (b *behaviorObject) SocketMessage(ctx context.Context, socket actor.Socket, m actor.Message) error {
	if b.message == nil {
		return nil
	}
	return b.message(ctx, b.state, socket, string(m.Data))
}

func (b *behaviorObject) SocketClose(ctx context.Context, socket actor.Socket, info actor.CloseInfo) error {
	if b.closed == nil {
		return nil
	}
	return b.closed(ctx, b.state, socket, info)
}

func (b *behaviorObject) SocketError(ctx context.Context, socket actor.Socket, err error) error {
	if b.failed == nil {
		return nil
	}
	return b.failed(ctx, b.state, socket, err)
}

// routes maps paths to handlers. A returned error becomes a 500.
type routes map[string]func(s actor.State, w http.ResponseWriter, r *http.Request) error

func (m routes) serve(s actor.State, w http.ResponseWriter, r *http.Request) {
	f, ok := m[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
		return
	}
	if err := f(s, w, r); err != nil {
		fail(w, err)
	}
}

// value is a route that returns the value of the key in the query.
func value(s actor.State, w http.ResponseWriter, r *http.Request) error {
	v, ok, err := s.Storage().Get(r.Context(), r.URL.Query().Get("key"))
	if err == nil && !ok {
		v = []byte("-")
	}
	_, _ = w.Write(v)
	return err
}

// put is the route that stores the body under the key in the query.
func put(s actor.State, w http.ResponseWriter, r *http.Request) error {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	return s.Storage().Put(r.Context(), r.URL.Query().Get("key"), data)
}

// testNode is a node in a synctest bubble with one class, Thing.
type testNode struct {
	*hosttest.Node
	t     *testing.T
	thing record.Target // the object "a"

	classes map[string]actor.Class // used at the next restart
	network *hosttest.Network      // nil for a standalone node
}

// inBubble runs a test on a node whose class Thing is the given one.
func inBubble(t *testing.T, class actor.Class, test func(b *testNode)) {
	t.Helper()
	inBubbleOf(t, class, host.Config{}, test)
}

// inBubbleOf is inBubble with a host configuration.
func inBubbleOf(t *testing.T, class actor.Class, cfg host.Config, test func(b *testNode)) {
	t.Helper()
	cfg.Classes = map[string]actor.Class{"Thing": class}
	inBubbleWith(t, cfg, test)
}

func inBubbleWith(t *testing.T, cfg host.Config, test func(b *testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &testNode{Node: hosttest.New(t, cfg), t: t, classes: cfg.Classes}
		b.thing = b.Target("Thing", "a")
		test(b)
	})
}

// get sends a request to the object "a" and returns the response body.
func (b *testNode) get(path string) string {
	b.t.Helper()
	return b.MustCall(b.thing, http.MethodGet, path, "")
}

// state returns the state of the object "a", which is in memory.
func (b *testNode) state() actor.State { return b.Host.State(b.thing.ID) }

// begin starts a request to the object "a" and waits until it finishes or blocks.
func (b *testNode) begin(path, body string) *hosttest.Call {
	b.t.Helper()
	c := b.StartCall(b.thing, http.MethodPost, path, body)
	synctest.Wait()
	return c
}

// wantErr checks that a request has failed with the given error.
func (b *testNode) wantErr(c *hosttest.Call, what string, want error) {
	b.t.Helper()
	synctest.Wait()
	if !c.Done() {
		b.t.Fatalf("%s has not finished, want %v", what, want)
	}
	if err := c.Err(); !errors.Is(err, want) {
		b.t.Errorf("%s = %v, want %v", what, err, want)
	}
}

// wantBody checks that a request has succeeded with the given response body.
func (b *testNode) wantBody(c *hosttest.Call, what, want string) {
	b.t.Helper()
	synctest.Wait()
	if !c.Done() {
		b.t.Fatalf("%s has not finished, want %q", what, want)
	}
	if resp, body, err := c.Wait(); err != nil || body != want {
		b.t.Errorf("%s = %d %q, %v, want %q", what, resp.StatusCode, body, err, want)
	}
}

// wantFault checks that a request has failed with a FaultError whose ID was logged.
func (b *testNode) wantFault(c *hosttest.Call, what string) {
	b.t.Helper()
	synctest.Wait()
	var fault *actor.FaultError
	if !c.Done() || !errors.As(c.Err(), &fault) {
		b.t.Fatalf("%s: over %t, want a *FaultError", what, c.Done())
	}
	if log := b.Log.String(); !strings.Contains(log, "fault="+fault.ID) {
		b.t.Errorf("%s: the log does not name fault %s:\n%s", what, fault.ID, log)
	}
}

// stored returns the committed value of a key, or "-".
func (b *testNode) stored(key string) string {
	b.t.Helper()
	v, ok, err := b.Store().Get(b.thing.ID, key)
	if err != nil {
		b.t.Fatal(err)
	}
	if !ok {
		return "-"
	}
	return string(v[1:])
}

// traceLog records events in order.
type traceLog struct {
	mu    sync.Mutex
	lines []string
}

func (d *traceLog) add(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

// take returns and clears the recorded events.
func (d *traceLog) take() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := strings.Join(d.lines, " ")
	d.lines = nil
	return all
}

func (d *traceLog) want(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	if got := d.take(); got != want {
		t.Errorf("what happened: %q, want %q", got, want)
	}
}

// latch blocks goroutines until a test opens it. Unlike a channel, it may be created outside the
// bubble.
type latch struct {
	mu     sync.Mutex
	cond   sync.Cond
	pass   bool
	opened int // number of calls to open
}

func newLatch() *latch {
	d := new(latch)
	d.cond.L = &d.mu
	return d
}

func (d *latch) wait() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for before := d.opened; !d.pass && d.opened == before; {
		d.cond.Wait()
	}
}

// open releases the current waiters, even if the latch is closed again before they wake.
func (d *latch) open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pass = true
	d.opened++
	d.cond.Broadcast()
}

// outside waits for the latch in State.Outside.
func (d *latch) outside(ctx context.Context, s actor.State) error {
	return s.Outside(ctx, func(context.Context) error { d.wait(); return nil })
}

// sleep pauses a handler in virtual time. It must be called inside a synctest bubble.
func sleep(d time.Duration) { time.Sleep(d) }

// advance moves virtual time forward and waits until all goroutines are blocked.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
