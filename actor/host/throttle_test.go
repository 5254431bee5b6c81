package host_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Large events wait for earlier large batches to commit. Small events do not.
func TestLargeEventsAreThrottled(t *testing.T) {
	large := strings.Repeat("x", 600<<10)
	serve := routes{"/put": put}
	inBubble(t, behavior{serve: serve.serve}.class(), func(b *testNode) {
		objects := b.manyTargets(40)
		b.Committer.Hold()
		var calls []*hosttest.Call
		for _, object := range objects {
			calls = append(calls, b.StartCall(object, http.MethodPost, "/put?key=a", large))
		}
		synctest.Wait()
		if n := b.Committer.Pending(); n != 1 {
			t.Errorf("%d large batches are in flight, want 1", n)
		}
		calls = append(calls, b.begin("/put?key=a", "small"))
		synctest.Wait()
		if n := b.Committer.Pending(); n != 2 {
			t.Errorf("%d batches are in flight, want the large and the small one", n)
		}
		time.Sleep(3500 * time.Millisecond)
		if n := b.Committer.Pending(); n < 3 || n > 6 {
			t.Errorf("%d batches are in flight after seconds without a commit, want a few more", n)
		}
		b.Committer.Release()
		synctest.Wait()
		for i, call := range calls {
			if !call.Done() {
				t.Fatalf("call %d has not finished", i)
			}
			b.wantBody(call, "a call", "")
		}
	})
}

func TestYieldReleasesThrottle(t *testing.T) {
	dr := newLatch()
	var started atomic.Int32
	serve := routes{"/wait": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		started.Add(1)
		return dr.outside(r.Context(), s)
	}}
	inBubble(t, behavior{serve: serve.serve}.class(), func(b *testNode) {
		var calls []*hosttest.Call
		for _, object := range b.manyTargets(40) {
			calls = append(calls, b.StartCall(object, http.MethodPost, "/wait", strings.Repeat("x", 300<<10)))
		}
		synctest.Wait()
		if n := started.Load(); n != 40 {
			t.Errorf("%d of 40 calls have started, want all", n)
		}
		dr.open()
		for _, call := range calls {
			b.wantBody(call, "a call", "")
		}
	})
}

// slowCommitter simulates a slow disk.
type slowCommitter struct {
	host.Committer
	wait time.Duration
}

func (c *slowCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	c.Committer.Commit(object, ownership, batch, func(err error) { time.AfterFunc(c.wait, func() { done(err) }) })
}

// A large event eventually runs even if other large batches are always in flight.
func TestLargeEventsDoNotStarve(t *testing.T) {
	for name, body := range map[string]string{"small": "", "large": strings.Repeat("x", 300<<10)} {
		t.Run(name, func(t *testing.T) {
			var over atomic.Bool
			serve := routes{"/put": put, "/fill": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				for !over.Load() {
					err := s.Storage().Put(r.Context(), "a", make([]byte, 20<<10))
					if err := errors.Join(err, s.Storage().Sync(r.Context())); err != nil {
						return err
					}
				}
				return nil
			}}
			inBubble(t, behavior{serve: serve.serve}.class(), func(b *testNode) {
				b.Host.WrapCommitter(func(c host.Committer) host.Committer { return &slowCommitter{c, 200 * time.Millisecond} })
				targets := b.manyTargets(3)
				var writers []*hosttest.Call
				for _, object := range targets[1:] {
					writers = append(writers, b.StartCall(object, http.MethodPost, "/fill", body))
					time.Sleep(70 * time.Millisecond)
				}
				time.Sleep(5 * time.Second)
				began := time.Now()
				for range 10 {
					b.MustCall(targets[0], http.MethodPost, "/put?key=a", strings.Repeat("x", 300<<10))
				}
				if took := time.Since(began); took > 25*time.Second {
					t.Errorf("ten large calls took %v, want less than 25 s", took)
				}
				over.Store(true)
				time.Sleep(time.Second)
				for _, writer := range writers {
					b.wantBody(writer, "a writer", "")
				}
			})
		})
	}
}

// grow stores as many KiB as the query says, so a small event writes a large batch.
func grow(s actor.State, _ http.ResponseWriter, r *http.Request) error {
	kib, err := strconv.Atoi(r.URL.Query().Get("kib"))
	return errors.Join(err, s.Storage().Put(r.Context(), "a", make([]byte, kib<<10)))
}

// startGrowing starts one call of grow per target, and returns the calls and the number of batches they added.
func (b *testNode) startGrowing(kib int, targets ...record.Target) (calls []*hosttest.Call, batches int) {
	before := b.Committer.Pending()
	for _, target := range targets {
		calls = append(calls, b.StartCall(target, http.MethodPost, "/grow?kib="+strconv.Itoa(kib), ""))
		synctest.Wait()
	}
	return calls, b.Committer.Pending() - before
}

func (b *testNode) releaseAndWait(calls ...[]*hosttest.Call) {
	b.t.Helper()
	b.Committer.Release()
	synctest.Wait()
	for i, call := range slices.Concat(calls...) {
		if !call.Done() {
			b.t.Fatalf("call %d has not finished", i)
		}
		b.wantBody(call, "a call", "")
	}
}

// An object may have many batches in flight, but only a few once the node is congested.
func TestCommitWindow(t *testing.T) {
	inBubble(t, behavior{serve: routes{"/grow": grow}.serve}.class(), func(b *testNode) {
		objects := b.manyTargets(3)
		for range 2 { // the second round starts uncongested again
			b.Committer.Hold()
			first, n := b.startGrowing(15, slices.Repeat(objects[:1], 100)...)
			if n != 69 {
				t.Errorf("the first object has %d batches of 15 KiB in flight, want 69, which reach 1 MiB", n)
			}
			second, n := b.startGrowing(15, slices.Repeat(objects[1:2], 10)...)
			if n != 3 {
				t.Errorf("the second object has %d batches of 15 KiB in flight, want 3, which fill its window", n)
			}
			small, n := b.startGrowing(1, slices.Repeat(objects[2:], 10)...)
			if n != 10 {
				t.Errorf("%d small batches are in flight, want all 10", n)
			}
			b.releaseAndWait(first, second, small)
		}
	})
}

// Events that wait for the window move to the next activation if a batch fails.
func TestCommitWindowAfterRejection(t *testing.T) {
	inBubble(t, behavior{serve: routes{"/grow": grow}.serve}.class(), func(b *testNode) {
		b.Committer.Hold()
		calls, started := b.startGrowing(15, slices.Repeat([]record.Target{b.thing}, 100)...)
		b.Committer.NextOwnership()
		b.releaseAndWait(calls[started:])
		b.Committer.Hold()
		calls, n := b.startGrowing(15, slices.Repeat([]record.Target{b.thing}, 50)...)
		if n != 50 {
			t.Errorf("%d batches are in flight, want all 50: the rejected ones no longer count", n)
		}
		b.releaseAndWait(calls)
	})
}

// An object whose small events keep writing bulk batches queues like one with large events.
func TestBulkWritersQueue(t *testing.T) {
	inBubble(t, behavior{serve: routes{"/grow": grow, "/put": put}.serve}.class(), func(b *testNode) {
		objects := b.manyTargets(13)
		writers, modest, periodic, uploader := objects[:10], objects[10], objects[11], objects[12]
		for range 2 {
			for _, object := range writers {
				b.MustCall(object, http.MethodPost, "/grow?kib=1", "")
				b.MustCall(object, http.MethodPost, "/grow?kib=900", "")
			}
			b.MustCall(modest, http.MethodPost, "/grow?kib=100", "")
			for range 10 {
				b.MustCall(periodic, http.MethodPost, "/grow?kib=1", "")
			}
			b.MustCall(periodic, http.MethodPost, "/grow?kib=900", "")
			b.MustCall(uploader, http.MethodPost, "/put?key=a", strings.Repeat("x", 900<<10))
		}

		b.Committer.Hold()
		bulk, n := b.startGrowing(900, writers...)
		if n < 1 || n > 5 {
			t.Errorf("%d bulk batches of 900 KiB are in flight, want 1 to 5, within the highest limit", n)
		}
		others, n := b.startGrowing(1, modest, periodic, uploader)
		if n != 3 {
			t.Errorf("%d of 3 objects have run whose batches are modest, rare, or as large as their input", n)
		}
		b.releaseAndWait(bulk, others)
	})
}

// BeforeDeactivate has a deadline, so it waits neither for the window nor in the queue.
func TestHookIsNotThrottled(t *testing.T) {
	trace := new(traceLog)
	options := gameOptions{trace: trace, inTick: func(ctx context.Context, s actor.State) error {
		return s.Storage().Put(ctx, "a", make([]byte, 600<<10))
	}}
	inBubble(t, options.class(), func(b *testNode) {
		b.NewGateway().Dial(b.thing, "/socket")
		b.Committer.Hold()
		advance(3 * tickInterval)
		if n := b.Committer.Pending(); n != 2 {
			t.Fatalf("%d ticks have run, want 2, whose batches congest the node", n)
		}
		ctx, cancel := context.WithTimeout(b.t.Context(), 600*time.Millisecond) // less than the queue's stall timeout
		defer cancel()
		b.leave(ctx)
		trace.want(t, string(actor.ReasonMove))
		b.Committer.Release()
	})
}
