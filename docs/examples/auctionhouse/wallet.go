package auctionhouse

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
)

// Wallet holds one user's balance.
type Wallet struct{ storage actor.Storage }

// Bill is a charge with a unique ID.
type Bill struct {
	ID     string `json:"id"`
	Amount int    `json:"amount"`
}

// NewWallet activates a wallet.
func NewWallet(_ context.Context, state actor.State) (*Wallet, error) {
	return &Wallet{state.Storage()}, nil
}

// Deposit adds to the balance and returns the new balance.
func (w *Wallet) Deposit(ctx context.Context, amount int) (int, error) {
	balance, _, err := actor.Get[int](ctx, w.storage, "balance")
	if err != nil {
		return 0, err
	}
	return balance + amount, actor.Put(ctx, w.storage, "balance", balance+amount)
}

const pay actor.MethodRef[[]Bill, int] = "pay"

// Pay pays all bills or none.
func (w *Wallet) Pay(ctx context.Context, bills []Bill) (balance int, err error) {
	err = w.storage.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		if balance, _, err = actor.Get[int](ctx, tx, "balance"); err != nil {
			return err
		}
		for _, bill := range bills {
			if balance -= bill.Amount; balance < 0 {
				// The error rolls back the earlier bills.
				return &actor.Error{Status: http.StatusPaymentRequired, Code: "insufficient_funds", Message: "The balance is too low."}
			}
			if err := actor.Put(ctx, tx, "paid/"+bill.ID, bill.Amount); err != nil {
				return err
			}
		}
		return actor.Put(ctx, tx, "balance", balance)
	})
	return balance, err
}
