package builtin

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// fakeCronHost records the scheduled times of runs.
type fakeCronHost struct {
	mu      sync.Mutex
	crons   []string
	loading bool
	runs    []string
}

func (h *fakeCronHost) Crons(string) ([]string, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.crons, !h.loading
}

func (h *fakeCronHost) StartCron(_, _ string, scheduled time.Time) {
	h.change(func() { h.runs = append(h.runs, scheduled.Format("15:04")) })
}

func (*fakeCronHost) ClockTrusted() bool { return true }

func (h *fakeCronHost) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func TestCronSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &fakeCronHost{crons: []string{"* * * * *", "* * * * *"}}
		schedule := actortest.NewObject(t, CronClass(host), nil)
		expectRuns := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			host.change(func() {
				if got := strings.Join(host.runs, " "); got != want {
					t.Errorf("at %s the new runs are %q, want %q", time.Now().UTC().Format(time.TimeOnly), got, want)
				}
				host.runs = nil
			})
		}
		expect(t, schedule, "sync", "", `["* * * * *"]`)
		expectRuns(150*time.Second, "00:01 00:02")

		schedule.LoseNextBatch()
		expectRuns(40*time.Second, "")
		schedule.Crash()
		expectRuns(20*time.Second, "00:03")

		host.change(func() { host.loading = true })
		schedule.Crash()
		expectRuns(3*time.Minute, "")
		host.change(func() { host.loading = false })
		expect(t, schedule, "sync", "", `["* * * * *"]`)
		expectRuns(time.Minute, "00:04 00:07") // one run for all that were missed

		host.change(func() { host.crons = nil })
		expectRuns(time.Hour, "")
		if at, set := schedule.Alarm(); set {
			t.Errorf("a schedule without expressions has an alarm at %v", at)
		}
	})
}

func TestCronIgnoresAClockThatIsBehind(t *testing.T) {
	started := time.Now().Add(time.Hour).Truncate(time.Minute)
	next, err := cronState{Started: started}.follow([]string{"* * * * *"})
	if want := started.Add(time.Minute); err != nil || !next["* * * * *"].Equal(want) {
		t.Errorf("follow() = %v, %v, want %v", next, err, want)
	}
}
