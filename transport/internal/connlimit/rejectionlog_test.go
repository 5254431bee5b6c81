package connlimit

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRejectionLogRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, total := &bytes.Buffer{}, 0
		r := NewRejectionLog(slog.New(slog.NewTextHandler(log, nil)), slog.LevelWarn, "rejected", func() { total++ })
		for range 3 {
			for range 1000 {
				r.Record("10.0.0.1:1", "error", "no")
			}
			r.Record("10.0.0.2:1", "error", "no")
			time.Sleep(logInterval)
		}
		if got := strings.Count(log.String(), "\n"); got != 6 {
			t.Errorf("%d lines for 2 addresses in 3 minutes, want 6\n%s", got, log)
		}
		if got := strings.Count(log.String(), "suppressed=999"); got != 2 {
			t.Errorf("%d lines have a suppressed count, want 2\n%s", got, log)
		}
		for i := range 2 * maxTracked {
			r.Record(fmt.Sprintf("10.1.%d.%d:1", i>>8, i&255))
		}
		if len(r.addresses) > maxTracked+1 {
			t.Errorf("%d addresses are kept, want at most %d", len(r.addresses), maxTracked+1)
		}
		if total != 3*1001+2*maxTracked {
			t.Errorf("%d rejections are counted, want all %d", total, 3*1001+2*maxTracked)
		}
	})
}
