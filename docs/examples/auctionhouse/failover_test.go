package auctionhouse

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
)

// Acknowledged bids survive the crash of the auction's owner.
func TestAuctionSurvivesFailover(t *testing.T) {
	clustertest.Run(t, 3, Classes(""), func(t *testing.T, c *clustertest.Cluster) {
		bid := func(amount int) {
			_, err := actor.Invoke[Bid](t.Context(), c.Any().Object("Auction", "vase"), "bid", Bid{"ada", amount})
			if err != nil {
				t.Fatal(err)
			}
		}
		bid(5)
		c.Owner("Auction", "vase").Kill()
		bid(6)
		bids, err := actor.Invoke[[]Bid](t.Context(), c.Any().Object("Auction", "vase"), "bids", 10)
		if err != nil || len(bids) != 2 {
			t.Errorf("bids = %v, %v, want both", bids, err)
		}
	})
}
