package bundle

import (
	"strings"
	"testing"
	"time"
)

func TestNextCron(t *testing.T) {
	friday := time.Date(2027, time.January, 1, 12, 0, 30, 0, time.FixedZone("", 3600)) // 11:00:30 UTC
	for expression, want := range map[string]string{
		// The examples of Cloudflare's documentation.
		"* * * * *":        "01-01 11:01 01-01 11:02",
		"*/30 * * * *":     "01-01 11:30 01-01 12:00",
		"0 17 * * sun":     "01-03 17:00 01-10 17:00",
		"0 17 * * 1":       "01-03 17:00 01-10 17:00",
		"10 7 * * mon-fri": "01-04 07:10 01-05 07:10",
		"10 7 * * 2-6":     "01-04 07:10 01-05 07:10",
		"0 15 1 * *":       "01-01 15:00 02-01 15:00",
		"0 18 * * 6L":      "01-29 18:00 02-26 18:00",
		"0 18 * * friL":    "01-29 18:00 02-26 18:00",
		"59 23 LW * *":     "01-29 23:59 02-26 23:59",

		"0 0 * * 7":     "01-02 00:00 01-09 00:00",
		"0 0 * * L":     "01-02 00:00 01-09 00:00",
		"0 0 * * 2#2":   "01-11 00:00 02-08 00:00",
		"0 0 * * 2/2":   "01-04 00:00 01-06 00:00",
		"0 0 * * */3":   "01-02 00:00 01-03 00:00",
		"0 0 * * 6-3/2": "01-03 00:00 01-05 00:00",
		"0 0 * * 7-1":   "01-02 00:00 01-03 00:00",
		"0 0 5 * MON":   "01-04 00:00 01-05 00:00",
		"0 0 16W * *":   "01-15 00:00 02-16 00:00",
		"0 0 L feb *":   "02-28 00:00 02-29 00:00",
	} {
		first, err := NextCron(expression, friday)
		second, _ := NextCron(expression, first)
		if got := first.Format("01-02 15:04 ") + second.Format("01-02 15:04"); err != nil || got != want {
			t.Errorf("the next times of %q are %s, %v, want %s", expression, got, err, want)
		}
	}
	for _, expression := range []string{
		"", "@daily", "* * * * * *", "60 * * * *", "0 0 * * 0", "0 0 * * 8", "0 0 * * XYZ/2", "0 0 30 2 *", "TZ=UTC * * * *",
	} {
		if _, err := NextCron(expression, friday); err == nil || !strings.Contains(err.Error(), "cron expression") {
			t.Errorf("NextCron(%q) returned the error %v", expression, err)
		}
	}
}

func FuzzNextCron(f *testing.F) {
	f.Add("*/5 1-3 L,15W JAN-MAR 2#1,6L,*/2")
	f.Fuzz(func(t *testing.T, expression string) {
		now := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
		if next, err := NextCron(expression, now); err == nil && (!next.After(now) || next.Second() != 0) {
			t.Errorf("NextCron(%q, %v) = %v", expression, now, next)
		}
	})
}
