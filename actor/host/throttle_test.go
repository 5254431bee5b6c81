package host_test

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// Large events wait for earlier large batches to commit. Small events do not.
func TestLargeEventsAreThrottled(t *testing.T) {
	large := strings.Repeat("x", 300<<10)
	serve := routes{"/put": put}
	inBubble(t, behavior{serve: serve.serve}.class(), func(b *testNode) {
		objects := b.manyTargets(40)
		b.Committer.Hold()
		var calls []*actortest.Call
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
		var calls []*actortest.Call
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
				var writers []*actortest.Call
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
