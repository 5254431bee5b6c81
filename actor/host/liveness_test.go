package host

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/internal/schedule"
)

// The error names the loop that does not respond.
func TestCheckLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{activations: newActivationTable(nil, 0), work: newWorkTracker(), alarms: &alarmScheduler{timer: schedule.NewTimer()}}
		check := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return h.CheckLiveness(ctx)
		}
		h.alarms.timer.Start(func(time.Time) (time.Duration, bool) { return 0, false })
		if err := check(); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "sweeper") {
			t.Errorf("CheckLiveness with a sweeper that hangs = %v, want its name", err)
		}
		go func() { <-h.activations.probe }()
		if err := check(); err != nil {
			t.Errorf("CheckLiveness = %v, want nil", err)
		}
		h.work.close()
		h.alarms.timer.Close()
		if err := check(); err != nil {
			t.Errorf("CheckLiveness of a host that stops = %v, want nil: it has no loops any more", err)
		}
	})
}
