// Package bank has the examples of docs/guides/durable-calls.md.
package bank

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
)

// Wallet holds up to 1,000 coins.
type Wallet struct{ state actor.State }

// Payment is the argument of Pay.
type Payment struct {
	To    string `json:"to"`
	Coins uint16 `json:"coins"`
}

const (
	credit actor.MethodRef[int, int] = "credit"
	refund actor.FailureRef[int]     = "refund"
)

// Pay debits this wallet and credits another. Both happen, or the coins come back.
func (w *Wallet) Pay(ctx context.Context, p Payment) (balance int, err error) {
	err = w.state.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
		balance, err = w.Add(ctx, -int(p.Coins))
		return errors.Join(err, credit.OnFailure(refund).Send(ctx, w.state.Object("Wallet", p.To), int(p.Coins)))
	})
	return balance, err
}

// Add changes the balance, or refuses before it has written.
func (w *Wallet) Add(ctx context.Context, coins int) (int, error) {
	balance, _, err := actor.Get[int](ctx, w.state.Storage(), "coins")
	if err != nil {
		return 0, err
	}
	if balance += coins; coins < 0 && balance < 0 || coins > 0 && balance > 1000 {
		return 0, &actor.Error{Status: 409, Code: "out_of_range", Message: "A wallet holds 0 to 1,000 coins."}
	}
	return balance, actor.Put(ctx, w.state.Storage(), "coins", balance)
}

// Refund takes back the coins of a credit that has certainly not happened.
func (w *Wallet) Refund(ctx context.Context, f actor.Failure[int]) error {
	if f.Unknown { // the error makes it a dead letter
		return &actor.Error{Status: 409, Code: "unknown", Message: "An operator must check the receiver."}
	}
	balance, _, err := actor.Get[int](ctx, w.state.Storage(), "coins")
	if err != nil {
		return err
	}
	return actor.Put(ctx, w.state.Storage(), "coins", balance+f.Argument)
}

// WalletClass returns the class of wallets.
func WalletClass() actor.Class {
	return actor.ClassOf(func(_ context.Context, s actor.State) (*Wallet, error) { return &Wallet{s}, nil },
		actor.Method("pay", (*Wallet).Pay),
		actor.Method(credit, (*Wallet).Add).Internal(), // clients must not make coins
		actor.FailureMethod(refund, (*Wallet).Refund))
}
