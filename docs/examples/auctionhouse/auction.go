// Package auctionhouse is the main example of docs/guides/classes.md: auctions that broadcast their
// bids, close by alarm and charge the winner.
package auctionhouse

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Auction sells one item.
type Auction struct {
	state     actor.State
	appraiser string // URL of the pricing service
	best      Bid
	closed    bool
}

// Bid is an offer for the item.
type Bid struct {
	Bidder string `json:"bidder"`
	Amount int    `json:"amount"`
}

// Classes returns the Auction and Wallet classes. appraiser is the URL of a pricing service.
func Classes(appraiser string) map[string]actor.Class {
	newAuction := func(ctx context.Context, state actor.State) (*Auction, error) {
		a := &Auction{state: state, appraiser: appraiser}
		return a, a.load(ctx)
	}
	return map[string]actor.Class{
		"Auction": actor.ClassOf(newAuction, actor.Method("open", (*Auction).Open), actor.Method("bid", (*Auction).Bid),
			actor.Method("bids", (*Auction).Bids), actor.Method("appraise", (*Auction).Appraise), actor.FailureMethod(unpaid, (*Auction).Unpaid)),
		"Wallet": actor.ClassOf(NewWallet, actor.Method("deposit", (*Wallet).Deposit), actor.Method(pay, (*Wallet).Pay).Internal()),
	}
}

// load restores the fields from storage. The best bid has the greatest key.
func (a *Auction) load(ctx context.Context) error {
	storage := a.state.Storage()
	last, err := actor.List[Bid](ctx, storage, actor.ListOptions{Prefix: "bid/", Reverse: true, Limit: 1})
	if err != nil {
		return err
	}
	if len(last) > 0 {
		a.best = last[0].Value
	}
	a.closed, _, err = actor.Get[bool](ctx, storage, "closed")
	return err
}

// Bid accepts a bid that beats the best one, and broadcasts it.
func (a *Auction) Bid(ctx context.Context, bid Bid) (Bid, error) {
	if a.closed || bid.Amount <= a.best.Amount {
		return Bid{}, &actor.Error{
			Status: http.StatusConflict, Code: "too_late_or_too_low",
			Message: fmt.Sprintf("The best bid is %d.", a.best.Amount),
		}
	}
	key := fmt.Sprintf("bid/%019d", bid.Amount) // zero-padded, so keys sort numerically
	if err := actor.Put(ctx, a.state.Storage(), key, bid); err != nil {
		return Bid{}, err
	}
	a.best = bid
	return bid, a.broadcast(ctx, bid)
}

// Bids returns the highest bids, the best first.
func (a *Auction) Bids(ctx context.Context, limit int) ([]Bid, error) {
	entries, err := actor.List[Bid](ctx, a.state.Storage(), actor.ListOptions{Prefix: "bid/", Reverse: true, Limit: min(max(limit, 1), 100)})
	bids := make([]Bid, len(entries))
	for i, entry := range entries {
		bids[i] = entry.Value
	}
	return bids, err
}

// Open schedules the end of the auction.
func (a *Auction) Open(ctx context.Context, until time.Time) (time.Time, error) {
	return until, a.state.Storage().SetAlarm(ctx, until)
}

// Alarm closes the auction and charges the winner.
func (a *Auction) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	if a.closed { // Open was called again
		return nil
	}
	if a.best.Bidder != "" {
		bills := []Bill{{ID: a.state.Name(), Amount: a.best.Amount}}
		if err := pay.OnFailure(unpaid).Send(ctx, a.state.Object("Wallet", a.best.Bidder), bills); err != nil {
			return err
		}
	}
	a.closed = true
	return actor.Put(ctx, a.state.Storage(), "closed", true)
}

const unpaid actor.FailureRef[[]Bill] = "unpaid"

// Unpaid records that the winner has not paid.
func (a *Auction) Unpaid(ctx context.Context, _ actor.Failure[[]Bill]) error {
	return actor.Put(ctx, a.state.Storage(), "unpaid", true)
}

// Appraise gets a price from an external service and uses it as the opening bid.
func (a *Auction) Appraise(ctx context.Context, _ struct{}) (int, error) {
	var price int
	err := a.state.Outside(ctx, func(ctx context.Context) error { // other events run meanwhile
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, a.appraiser+a.state.Name(), http.NoBody)
		if err != nil {
			return err
		}
		client := http.Client{Timeout: 10 * time.Second}
		resp, err := client.Do(r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		return json.NewDecoder(resp.Body).Decode(&price)
	})
	if err != nil {
		return 0, err
	}
	if a.best.Amount > 0 { // a bid may have arrived during the request
		return price, nil
	}
	_, err = a.Bid(ctx, Bid{Bidder: "house", Amount: price})
	return price, err
}
