package rehearsal

import (
	"log/slog"
	"math"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

// Every hour, four players play a match. One session lasts throughout, and no node restarts, so that leaks add up.
func TestDays(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates hours")
	}
	runtime.MemProfileRate = profileRate
	clustersim.Bubble(t, func(t *testing.T) {
		cluster := clustersim.New(t, 1, func(node string, config *holdfast.Config) {
			config.Classes, config.Auth = game.Classes(), &holdfast.AuthConfig{Guests: true, Rules: game.Rules}
			config.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})).With("node", node)
		})
		defer cluster.Close()
		names := []string{"a", "b", "c"}
		cluster.Shards, cluster.Heartbeat = 2, 10*time.Minute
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
				visits.Go(func() { c.visit(t.Context(), 1) })
			}
			visits.Wait()
			if <-next; hour%24 == 23 {
				keys, err := cluster.Node("a").Internals().Store.KeyCount()
				if err != nil {
					t.Fatal(err)
				}
				daily = append(daily, usage{len(c.accounts), keys, runtime.NumGoroutine(), heapBytes()})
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
		if last.heap > first.heap*3/2 {
			t.Errorf("the heap has grown from %d to %d bytes", first.heap, last.heap)
		}
	})
}

const profileRate = 16 << 10

// heapBytes estimates the live heap from the memory profile. It leaves out Pebble, which also holds the simulated
// disks, and the call sequencers, whose caches of fixed size take weeks to fill at this load.
func heapBytes() (total int) {
	runtime.GC()
	runtime.GC() // the profile lags by one collection
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, false)
	excluded := regexp.MustCompile(`/pebble/|/callorder\.`)
	for _, r := range records[:n] {
		if !slices.ContainsFunc(r.Stack(), func(pc uintptr) bool { return excluded.MatchString(runtime.FuncForPC(pc).Name()) }) {
			// An allocation of a given size is sampled with this probability; see runtime.MemProfileRate.
			sampled := 1 - math.Exp(-float64(r.InUseBytes())/float64(max(1, r.InUseObjects()))/profileRate)
			total += int(float64(r.InUseBytes()) / max(sampled, 1e-9))
		}
	}
	return total
}

// keysPerPlayer bounds the records of a player who is offline.
const keysPerPlayer = 8
