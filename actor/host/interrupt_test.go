package host_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// The JavaScript runtime interrupts all objects of a VM when one of them is stuck.
func TestInterruptedAlarmUsesNoRetries(t *testing.T) {
	const interruptions = 10 // more than the alarm retry limit
	var runs atomic.Int32
	class := behavior{
		serve: routes{"/set": setAlarm}.serve,
		alarm: func(ctx context.Context, _ actor.State, info actor.AlarmInfo) error {
			want(t, "retries", info.RetryCount, 0)
			if runs.Add(1) <= interruptions {
				<-ctx.Done()
			}
			return ctx.Err()
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1s")
		for range interruptions {
			if advance(5 * time.Second); t.Failed() {
				return
			}
			b.Host.State(b.thing.ID).Interrupt(errors.New("a neighbor is stuck"))
		}
		advance(time.Hour)
		want(t, "runs", runs.Load(), interruptions+1)
	})
}
