// Package auctionhouse is the example that docs/guides/classes.md builds: auctions that people watch,
// that end by themselves, and whose winner pays.
package auctionhouse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Auction sells one thing.
type Auction struct {
	state     actor.State
	appraiser string // URL of a service that knows what things are worth
	best      Bid
	closed    bool
}

// Bid is what somebody offers.
type Bid struct {
	Bidder string `json:"bidder"`
	Amount int    `json:"amount"`
}

// Classes returns the classes of the house. What they need of the world around they get here.
func Classes(appraiser string) map[string]actor.Class {
	start := func(ctx context.Context, state actor.State) (*Auction, error) {
		a := &Auction{state: state, appraiser: appraiser}
		return a, a.load(ctx)
	}
	return map[string]actor.Class{
		"Auction": actor.ClassOf(start, actor.Method("open", (*Auction).Open), actor.Method("bid", (*Auction).Bid),
			actor.Method("bids", (*Auction).Bids), actor.Method("appraise", (*Auction).Appraise)),
		"Wallet": actor.ClassOf(NewWallet, actor.Method("fill", (*Wallet).Fill), actor.Method("pay", (*Wallet).Pay).Internal()),
	}
}

// load reads the best bid: the last one, in the order of the keys.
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

// Bid takes a bid that is higher than the best one, and tells all who watch.
func (a *Auction) Bid(ctx context.Context, bid Bid) (Bid, error) {
	if a.closed || bid.Amount <= a.best.Amount {
		return Bid{}, &actor.Error{
			Status: http.StatusConflict, Code: "too_late_or_too_low",
			Message: fmt.Sprintf("The best bid is %d.", a.best.Amount),
		}
	}
	key := fmt.Sprintf("bid/%019d", bid.Amount) // with zeros in front, keys sort as numbers do
	if err := actor.Put(ctx, a.state.Storage(), key, bid); err != nil {
		return Bid{}, err
	}
	a.best = bid
	return bid, a.tell(ctx, bid)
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

// Open lets the auction end at a time.
func (a *Auction) Open(ctx context.Context, until time.Time) (time.Time, error) {
	return until, a.state.Storage().SetAlarm(ctx, until)
}

// Alarm ends the auction, also if no node was up at that time. The winner pays.
func (a *Auction) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	if err := actor.Put(ctx, a.state.Storage(), "closed", true); err != nil {
		return err
	}
	a.closed = true // before the call: bids that come in while it waits are too late
	if a.best.Bidder == "" {
		return nil
	}
	wallets, err := a.state.Namespace("Wallet")
	if err != nil {
		return err
	}
	wallet, err := wallets.Named(a.best.Bidder)
	if err != nil {
		return err
	}
	_, err = actor.Invoke[int](ctx, wallet, "pay", []Bill{{ID: a.state.Name(), Amount: a.best.Amount}})
	if refused, ok := errors.AsType[*actor.Error](err); ok && refused.Code == "not_enough" {
		return actor.Put(ctx, a.state.Storage(), "unpaid", true)
	}
	if err != nil {
		// It has not been paid, or nobody knows. Ask again, as often as it takes: a wallet pays a bill once.
		return a.state.Storage().SetAlarm(ctx, time.Now().Add(time.Minute))
	}
	return actor.Put(ctx, a.state.Storage(), "paid", true)
}

// Appraise asks a service on the web what the thing is worth, and makes that the first bid.
func (a *Auction) Appraise(ctx context.Context, _ struct{}) (int, error) {
	var worth int
	err := a.state.Outside(ctx, func(ctx context.Context) error { // bids go on meanwhile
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
		return json.NewDecoder(resp.Body).Decode(&worth)
	})
	if err != nil {
		return 0, err
	}
	if a.best.Amount > 0 { // look again: there may be a bid that was not there before
		return worth, nil
	}
	_, err = a.Bid(ctx, Bid{Bidder: "house", Amount: worth})
	return worth, err
}
