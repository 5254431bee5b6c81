// Command chaos injects faults into a cluster of auctions and checks that no bid is lost.
package main

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/chaos"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/docs/examples/auctionhouse"
)

const auctions = 4

// bids checks that an accepted bid is never lost.
type bids struct{}

func (bids) Name() string { return "bids" }

func (bids) Run(ctx context.Context, c *workload.Client) {
	for n := 1; c.Pace(ctx); n++ {
		auction, err := c.Object(ctx, "Auction", c.Random().IntN(auctions))
		if err != nil {
			return // the run is over, or the nodes have no such class
		}
		c.Do(ctx, auction, "POST", "/bid", fmt.Sprintf(`{"bidder":"%d","amount":%d}`, c.Number(), n))
	}
}

func (bids) Read(ctx context.Context, c *workload.Client) error {
	for i := range auctions {
		auction, err := c.Object(ctx, "Auction", i)
		if err != nil {
			return err
		}
		if o := c.DoWithRetry(ctx, auction, "POST", "/bids", "1"); !o.OK() {
			return fmt.Errorf("%s: %s", auction, o.Cause)
		}
	}
	return nil
}

func (bids) Check(history []workload.Op) (found []workload.Anomaly) {
	best := make(map[string]int)
	for _, o := range history {
		var kept []auctionhouse.Bid
		if o.Final && json.Unmarshal([]byte(o.Response), &kept) == nil && len(kept) > 0 {
			best[o.Object] = kept[0].Amount
		}
	}
	for _, o := range history {
		var taken auctionhouse.Bid
		if !o.Final && o.OK() && json.Unmarshal([]byte(o.Response), &taken) == nil && taken.Amount > best[o.Object] {
			found = append(found, workload.Anomaly{Object: o.Object, Text: fmt.Sprintf("a bid of %d is lost", taken.Amount), Ops: []int{o.Number}})
		}
	}
	return found
}

func main() {
	chaos.Main(chaos.Program{
		Program:   cmd.Program{Name: "auction-chaos", Classes: auctionhouse.Classes("")},
		Workloads: []workload.Workload{bids{}},
	})
}
