// Command auction serves auctions, one object per item.
package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

// Auction is a durable object. Its fields cache what is in storage.
type Auction struct {
	storage actor.Storage
	best    Bid
}

// Bid is an offer for the item.
type Bid struct {
	Bidder string `json:"bidder"`
	Amount int    `json:"amount"`
}

// NewAuction runs each time the object is loaded into memory, before any other event.
func NewAuction(ctx context.Context, state actor.State) (*Auction, error) {
	best, _, err := actor.Get[Bid](ctx, state.Storage(), "best")
	return &Auction{storage: state.Storage(), best: best}, err
}

// Bid accepts a bid that beats the best one. It needs no lock, because an object handles one event
// at a time. The response is sent once the bid is durable.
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
