package auctionhouse

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// The two hours pass in virtual time.
func TestAuctionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		classes := Classes("")
		auction := actortest.NewObject(t, classes["Auction"], classes) // classes provides Wallet
		call := func(method, argument string) {
			if status, response, err := auction.Call("POST", "/"+method, argument); status != 200 || err != nil {
				t.Errorf("%s = %d %s, %v", method, status, response, err)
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
