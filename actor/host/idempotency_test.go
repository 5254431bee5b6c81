package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// add increments a stored counter.
func add(ctx context.Context, s actor.State, key string) (int, error) {
	n, _, err := actor.Get[int](ctx, s.Storage(), key)
	if err != nil {
		return 0, err
	}
	return n + 1, actor.Put(ctx, s.Storage(), key, n+1)
}

// keyedRoutes returns handlers that must not run twice.
func keyedRoutes() routes {
	return routes{
		"/add": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			n, err := add(r.Context(), s, "a")
			w.Header().Set("X-Count", strconv.Itoa(n))
			w.WriteHeader(http.StatusCreated)
			fmt.Fprint(w, n)
			return err
		},
		"/two": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if _, err := add(r.Context(), s, "a"); err != nil {
				return err
			}
			if err := s.Storage().Sync(r.Context()); err != nil {
				return err
			}
			n, err := add(r.Context(), s, "b")
			fmt.Fprint(w, n)
			return err
		},
		"/missing": func(_ actor.State, w http.ResponseWriter, r *http.Request) error {
			http.NotFound(w, r)
			return nil
		},
		"/forget": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().DeleteAll(r.Context())
		},
		"/value": value,
	}
}

// beginKeyed is like testNode.begin, but the request carries an idempotency key.
func (b *testNode) beginKeyed(key, method, path, body string) *hosttest.Call {
	b.t.Helper()
	return b.beginReader(key, method, path, strings.NewReader(body))
}

func (b *testNode) beginReader(key, method, path string, body io.Reader) *hosttest.Call {
	b.t.Helper()
	r := httptest.NewRequestWithContext(context.Background(), method, path, body)
	r.Header["Idempotency-Key"] = []string{key}
	c := b.StartRequest(b.thing, r)
	synctest.Wait()
	return c
}

// wantResponse checks the response to a POST with an idempotency key.
func (b *testNode) wantResponse(key, path, wantBody string, wantReplayed bool) {
	b.t.Helper()
	b.wantKeyedResponse(b.beginKeyed(key, http.MethodPost, path, ""), key+" "+path, wantBody, wantReplayed)
}

func (b *testNode) wantKeyedResponse(c *hosttest.Call, what, wantBody string, wantReplayed bool) {
	b.t.Helper()
	synctest.Wait()
	if !c.Done() {
		b.t.Fatalf("%s has not finished, want %q", what, wantBody)
	}
	resp, body, err := c.Wait()
	if replayed := resp.Header.Get("Idempotency-Replayed") == "true"; err != nil || body != wantBody || replayed != wantReplayed {
		b.t.Errorf("%s = %d %q, replayed %t, %v, want %q, replayed %t", what, resp.StatusCode, body, replayed, err, wantBody, wantReplayed)
	}
}

func TestRetryGetsTheResponse(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}, IdleTimeout: time.Second}, func(b *testNode) {
		b.wantResponse("k", "/add", "1", false)
		b.wantResponse("k", "/add", "1", true)
		b.wantResponse(`"k"`, "/add", "1", true) // the same key in the form of RFC 8941
		b.wantResponse("k2", "/add", "2", false)
		resp, _, _ := b.beginKeyed("k", http.MethodPost, "/add", "").Wait()
		want(t, "the status of the response again", resp.StatusCode, http.StatusCreated)
		want(t, "its header", resp.Header.Get("X-Count"), "1")
		for what, life := range map[string]func(){
			"another owner": func() { b.Committer.NextOwnership() },
			"eviction":      func() { advance(time.Minute) },
			"a restart":     b.Restart,
			"a crash":       func() { b.Crash(nil) },
		} {
			life()
			b.wantKeyedResponse(b.beginKeyed("k", http.MethodPost, "/add", ""), "after "+what, "1", true)
		}
		want(t, "the count", b.stored("a"), "2")
	})
}

// A response is stored even if it is an error, or if the request writes nothing or deletes everything.
func TestResponsesAreStored(t *testing.T) {
	var d traceLog
	r := keyedRoutes()
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, req *http.Request) {
		d.add("%s", req.URL.Path)
		r.serve(s, w, req)
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantResponse("m", "/missing", "404 page not found\n", false)
		b.wantResponse("m", "/missing", "404 page not found\n", true)
		b.wantResponse("v", "/value?key=a", "-", false)
		b.wantResponse("a", "/add", "1", false)
		b.wantResponse("v", "/value?key=a", "-", true)
		b.wantResponse("f", "/forget", "", false)
		b.wantResponse("f", "/forget", "", true)
		b.wantResponse("a", "/add", "1", true)
		want(t, "the count after all was deleted", b.stored("a"), "-")
		d.want(t, "/missing /value /add /forget")
	})
}

func TestRequestsThatTakeNoKey(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubble(t, class, func(b *testNode) {
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
			for range 2 {
				if err := b.beginKeyed("k,", method, "/add", "").Err(); err != nil {
					t.Errorf("%s with a key = %v, want it ignored", method, err)
				}
			}
		}
		want(t, "the count", b.stored("a"), "6")
		for _, key := range []string{
			"", `""`, `"k`, "a b", "a,b", `"k";p`, "gr\xc3\xb6\xc3\x9fe", strings.Repeat("k", 256),
			`"` + strings.Repeat("k", 256) + `"`,
		} {
			b.wantErr(b.beginKeyed(key, http.MethodPost, "/add", ""), "the key "+key, actor.ErrIdempotencyKey)
		}
		r := httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/add", http.NoBody)
		r.Header["Idempotency-Key"] = []string{"k", "k"}
		b.wantErr(b.StartRequest(b.thing, r), "two keys", actor.ErrIdempotencyKey)
		for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
			key := method + strings.Repeat("k", 255-len(method))
			for range 2 {
				b.beginKeyed(key, method, "/add?"+method, "")
			}
		}
		want(t, "the count after one of each method", b.stored("a"), "10")
		b.wantErr(b.beginKeyed("POST"+strings.Repeat("k", 251), http.MethodPatch, "/add?PATCH", ""), "the key of a POST", actor.ErrKeyReused)
	})
}

func TestKeyBelongsToOneRequest(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "the request is not looked at": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.OneFingerprint)
				}
				wantVariant(t, checkFingerprint(b), broken)
			})
		})
	}
}

func checkFingerprint(b *testNode) (err error) {
	for _, settled := range []bool{false, true} { // the response is in flight, or committed
		key := fmt.Sprint(settled)
		if !settled {
			b.Committer.Hold()
		}
		first := b.beginKeyed(key, http.MethodPost, "/add?x=1", "body")
		others := []*hosttest.Call{
			b.beginKeyed(key, http.MethodPut, "/add?x=1", "body"),
			b.beginKeyed(key, http.MethodPost, "/add?x=2", "body"),
			b.beginKeyed(key, http.MethodPost, "/add?x=1", "bodY"),
			b.beginKeyed(key, http.MethodPost, "/add?x=1b", "ody"),
		}
		b.Committer.Release()
		if e := first.Err(); e != nil {
			return e
		}
		for i, c := range others {
			if !errors.Is(c.Err(), actor.ErrKeyReused) {
				err = fmt.Errorf("%w: request %d with the key of another one = %w", errVariant, i, c.Err())
			}
		}
	}
	return err
}

func TestRetryWhileTheCallRuns(t *testing.T) {
	gate := newLatch()
	r := keyedRoutes()
	r["/wait"] = func(s actor.State, w http.ResponseWriter, req *http.Request) error {
		err := gate.outside(req.Context(), s)
		fmt.Fprint(w, "done")
		return err
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *testNode) {
		call := b.beginKeyed("k", http.MethodPost, "/wait", "")
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/wait", ""), "the retry", actor.ErrKeyInProgress)
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/add", ""), "another request with the key", actor.ErrKeyReused)
		gate.open()
		b.wantKeyedResponse(call, "the call", "done", false)
		b.wantResponse("k", "/wait", "done", true)
	})
}

// A stored response is replayed only after it has committed and the node has proved its ownership.
func TestRetryWaitsForItsProof(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "a response that waits for nothing": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.EagerReplay)
				}
				b.Committer.Hold()
				first := b.beginKeyed("k", http.MethodPost, "/add", "")
				again := b.beginKeyed("k", http.MethodPost, "/add", "")
				var err error
				if first.Done() || again.Done() {
					err = fmt.Errorf("%w: a response was sent before its batch", errVariant)
				}
				b.Committer.Release()
				b.wantKeyedResponse(first, "the call", "1", false)
				b.wantKeyedResponse(again, "the retry", "1", true)
				b.Committer.HoldProofs()
				late := b.beginKeyed("k", http.MethodPost, "/add", "")
				reused := b.beginKeyed("k", http.MethodPost, "/two", "")
				if late.Done() || reused.Done() {
					err = errors.Join(err, fmt.Errorf("%w: a response was sent without a proof", errVariant))
				}
				b.Committer.FailProofs(actor.ErrNotOwner)
				b.Committer.ReleaseProofs()
				synctest.Wait()
				if !errors.Is(late.Err(), actor.ErrNotOwner) || !errors.Is(reused.Err(), actor.ErrNotOwner) {
					err = errors.Join(err, fmt.Errorf("%w: without the ownership: %w, %w", errVariant, late.Err(), reused.Err()))
				}
				wantVariant(t, err, broken)
			})
		})
	}
}

// The test tries every batch outcome, with and without a crash. No write may be applied twice, and
// an interrupted request must not run again. A response implies that all writes are applied.
func TestIdempotentRequestTakesEffectOnce(t *testing.T) {
	for _, variant := range []struct {
		name   string
		broken func(h *host.Host)
	}{
		{"sound", nil},
		{"the response is recorded first", func(h *host.Host) { h.InjectBug(fault.EarlyResponse) }},
		{"a call that has started runs again", func(h *host.Host) { h.InjectBug(fault.Rerun) }},
	} {
		t.Run(variant.name, func(t *testing.T) {
			if variant.broken != nil {
				needsFaults(t)
			}
			var err error
			for _, c := range lossCases() {
				inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
					if e := c.check(b, variant.broken); e != nil {
						err = errors.Join(err, fmt.Errorf("%+v: %w", c, e))
					}
				})
			}
			wantVariant(t, err, variant.broken != nil)
		})
	}
}

// lossCase says which batch of a call is lost, and how.
type lossCase struct {
	path    string
	batch   int                    // 1-based; may exceed the number of batches
	crash   bool                   // the node crashes before it is applied
	outcome hosttest.CommitOutcome // the batch's outcome if there is no crash
}

func lossCases() (all []lossCase) {
	for _, path := range []string{"/add", "/two"} {
		for batch := 1; batch <= 4; batch++ {
			all = append(all, lossCase{path: path, batch: batch, crash: true})
			for _, outcome := range []hosttest.CommitOutcome{hosttest.Reject, hosttest.UnknownDropped, hosttest.UnknownApplied} {
				all = append(all, lossCase{path: path, batch: batch, outcome: outcome})
			}
		}
	}
	return all
}

func (c lossCase) check(b *testNode, breaks func(h *host.Host)) (err error) {
	broken := func(format string, args ...any) {
		err = errors.Join(err, fmt.Errorf("%w: %s", errVariant, fmt.Sprintf(format, args...)))
	}
	if breaks != nil {
		breaks(b.Host)
	}
	b.Committer.Hold()
	call := b.beginKeyed("k", http.MethodPost, c.path, "")
	if c.crash {
		for range c.batch - 1 {
			b.Committer.Step(1)
			synctest.Wait()
		}
		b.Crash(nil)
		if breaks != nil {
			breaks(b.Host)
		}
	} else {
		b.Committer.SetOutcome(loseBatch(c.batch, c.outcome))
		b.Committer.Release()
		synctest.Wait()
		b.Committer.SetOutcome(nil)
		b.Committer.NextOwnership()
	}
	outcomes := []error{call.Err()}
	for range 2 {
		outcomes = append(outcomes, b.beginKeyed("k", http.MethodPost, c.path, "").Err())
		if x, y := b.stored("a"), b.stored("b"); x > "1" || y > "1" || y > x {
			broken("after %v: a is %s, b %s", outcomes, x, y)
		}
	}
	first, retry, last := outcomes[0], outcomes[1], outcomes[2]
	switch {
	case !errors.Is(last, retry):
		broken("the retries differ: %v", outcomes)
	case first == nil && retry != nil:
		broken("a response was given, and not again: %v", outcomes)
	case errors.Is(first, actor.ErrRejected) && retry != nil:
		broken("after a rejection: %v", outcomes)
	case retry == nil && (b.stored("a") != "1" || c.path == "/two" && b.stored("b") != "1"):
		broken("a response without its writes: a is %s, b %s", b.stored("a"), b.stored("b"))
	case retry != nil && (!errors.Is(retry, actor.ErrPartiallyApplied) || c.path == "/add" || b.stored("b") != "-"):
		broken("a is %s, b %s after %v", b.stored("a"), b.stored("b"), outcomes)
	}
	return err
}

// Side effects wait until the request's start record is durable.
func TestSideEffectsWaitForStartRecord(t *testing.T) {
	var d traceLog
	class := behavior{serve: routes{
		"/call": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			inner, _ := http.NewRequest(http.MethodPost, "/inner", http.NoBody)
			stub := s.Object("Thing", "other")
			_, err := stub.Do(r.Context(), inner)
			fmt.Fprint(w, "called")
			return err
		},
		"/inner": func(actor.State, http.ResponseWriter, *http.Request) error { d.add("inner"); return nil },
		"/outside": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			fmt.Fprint(w, "was outside")
			return s.Outside(r.Context(), func(context.Context) error { d.add("outside"); return nil })
		},
	}.serve}.class()
	for path, effect := range map[string]string{"/call": "inner", "/outside": "outside"} {
		inBubble(t, class, func(b *testNode) {
			b.Committer.Hold()
			b.beginKeyed("k", http.MethodPost, path, "")
			d.want(t, "")
			b.Crash(nil)
			d.want(t, "")
			b.Committer.Hold()
			b.beginKeyed("k", http.MethodPost, path, "")
			b.Committer.Step(1)
			d.want(t, effect)
			b.Crash(nil)
			b.wantErr(b.beginKeyed("k", http.MethodPost, path, ""), "the retry of "+path, actor.ErrPartiallyApplied)
			b.beginKeyed("k2", http.MethodPost, path, "").Wait()
			b.beginKeyed("k2", http.MethodPost, path, "").Wait()
			d.want(t, effect)
		})
	}
}

// An idempotent request stores its frames in a batch even if it writes nothing else, so a retry
// cannot duplicate them.
func TestFramesOfIdempotentRequestAreSentOnce(t *testing.T) {
	class := behavior{serve: routes{
		"/socket": accept,
		"/shout": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Broadcast(r.Context(), actor.Message{Kind: actor.Text, Data: []byte("hey")}, actor.BroadcastOptions{})
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		socket := b.NewGateway().Dial(b.thing, "/socket")
		b.Committer.Hold()
		b.beginKeyed("k", http.MethodPost, "/shout", "")
		wantReceived(t, socket, "")
		b.Committer.Release()
		wantReceived(t, socket, "hey")
		b.beginKeyed("k", http.MethodPost, "/shout", "")
		wantReceived(t, socket, "hey")
	})
}

func TestIdempotentRequestThatFails(t *testing.T) {
	r := keyedRoutes()
	r["/panic"] = func(s actor.State, _ http.ResponseWriter, req *http.Request) error {
		if _, err := add(req.Context(), s, "a"); err != nil {
			return err
		}
		if req.URL.Query().Has("late") {
			if err := s.Storage().Sync(req.Context()); err != nil {
				return err
			}
		}
		panic("on purpose")
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *testNode) {
		for range 2 {
			b.wantFault(b.beginKeyed("k", http.MethodPost, "/panic", ""), "a panic before anything was committed")
		}
		want(t, "the count", b.stored("a"), "-")
		n, err := b.Store().KeyCount()
		want(t, "what is left", fmt.Sprint(n, err), "0 <nil>")
		b.wantFault(b.beginKeyed("late", http.MethodPost, "/panic?late", ""), "a panic after the first batch")
		b.wantErr(b.beginKeyed("late", http.MethodPost, "/panic?late", ""), "its retry", actor.ErrPartiallyApplied)
		want(t, "the count", b.stored("a"), "1")
	})
}

// A response that is too large to store is delivered, and its request does not run again.
func TestResponseTooLargeToStore(t *testing.T) {
	class := behavior{serve: routes{
		"/body": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			if _, err := add(r.Context(), s, "a"); err != nil {
				return err
			}
			if r.URL.Query().Has("late") {
				if err := s.Storage().Sync(r.Context()); err != nil {
					return err
				}
				if _, err := add(r.Context(), s, "a"); err != nil {
					return err
				}
			}
			size, _ := strconv.Atoi(r.URL.Query().Get("n"))
			for ; size > 0; size -= 1 << 10 {
				if _, err := w.Write(bytes.Repeat([]byte("x"), min(size, 1<<10))); err != nil {
					return err
				}
				http.NewResponseController(w).Flush() // has no effect
			}
			return nil
		},
		"/header": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			w.Header().Set("X-Long", strings.Repeat("x", 17<<10))
			_, err := add(r.Context(), s, "a")
			return err
		},
	}.serve}.class()
	starts, construct := 0, class.New
	class.New = func(ctx context.Context, s actor.State) (http.Handler, error) { starts++; return construct(ctx, s) }
	inBubble(t, class, func(b *testNode) {
		limit := strings.Repeat("x", idempotency.MaxResponseBytes)
		b.wantResponse("most", fmt.Sprint("/body?n=", len(limit)), limit, false)
		b.wantResponse("most", fmt.Sprint("/body?n=", len(limit)), limit, true)
		for i, tt := range []struct{ path, body string }{
			{fmt.Sprint("/body?n=", len(limit)+1), limit + "x"}, {fmt.Sprint("/body?late&n=", 4*len(limit)), strings.Repeat(limit, 4)}, {"/header", ""},
		} {
			b.wantResponse(fmt.Sprint(i), tt.path, tt.body, false)
			b.wantErr(b.beginKeyed(fmt.Sprint(i), http.MethodPost, tt.path, ""), "the retry of "+tt.path, actor.ErrResponseNotStored)
		}
		want(t, "the count", b.stored("a"), "5")
		want(t, "activations", starts, 1)
	})
}

func TestFullBatchHasRoomForTheResponse(t *testing.T) {
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		value := make([]byte, 1<<10)
		var err error
		for i := 0; err == nil; i++ {
			err = s.Storage().Put(r.Context(), strconv.Itoa(i), value)
		}
		if !errors.Is(err, actor.ErrBatchTooLarge) {
			t.Errorf("Put = %v, want ErrBatchTooLarge", err)
		}
		w.Write(make([]byte, idempotency.MaxResponseBytes))
	}}.class()
	inBubble(t, class, func(b *testNode) {
		largest := 0
		b.Committer.SetOutcome(func(c *hosttest.PendingCommit) hosttest.CommitOutcome {
			largest = max(largest, len(c.Batch.Append(nil)))
			return hosttest.Apply
		})
		if err := b.beginKeyed("k", http.MethodPost, "/", "").Err(); err != nil {
			t.Fatal(err)
		}
		if largest > actor.MaxBatchBytes || largest < actor.MaxBatchBytes-1<<20 {
			t.Errorf("the batch has %d bytes, want nearly and at most %d", largest, actor.MaxBatchBytes)
		}
	})
}

func TestBodyOfIdempotentRequest(t *testing.T) {
	class := behavior{serve: func(_ actor.State, w http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n, err)
	}}.class()
	inBubble(t, class, func(b *testNode) {
		slow, client := io.Pipe()
		call := b.beginReader("slow", http.MethodPost, "/", slow)
		for range 3 {
			client.Write([]byte("x"))
			advance(5 * time.Second) // without an idempotency key, this slow body would be streamed
		}
		client.Close()
		b.wantKeyedResponse(call, "a slow body", "3 <nil>", false)
		limit := strings.Repeat("x", 1<<20)
		b.wantKeyedResponse(b.beginKeyed("most", http.MethodPost, "/", limit), "the longest body", "1048576 <nil>", false)
		b.wantKeyedResponse(
			b.beginReader("most", http.MethodPost, "/", io.MultiReader(strings.NewReader(limit))), "the same in pieces",
			"1048576 <nil>", true,
		)
		b.wantErr(b.beginKeyed("more", http.MethodPost, "/", limit+"x"), "a longer body", actor.ErrKeyedBody)
		b.wantErr(
			b.beginReader("more", http.MethodPost, "/", io.MultiReader(strings.NewReader(limit+"x"))), "the same in pieces",
			actor.ErrKeyedBody,
		)
	})
}

func TestIdempotentObjectCall(t *testing.T) {
	r := keyedRoutes()
	r["/via"] = func(s actor.State, w http.ResponseWriter, req *http.Request) error {
		stub := s.Object("Thing", "other")
		var body io.Reader = strings.NewReader("body")
		if req.URL.Query().Has("stream") {
			body = io.MultiReader(body)
		}
		inner, _ := http.NewRequest(http.MethodPost, "/add", body)
		inner.Header.Set("Idempotency-Key", "passed-on")
		resp, err := stub.Do(actor.WithIdempotencyKey(req.Context(), req.URL.Query().Get("key")), inner)
		if err != nil {
			return err
		}
		response, err := io.ReadAll(resp.Body)
		fmt.Fprint(w, resp.StatusCode, " ", string(response), " ", resp.Header.Get("Idempotency-Replayed"))
		return err
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *testNode) {
		want(t, "the call", b.get("/via?key=k"), "201 1 ")
		want(t, "the call again", b.get("/via?key=k"), "201 1 true")
		want(t, "a call with only the header", b.get("/via"), "201 2 ")
		want(t, "that call again", b.get("/via"), "201 3 ")
		_, body, err := b.begin("/via?key=s&stream", "").Wait()
		want(t, "a streamed body", fmt.Sprint(body, err), actor.ErrKeyedBody.Error()+"\n<nil>")
	})
}

// The owner deletes expired idempotency records. An object that stored nothing else then disappears.
func TestIdempotencyKeysExpire(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}, KeyTTL: time.Hour}, func(b *testNode) {
		keys := func() string {
			n, err := b.Store().KeyCount()
			return fmt.Sprint(n, err)
		}
		b.wantResponse("nothing", "/value?key=a", "-", false)
		want(t, "records of a call that stored nothing", keys(), "3 <nil>") // record, expiry, totals
		advance(time.Hour - time.Second)
		b.wantResponse("nothing", "/value?key=a", "-", true)
		advance(2 * time.Second)
		want(t, "records after its expiry", keys(), "0 <nil>")

		b.wantResponse("one", "/add", "1", false)
		advance(time.Hour / 2)
		b.wantResponse("two", "/add", "2", false)
		advance(time.Hour/2 + time.Second)
		b.wantResponse("two", "/add", "2", true)
		b.wantResponse("one", "/add", "3", false)
		b.Crash(nil)
		advance(time.Hour + time.Second)
		want(t, "records after the last expiry, on the next owner", keys(), "2 <nil>") // the object, and its key
	})
}

// An expired key can be reused once its deletion has committed. A late deletion must not remove the new record.
func TestLateRemovalOfAKey(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}, KeyTTL: time.Hour}, func(b *testNode) {
		b.wantResponse("k", "/add", "1", false)
		old, err := b.Store().IdempotencyRecords(b.thing.ID, "", 1)
		if err != nil {
			t.Fatal(err)
		}
		advance(time.Hour + time.Second)
		b.wantResponse("k", "/add", "2", false)
		old[0].Op = record.IdempotencyExpired
		b.Committer.Commit(b.thing.ID, 1, (&record.Batch{Object: b.thing.ID, Idempotency: old}).Append(nil), func(error) {})
		synctest.Wait()
		b.wantResponse("k", "/add", "2", true)
	})
}

func TestSweeperTriesAgain(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}, KeyTTL: time.Hour}, func(b *testNode) {
		const objects = 600 // more than are swept at a time
		for i := range objects {
			c := b.StartCall(b.Target("Thing", fmt.Sprint(i)), http.MethodPost, "/value?key=a", "")
			c.Wait()
			r := httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/value?key=a", http.NoBody)
			r.Header.Set("Idempotency-Key", "k")
			b.StartRequest(b.Target("Thing", fmt.Sprint(i)), r).Wait()
		}
		n, err := b.Store().KeyCount()
		want(t, "records", fmt.Sprint(n, err), fmt.Sprint(3*objects, err))
		b.Committer.SetOutcome(loseBatch(1, hosttest.Reject))
		advance(time.Hour + time.Second)
		b.Committer.SetOutcome(nil)
		b.Committer.NextOwnership()
		advance(10 * time.Second)
		n, err = b.Store().KeyCount()
		want(t, "records after their expiry", fmt.Sprint(n, err), "0 <nil>")
	})
}

func TestRollbackKeepsIdempotencyRecord(t *testing.T) {
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		err := s.Storage().Transaction(r.Context(), func(ctx context.Context, tx actor.Transaction) error {
			return errors.Join(tx.Put(ctx, "a", nil), errors.New("undo it"))
		})
		fmt.Fprint(w, err)
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantResponse("k", "/", "undo it", false)
		b.wantResponse("k", "/", "undo it", true)
		want(t, "the key", b.stored("a"), "-")
	})
}

// After an object's keys are cleared, it accepts new ones and a retry runs again. Other objects
// keep their keys.
func TestClearIdempotencyKeys(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}}, func(b *testNode) {
		const keys = 600 // more than one batch
		b.Host.LimitIdempotencyKeys(keys, 1<<20)
		call := func(object record.Target, key string) error {
			ctx := requestmeta.WithClientIP(b.t.Context(), netip.MustParseAddr("10.0.0.1"))
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/add", http.NoBody)
			r.Header.Set("Idempotency-Key", key)
			return b.StartRequest(object, r).Err()
		}
		other := b.Target("Thing", "other")
		for i := range keys {
			if err := call(b.thing, fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(call(other, "a"), call(b.thing, "0"), call(b.thing, timedKey("kept"))); err != nil {
			t.Fatal(err)
		}
		if err := call(b.thing, "new"); !errors.Is(err, actor.ErrTooManyIdempotencyKeys) {
			t.Fatalf("a new key: %v, want no room", err)
		}
		before := b.stored("a")
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); err != nil {
			t.Fatal(err)
		}
		b.Restart()
		for object, want := range map[record.Target]uint64{b.thing: 1, other: 1} {
			if totals, err := b.Store().IdempotencyTotals(object.ID); err != nil || totals.Keys != want {
				t.Errorf("%s has %d keys after a restart, %v, want %d", object.Name, totals.Keys, err, want)
			}
		}
		if err := errors.Join(call(b.thing, "new"), call(b.thing, "0")); err != nil {
			t.Error(err)
		}
		if after := b.stored("a"); after == before {
			t.Errorf("the count is still %s, want the repeated call to have run", after)
		}
		b.Committer.FailOwnership(actor.ErrNotOwner)
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); !errors.Is(err, actor.ErrNotOwner) {
			t.Errorf("ClearIdempotencyKeys at another node = %v, want ErrNotOwner", err)
		}
	})
}

// A client at its limits affects neither other clients nor its own stored keys.
func TestQuotaIsPerClient(t *testing.T) {
	r := keyedRoutes()
	r["/large"] = func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
		_, err := w.Write(make([]byte, 2*idempotency.SmallResponseBytes))
		return err
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *testNode) {
		b.Host.LimitIdempotencyKeys(4, idempotency.SmallResponseBytes)
		call := func(address, subject, key, path string, want error) {
			t.Helper()
			ctx := actor.WithIdentity(requestmeta.WithClientIP(b.t.Context(), netip.MustParseAddr(address)), actor.Identity{Subject: subject})
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, path, http.NoBody)
			r.Header.Set("Idempotency-Key", key)
			if err := b.StartRequest(b.thing, r).Err(); !errors.Is(err, want) {
				t.Errorf("%s at %s: %s with the key %s = %v, want %v", subject, address, path, key, err, want)
			}
		}
		for i, client := range [][2]string{{"10.0.0.1", ""}, {"10.0.0.2", ""}, {"10.0.0.1", "ada"}, {"10.0.0.1", "bob"}} {
			address, subject, key := client[0], client[1], fmt.Sprint(i)
			for range 2 {
				call(address, subject, key+"a", "/large", nil)
			}
			call(address, subject, key+"b", "/large", nil)
			call(address, subject, key+"b", "/large", actor.ErrResponseNotStored)
			call(address, subject, key+"c", "/add", nil)
			call(address, subject, key+"d", "/add", nil)
			call(address, subject, key+"e", "/add", actor.ErrTooManyIdempotencyKeys)
			call(address, subject, key+"c", "/add", nil)
			for j := range 10 {
				call(address, subject, timedKey(fmt.Sprint(key, j)), "/add", nil)
			}
		}
		want(t, "the count", b.stored("a"), "48")
	})
}

// timedKey returns a key like those of the client libraries.
func timedKey(text string) string { return fmt.Sprint(text, ";t=", time.Now().UnixMilli()) }

func TestFirstAttemptWithoutEffectCommitsNothing(t *testing.T) {
	inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
		b.wantResponse(timedKey("write"), "/add", "1", false)
		b.Committer.Hold()
		key := timedKey("read")
		b.wantResponse(key, "/value?key=a", "1", false)
		want(t, "batches", b.Committer.Pending(), 0)
		b.Committer.Release()

		// The result of a retry is stored, so that a delayed first attempt does not run after it.
		key = timedKey("delayed")
		b.wantResponse(key+";retry", "/value?key=a", "1", false)
		b.wantResponse(timedKey("other"), "/add", "2", false)
		b.wantResponse(key, "/value?key=a", "1", true)
	})
}

// However late an attempt with a timed key arrives, it does not run a second time.
func TestTimedKeyNeverRunsTwice(t *testing.T) {
	for name, broken := range map[string]bool{"sound": false, "the age is not checked": true} {
		t.Run(name, func(t *testing.T) {
			if broken {
				needsFaults(t)
			}
			inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
				if broken {
					b.Host.InjectBug(fault.LateRetry)
				}
				key := timedKey("k")
				b.wantResponse(key, "/add", "1", false)
				var first, retry error
				for range 100 {
					advance(5 * time.Second)
					first, retry = b.beginKeyed(key, http.MethodPost, "/add", "").Err(), b.beginKeyed(key+";retry", http.MethodPost, "/add", "").Err()
				}
				var err error
				if count := b.stored("a"); count != "1" || !errors.As(first, new(*idempotency.TimeError)) || !errors.Is(retry, idempotency.ErrExpired) {
					err = fmt.Errorf("%w: the count is %s after %w and %w", errVariant, count, first, retry)
				} else if totals, _ := b.Store().IdempotencyTotals(b.thing.ID); totals.Keys != 0 {
					t.Errorf("%d records remain", totals.Keys)
				}
				wantVariant(t, err, broken)
			})
		})
	}
}

// Deleting an object removes its responses, even if they are more than fit into a batch.
func TestDeleteObjectOmitsAllResponses(t *testing.T) {
	inBubble(t, behavior{serve: keyedRoutes().serve}.class(), func(b *testNode) {
		const keys = 600
		for i := range keys {
			b.wantResponse(fmt.Sprint(i), "/add", fmt.Sprint(i+1), false)
		}
		if err := b.Host.DeleteObject(b.t.Context(), b.thing.ID); err != nil {
			t.Fatal(err)
		}
		for i := range keys {
			b.wantErr(b.beginKeyed(fmt.Sprint(i), http.MethodPost, "/add", ""), "a retry", actor.ErrResponseNotStored)
		}
	})
}

// ClearIdempotencyKeys keeps the key of a running request, so the request does not run twice if the
// node then crashes.
func TestClearIdempotencyKeysSparesRunningRequests(t *testing.T) {
	dr := newLatch()
	r := keyedRoutes()
	r["/slow"] = func(s actor.State, _ http.ResponseWriter, req *http.Request) error {
		if _, err := add(req.Context(), s, "a"); err != nil {
			return err
		}
		return dr.outside(req.Context(), s)
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *testNode) {
		b.wantResponse("old", "/add", "1", false)
		b.beginKeyed("k", http.MethodPost, "/slow", "")
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); err != nil {
			t.Fatal(err)
		}
		b.Crash(nil)
		dr.open()
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/slow", ""), "the call again", actor.ErrPartiallyApplied)
		want(t, "the count", b.stored("a"), "2")
		b.wantResponse("old", "/add", "3", false)
	})
}
