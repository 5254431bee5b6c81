// Command auction serves auctions: one object for each thing that is sold.
package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

// Auction is an object. Its fields live as long as it is in memory.
type Auction struct {
	storage actor.Storage
	best    Bid
}

// Bid is what somebody offers.
type Bid struct {
	Bidder string `json:"bidder"`
	Amount int    `json:"amount"`
}

// NewAuction runs each time the object comes into memory, before anything else. It
// reads what the object needs at every call.
func NewAuction(ctx context.Context, state actor.State) (*Auction, error) {
	best, _, err := actor.Get[Bid](ctx, state.Storage(), "best")
	return &Auction{storage: state.Storage(), best: best}, err
}

// Bid takes a bid that is higher than the best one. Nothing else runs in this object
// meanwhile, so it needs no lock. The answer leaves when the bid is durable.
func (a *Auction) Bid(ctx context.Context, bid Bid) (Bid, error) {
	if bid.Amount <= a.best.Amount {
		return Bid{}, &actor.Error{Status: http.StatusConflict, Code: "too_low", Message: fmt.Sprintf("The best bid is %d.", a.best.Amount)}
	}
	if err := actor.Put(ctx, a.storage, "best", bid); err != nil {
		return Bid{}, err
	}
	a.best = bid
	return bid, nil
}

func classes() map[string]actor.Class {
	return map[string]actor.Class{
		"Auction": actor.ClassOf(NewAuction, actor.Method("bid", (*Auction).Bid)),
	}
}

func main() { cmd.Main(cmd.Program{Name: "auction", Classes: classes()}) }
