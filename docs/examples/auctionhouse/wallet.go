package auctionhouse

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Wallet has the money of one person.
type Wallet struct{ storage actor.Storage }

// Bill is something to pay. ID tells it from all others.
type Bill struct {
	ID     string `json:"id"`
	Amount int    `json:"amount"`
}

// NewWallet needs nothing in memory: each method reads what it wants.
func NewWallet(_ context.Context, state actor.State) (*Wallet, error) {
	return &Wallet{state.Storage()}, nil
}

// Fill adds money and returns how much there is.
func (w *Wallet) Fill(ctx context.Context, amount int) (int, error) {
	balance, _, err := actor.Get[int](ctx, w.storage, "balance")
	if err != nil {
		return 0, err
	}
	return balance + amount, actor.Put(ctx, w.storage, "balance", balance+amount)
}

// Pay pays all bills or none, each once: a caller that does not know whether a call arrived
// may repeat it.
func (w *Wallet) Pay(ctx context.Context, bills []Bill) (balance int, err error) {
	err = w.storage.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		if balance, _, err = actor.Get[int](ctx, tx, "balance"); err != nil {
			return err
		}
		for _, bill := range bills {
			_, paid, err := actor.Get[int](ctx, tx, "paid/"+bill.ID)
			if err != nil {
				return err
			}
			if paid {
				continue
			}
			if balance -= bill.Amount; balance < 0 {
				// An error takes back what was written for the bills before this one.
				return &actor.Error{Status: http.StatusPaymentRequired, Code: "not_enough", Message: "There is not enough money."}
			}
			if err := actor.Put(ctx, tx, "paid/"+bill.ID, bill.Amount); err != nil {
				return err
			}
		}
		return actor.Put(ctx, tx, "balance", balance)
	})
	return balance, err
}
