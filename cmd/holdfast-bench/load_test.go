package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type clientFunc func(n int) error

func (f clientFunc) do(_ context.Context, n int) error { return f(n) }
func (clientFunc) close()                              {}

func TestLoad(t *testing.T) {
	const ms = time.Millisecond
	broken := errors.New("broken")
	slowFirst := func(n int) error {
		time.Sleep([]time.Duration{25 * ms, ms}[min(n, 1)])
		return nil
	}
	for name, tc := range map[string]struct {
		interval time.Duration
		do       clientFunc
		want     sample
		wantErr  error
	}{
		"a slow operation delays those that are due": {10 * ms, slowFirst, sample{latencies: []time.Duration{25 * ms, 16 * ms, 7 * ms}}, nil},
		"without an interval nothing is due":         {0, slowFirst, sample{latencies: []time.Duration{25 * ms, ms, ms}}, nil},
		"failures are counted":                       {10 * ms, func(int) error { return fmt.Errorf("%w: 503", errFailed) }, sample{failed: 3}, nil},
		"other errors end the load":                  {10 * ms, func(int) error { return broken }, sample{}, broken},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := load{clients: 1, interval: tc.interval, connect: func(context.Context, int) (client, error) { return tc.do, nil }}
			g, err := l.start(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(27*ms + ms/2)
			got := g.take()
			if err := g.stop(); !errors.Is(err, tc.wantErr) || got.failed != tc.want.failed || !slices.Equal(got.latencies, tc.want.latencies) {
				t.Errorf("%s: got %v, %v, want %v, %v", name, got, err, tc.want, tc.wantErr)
			}
		})
	}
}

// The ratio compares within each round, so a disturbance that affects both builds cancels out.
func TestSummarize(t *testing.T) {
	withCPU := func(milliseconds ...int) *trial {
		var t trial
		for _, c := range milliseconds {
			t.rounds = append(t.rounds, round{time.Second, time.Duration(c) * time.Millisecond, []sample{{[]time.Duration{1, 2}, 1}}})
		}
		return &t
	}
	got := fmt.Sprint(summarize(withCPU(4, 60, 8), withCPU(2, 20, 8), 0))
	if want := "[2 3 2ns 2ns 2ns 4ms 2.00 (1.00 to 3.00)]"; got != want {
		t.Errorf("summarize() = %s, want %s", got, want)
	}
}
