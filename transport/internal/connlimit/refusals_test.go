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

func TestRefusalsAreOneLineAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, total := &bytes.Buffer{}, 0
		r := NewRefusals(slog.New(slog.NewTextHandler(log, nil)), slog.LevelWarn, "refused", func() { total++ })
		for range 3 {
			for range 1000 {
				r.Note("10.0.0.1:1", "error", "no")
			}
			r.Note("10.0.0.2:1", "error", "no")
			time.Sleep(refusalPause)
		}
		if got := strings.Count(log.String(), "\n"); got != 6 {
			t.Errorf("%d lines for 2 addresses in 3 minutes, want 6\n%s", got, log)
		}
		if got := strings.Count(log.String(), "more_since_last=999"); got != 2 {
			t.Errorf("%d lines tell how many more there were, want 2\n%s", got, log)
		}
		for i := range 2 * maxRefused {
			r.Note(fmt.Sprintf("10.1.%d.%d:1", i>>8, i&255))
		}
		if len(r.addresses) > maxRefused+1 {
			t.Errorf("%d addresses are kept, want at most %d", len(r.addresses), maxRefused+1)
		}
		if total != 3*1001+2*maxRefused {
			t.Errorf("%d Refusals are counted, want all %d", total, 3*1001+2*maxRefused)
		}
	})
}
