package main

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/holdfast-bench/internal/players"
)

func TestSearchRooms(t *testing.T) {
	for _, capacity := range []int{0, 30, 100, 777, 5000} {
		steps := 0
		got, err := searchRooms(func(rooms int) (roomStep, error) {
			step := roomStep{cpu: float64(rooms) / float64(capacity+1)}
			if steps++; rooms > capacity || steps == 1 { // one disturbance
				step.failure = "too much jitter"
			}
			return step, nil
		})
		if err != nil || got > capacity || float64(got)*roomsResolution < float64(capacity) {
			t.Errorf("searchRooms() = %d, %v, want a little below %d", got, err, capacity)
		}
	}
}

func TestJudgeRooms(t *testing.T) {
	for want, change := range map[string]func(*players.Sample){
		"":                           func(s *players.Sample) { s.Gaps[0] = time.Second },
		"too much jitter":            func(s *players.Sample) { s.Gaps[0], s.Gaps[1] = 60*time.Millisecond, 40*time.Millisecond },
		"too few ticks":              func(s *players.Sample) { s.Gaps = s.Gaps[:180] },
		"the players are overloaded": func(s *players.Sample) { s.Inputs = 90 },
		"inputs are applied late":    func(s *players.Sample) { s.Backlog = 6 },
	} {
		s := players.Sample{Length: time.Second, Players: 10, Gaps: slices.Repeat([]time.Duration{tickInterval}, 200), Inputs: 100}
		change(&s)
		if _, _, got := judgeRooms(s); got != want {
			t.Errorf("judgeRooms() = %q, want %q", got, want)
		}
	}
}

// Each player numbers its inputs from the time it joined. A player who joined later is not a backlog.
func TestAppliedIsPerPlayer(t *testing.T) {
	tick := []byte(`{"tick":9,"players":{"p0":{"seq":30},"p1":{"seq":2}}}`)
	for player, want := range []int{30, 2, 0} {
		if got, ok := (holdfastProtocol{}).Applied(tick, "http://node"+playerPath("GoRoom", 7, player)); got != want || !ok {
			t.Errorf("Applied() for player %d = %d, %v, want %d", player, got, ok, want)
		}
	}
}

func TestRoomsOnRealNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	binary, err := buildHoldfast(t.Context(), t.TempDir(), gameNode)
	if err != nil {
		t.Fatal(err)
	}
	o := options{holdfast: binary, shards: 8, quiet: 200 * time.Millisecond}
	t.Run("a rolling restart rewinds no tick", func(t *testing.T) {
		// A starved node can lose an election. That is a failover, which may rewind, so the run is repeated.
		for attempt := 1; ; attempt++ {
			r, err := rollingRestart(t.Context(), o, t.TempDir(), 6)
			if err != nil {
				t.Fatal(err)
			}
			if r.rewinds == 0 {
				return
			}
			if r.failovers == 0 || attempt == 3 {
				t.Fatalf("%d ticks were rewound, with %d failovers", r.rewinds, r.failovers)
			}
		}
	})
	t.Run("rooms play beside writers", func(t *testing.T) {
		r, err := playBesideWriters(t.Context(), o, t.TempDir(), 2, 1, 0)
		if err != nil || len(r.writes.latencies) == 0 || len(r.pauses) != 2*playersPerRoom {
			t.Errorf("%d writes, %d players, %v, want some writes and all players", len(r.writes.latencies), len(r.pauses), err)
		}
	})
	for _, row := range []string{"go", "js", "bare"} {
		t.Run("players of a "+row+" room", func(t *testing.T) { testPlayers(t, o, row) })
	}
}

// testPlayers waits until the simulated players see ticks that reflect their inputs.
func testPlayers(t *testing.T, o options, row string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	server, err := startGameServer(t.Context(), o, t.TempDir(), row, []string{"--cpu-list", "0-1023"})
	if err != nil {
		t.Fatal(err)
	}
	defer server.kill()
	pool, err := players.NewPool(server.protocol, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if err := (&roomLoad{server: server, pool: pool}).resize(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	poll, timeout := time.NewTicker(2*tickInterval), time.After(time.Minute)
	defer poll.Stop()
	for inputs := 0; ; {
		select {
		case <-poll.C:
		case <-timeout:
			t.Fatal("no tick reflects the inputs")
		}
		s := pool.Sample(time.Hour)
		if s.Err != nil {
			t.Fatal(s.Err)
		}
		if inputs += s.Inputs; inputs > playersPerRoom*(maxBacklog+1) && len(s.Gaps) > 0 && s.Backlog <= maxBacklog {
			return
		}
	}
}
