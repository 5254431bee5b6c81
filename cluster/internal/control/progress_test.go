package control

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

func TestProgressLogger(t *testing.T) {
	steps := func(kind placement.StepKind, shards ...placement.ShardID) RebalanceProgress {
		m := RebalanceProgress{Settled: len(shards) == 0}
		for _, shard := range shards {
			m.Steps = append(m.Steps, ShardStep{Shard: shard, Step: kind})
		}
		return m
	}
	type round struct {
		at    time.Duration
		moves RebalanceProgress
	}
	for _, tc := range []struct {
		name   string
		rounds []round
		want   []string
	}{
		{"nothing", []round{{0, steps(0)}, {time.Minute, steps(0)}}, nil},
		{"a short wait", []round{{0, steps(placement.StepWait, 1)}, {time.Second, steps(0)}}, nil},
		{"a long wait", []round{
			{0, steps(placement.StepWait, 1)}, {11 * time.Second, steps(placement.StepWait, 1)}, {12 * time.Second, steps(0)},
		}, []string{"rebalance in progress moved=0 left=1", "rebalance complete moved=0 took=12s"}},
		{"moves", []round{
			{0, steps(placement.StepAddNonvoter, 1, 2, 3)},
			{time.Second, steps(placement.StepPromote, 1, 2, 3)},
			{10 * time.Second, steps(placement.StepTransfer, 3)},
			{11 * time.Second, steps(placement.StepTransfer, 3)},
			{12 * time.Second, steps(0)},
			{time.Hour, steps(0)},
			{time.Hour, steps(placement.StepRemove, 7)},
			{time.Hour + time.Second, steps(0)},
		}, []string{
			"rebalance in progress moved=2 left=1", "rebalance complete moved=3 took=12s",
			"rebalance complete moved=1 took=1s",
		}},
	} {
		var out bytes.Buffer
		l := newProgressLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}})))
		begin := time.Unix(0, 0)
		for _, round := range tc.rounds {
			l.logProgress(round.moves, begin.Add(round.at))
		}
		var want strings.Builder
		for _, line := range tc.want {
			text, rest, _ := strings.Cut(line, " moved")
			fmt.Fprintf(&want, "msg=%q moved%s\n", text, rest)
		}
		if out.String() != want.String() {
			t.Errorf("%s: log is\n%swant\n%s", tc.name, out.String(), want.String())
		}
	}
}

func TestOnlyPersistentFailuresWarn(t *testing.T) {
	failed := errors.New("no leader")
	for _, tc := range []struct {
		name     string
		fails    func(second int) bool
		warnings int
	}{
		{"intermittent", func(second int) bool { return second%10 < 9 }, 0},
		{"for 25 s", func(second int) bool { return second < 25 }, 2},
	} {
		var out bytes.Buffer
		l := newProgressLogger(slog.New(slog.NewTextHandler(&out, nil)))
		for second := range 60 {
			var err error
			if tc.fails(second) {
				err = failed
			}
			l.logError(err, time.Unix(int64(second), 0))
		}
		if got := strings.Count(out.String(), "level=WARN"); got != tc.warnings {
			t.Errorf("%s: %d warnings, want %d:\n%s", tc.name, got, tc.warnings, &out)
		}
	}
}
