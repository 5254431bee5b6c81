package auctionhouse

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// This test sleeps for two hours, and takes no time.
func TestAuctionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		classes := Classes("")
		auction := actortest.NewObject(t, classes["Auction"], classes) // and the wallets that it calls
		call := func(method, argument string) {
			if status, answer, err := auction.Call("POST", "/"+method, argument); status != 200 || err != nil {
				t.Errorf("%s = %d %s, %v", method, status, answer, err)
			}
		}
		call("open", time.Now().Add(time.Hour).Format(`"`+time.RFC3339+`"`))
		call("bid", `{"bidder":"ada","amount":5}`)
		auction.Crash()
		time.Sleep(2 * time.Hour)
		if stored := auction.Stored(); stored["closed"] != "true" || stored["unpaid"] != "true" {
			t.Errorf("the auction has %v, want it closed, and unpaid, since ada has no money", stored)
		}
	})
}
