// Command chaos injects faults into a local cluster that runs the game, and checks that coins are conserved.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

func main() {
	chaos.Main(chaos.Program{
		Program:   cmd.Program{Name: "newmodule-chaos", Classes: game.Classes(), Auth: "guests", Rules: game.Rules},
		Workloads: []workload.Workload{coins{}},
	})
}

const players = 40

// coins lets random players join matches. Whatever becomes of each request, the coins must add up in the end.
type coins struct{}

func (coins) Name() string { return "coins" }

func (coins) Guarantee() string { return "Every stake is paid out exactly once." }

func (coins) Run(ctx context.Context, c *workload.Client) {
	for c.Pace(ctx) {
		subject, err := c.SignInAsGuest(ctx, c.Random().IntN(players))
		if err != nil {
			return
		}
		// One play in 20 requests spreads the matches over time.
		player := workload.Named("ArenaPlayer", subject)
		for i := 0; i < 20 && c.Pace(ctx); i++ {
			c.Do(ctx, player, "POST", "/profile", "")
		}
		c.Do(ctx, player, "POST", "/play", "")
	}
}

// Read waits for each player's last match to end.
func (coins) Read(ctx context.Context, c *workload.Client) error {
	deadline := time.Now().Add(90 * time.Second)
	for number := range players {
		subject, err := c.SignInAsGuest(ctx, number)
		if err != nil {
			return err
		}
		for {
			o := c.DoWithRetry(ctx, workload.Named("ArenaPlayer", subject), "POST", "/profile", "")
			var me game.Profile
			if !o.OK() || json.Unmarshal([]byte(o.Response), &me) != nil {
				return fmt.Errorf("read %s: %s", o.Object, o.Cause)
			}
			if !me.Playing || time.Now().After(deadline) || !c.Pace(ctx) {
				break
			}
		}
	}
	return nil
}

func (coins) Check(history []workload.Op) (found []workload.Anomaly) {
	last := make(map[string]workload.Op)
	for _, o := range history {
		if o.Final && o.OK() {
			last[o.Object] = o
		}
	}
	total, reads := 0, []int(nil)
	for _, o := range last {
		var me game.Profile
		if json.Unmarshal([]byte(o.Response), &me) != nil || me.Playing {
			found = append(found, workload.Anomaly{Object: o.Object, Text: "the match was never settled", Ops: []int{o.Number}})
		}
		total, reads = total+me.Coins, append(reads, o.Number)
	}
	if want := players * game.StartingCoins; len(last) == players && total != want {
		found = append(found, workload.Anomaly{Text: fmt.Sprintf("the players have %d coins, want %d", total, want), Ops: reads})
	}
	return found
}
