package host_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// A handler has another goroutine read a long body, and then waits until its caller leaves.
func TestBodyAndCallerOutsideOfTheEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read atomic.Int64
		left, leave := context.WithCancel(t.Context())
		defer leave()
		n := actortest.New(t, host.Config{Classes: map[string]actor.Class{"A": {New: func(context.Context, actor.State) (http.Handler, error) {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				host.WhenCallerLeaves(w, leave)
				_, stream, _ := host.BodyOf(r)
				go func() {
					count, _ := io.Copy(io.Discard, stream)
					read.Store(count)
				}()
				<-left.Done()
			}), nil
		}}}})
		ctx, cancel := context.WithCancel(t.Context())
		n.StartRequest(n.Target("A", "a"), httptest.NewRequestWithContext(ctx, "POST", "/", bytes.NewReader(make([]byte, 3<<20))))
		synctest.Wait()
		if read.Load() != 3<<20 || left.Err() != nil {
			t.Errorf("%d bytes were read, and the caller has left: %v", read.Load(), left.Err())
		}
		cancel()
		synctest.Wait()
		if left.Err() == nil {
			t.Error("the handler is not told that its caller has left")
		}
	})
}

// The event that asks for a renewal is answered, and the next one meets a new activation.
func TestAnObjectRenewsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, actor.Class{New: func(_ context.Context, state actor.State) (http.Handler, error) {
			calls := 0
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if calls++; calls == 2 {
					host.StateOf(state).Reload()
					time.Sleep(time.Second)
				}
				fmt.Fprint(w, calls)
			}), nil
		}}, nil)
		for _, want := range []string{"1", "2", "1"} {
			if _, got, err := o.Call("GET", "/", ""); got != want || err != nil {
				t.Errorf("Call = %q, %v, want %q", got, err, want)
			}
		}
	})
}
