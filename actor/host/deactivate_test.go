package host_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// Every object that its constructor has returned gets Deactivate, however early or late its
// activation ends. Otherwise its external resources would stay open.
func TestDeactivateFollowsEveryConstructor(t *testing.T) {
	nothing := func(context.Context) error { return nil }
	for name, c := range map[string]struct {
		construct func(ctx context.Context, s actor.State)
		end       func(b *testNode)
	}{
		"ended during the constructor": {
			construct: func(context.Context, actor.State) { time.Sleep(time.Second) },
			end:       func(*testNode) {},
		},
		"ended during the constructor's critical section": {
			construct: func(ctx context.Context, s actor.State) { host.StateOf(s).Block(ctx) },
			end:       func(*testNode) {},
		},
		"the constructor leaves a transaction open": {
			construct: func(ctx context.Context, s actor.State) { s.Storage().Begin(ctx) },
			end:       func(*testNode) {},
		},
		"a timer fires while the host stops": {
			construct: func(ctx context.Context, s actor.State) { s.AfterFunc(ctx, time.Second, nothing) },
			end:       func(b *testNode) { b.Host.EndWork(); advance(2 * time.Second) },
		},
		"an operation completes while the host stops": {
			construct: func(ctx context.Context, s actor.State) {
				pending, _ := host.StateOf(s).Pending(ctx)
				time.AfterFunc(time.Second, func() { pending.Resume(func(context.Context) {}) })
			},
			end: func(b *testNode) { b.Host.EndWork(); advance(2 * time.Second) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			var d traceLog
			var state actor.State
			class := actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
				if state != nil {
					return http.NotFoundHandler(), nil
				}
				state = s
				c.construct(ctx, s)
				return &deactivatingObject{http.NotFoundHandler(), func(error) { d.add("deactivated") }}, nil
			}}
			inBubble(t, class, func(b *testNode) {
				b.begin("/", "")
				advance(0)
				c.end(b)
				host.StateOf(state).Reset(actor.ErrAborted)
				advance(2 * time.Second)
				d.want(t, "deactivated")
			})
		})
	}
}
