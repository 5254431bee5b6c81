package host_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// The report contains the stack of the slow handler and no other.
func TestSlowHandlerIsReported(t *testing.T) {
	offender, innocent := newLatch(), newLatch()
	class := behavior{serve: func(_ actor.State, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stuck" {
			stuckHandler(offender)
		} else {
			innocentHandler(innocent)
		}
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.begin("/stuck", "")
		for i := range 20 {
			b.StartCall(b.Target("Thing", fmt.Sprint(i)), http.MethodGet, "/innocent", "")
		}
		advance(4 * time.Second)
		innocent.open()
		synctest.Wait()
		if log := b.Log.String(); log != "" {
			t.Fatalf("the log after 4 s:\n%s", log)
		}
		innocent.shut()
		for i := range 20 {
			b.StartCall(b.Target("Thing", fmt.Sprint(i)), http.MethodGet, "/innocent", "")
		}
		advance(2 * time.Second)
		log := b.Log.String()
		if !strings.Contains(log, "stuckHandler") || strings.Contains(log, "innocentHandler") || strings.Count(log, "\n") != 1 ||
			!strings.Contains(log, " object_name=a ") || !strings.Contains(log, " kind=request ran=5s ended=false") {
			t.Errorf("the log after 6 s, want one report of stuckHandler:\n%s", log)
		}
		innocent.open()
		advance(30 * time.Second)
		if log = b.Log.String()[len(log):]; !strings.Contains(log, "stuckHandler") || !strings.Contains(log, "ran=30s ended=true") {
			t.Errorf("the log after the time limit, want a report of stuckHandler:\n%s", log)
		}
		offender.open()
	})
}

func stuckHandler(d *latch)    { d.wait() }
func innocentHandler(d *latch) { d.wait() }

// Eight stuck handlers trigger OnUnhealthy once.
func TestStuckHandlersMakeNodeUnhealthy(t *testing.T) {
	dr := newLatch()
	reports := 0
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": slow(dr)}, OnUnhealthy: func(string) { reports++ }}
	inBubbleWith(t, cfg, func(b *testNode) {
		start := func(first, last int) {
			for i := first; i <= last; i++ {
				b.StartCall(b.Target("Thing", fmt.Sprint(i)), http.MethodGet, "/slow", "")
			}
			advance(31 * time.Second)
		}
		start(1, 7)
		dr.open()
		synctest.Wait()
		dr.shut()
		start(8, 14) // the earlier ones have returned
		if reports != 0 {
			t.Fatalf("with 7 stuck handlers OnUnhealthy was called %d times", reports)
		}
		start(15, 18)
		if reports != 1 {
			t.Errorf("with 11 stuck handlers OnUnhealthy was called %d times, want 1", reports)
		}
		dr.open()
	})
}
