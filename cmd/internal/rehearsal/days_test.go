package rehearsal

import (
	"log/slog"
	"net/http"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

// Every hour, four players play a match. Every day, one node restarts. One session lasts throughout.
func TestDays(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates hours")
	}
	clustersim.Bubble(t, func(t *testing.T) {
		cluster := clustersim.New(t, 1, func(node string, config *holdfast.Config) {
			config.Classes, config.Auth = game.Classes(), &holdfast.AuthConfig{Guests: true, Rules: game.Rules}
			config.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", node)
		})
		defer cluster.Close()
		names := []string{"a", "b", "c"}
		cluster.Shards, cluster.Heartbeat = 2, time.Minute
		if err := cluster.Form(names...); err != nil {
			t.Fatal(err)
		}
		c := &crowd{t: t, lines: make(map[string]int), transport: func() *http.Transport { return &http.Transport{DialContext: cluster.Dial} }}
		for _, name := range names {
			c.endpoints = append(c.endpoints, cluster.Node(name).URL())
		}
		defer c.observe()()

		type usage struct{ players, keys, goroutines, heap int }
		var daily []usage
		for hour := range max(3, *days*24) {
			next := time.After(time.Hour)
			var visits sync.WaitGroup
			for range 4 {
				visits.Go(func() { c.visit(1) })
			}
			if hour%24 == 1 {
				time.Sleep(20 * time.Second)
				node := cluster.Node(names[hour/24%len(names)])
				node.Stop()
				node.Start()
			}
			visits.Wait()
			if <-next; hour%24 == 23 {
				keys, err := cluster.Node("a").Internals().Store.KeyCount()
				if err != nil {
					t.Fatal(err)
				}
				var memory runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&memory)
				daily = append(daily, usage{len(c.accounts), keys, runtime.NumGoroutine(), int(memory.HeapAlloc)})
				t.Logf("day %d: %+v", len(daily), daily[len(daily)-1])
			}
		}
		c.check()
		if len(daily) < 3 {
			return
		}
		// Idempotency records last for a day, so the second day is the first steady one.
		first, last := daily[1], daily[len(daily)-1]
		if perPlayer := float64(last.keys-first.keys) / float64(last.players-first.players); perPlayer > keysPerPlayer {
			t.Errorf("the store has gained %.1f keys for each new player, want at most %d", perPlayer, keysPerPlayer)
		}
		if last.goroutines > first.goroutines*11/10 {
			t.Errorf("the goroutines have grown from %d to %d", first.goroutines, last.goroutines)
		}
	})
}

// keysPerPlayer bounds the records of a player who is offline.
const keysPerPlayer = 8
