package wallets

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// ClassName is the name under which nodes must serve Class.
const ClassName = "ChaosWallet"

// Methods that clients call.
const (
	Pay  actor.MethodRef[Payment, struct{}] = "pay"
	Read actor.MethodRef[struct{}, Ledger]  = "read"
)

const (
	payNow actor.MethodRef[Payment, struct{}]  = "payNow"
	credit actor.MethodRef[transfer, struct{}] = "credit"
	refund actor.FailureRef[transfer]          = "refund"
)

// A Payment makes one transfer for each amount. The receiver refuses multiples of 5, which are refunded.
type Payment struct {
	To      string `json:"to"` // an object ID
	Amounts []int  `json:"amounts"`
	Delay   int    `json:"delay,omitempty"` // milliseconds, by a named alarm
}

type transfer struct {
	From   string `json:"from"`
	Number int    `json:"number"` // counts the pair's transfers; 0 if the receiver must refuse it
	Amount int    `json:"amount"`
}

// Ledger is the state of a wallet. Its maps are keyed by object ID.
type Ledger struct {
	ID       string         `json:"id"`
	Balance  int            `json:"balance"`  // starts at 0, and may be negative
	Payments int            `json:"payments"` // calls of Pay that took effect
	Sent     map[string]int `json:"sent"`     // the number of the last transfer to each receiver
	Received map[string]int `json:"received"` // the number of the last transfer from each sender
	Awaited  int            `json:"awaited"`  // alarms and refunds that have not run yet
	Problem  string         `json:"problem"`  // the first violation that the wallet has noticed
}

type wallet struct {
	Ledger

	state actor.State
}

// Class returns the class of the wallets.
func Class() actor.Class {
	return actor.ClassOf(newWallet,
		actor.Method(Pay, (*wallet).pay), actor.Method(Read, (*wallet).read), actor.Method(payNow, (*wallet).payNow).Internal(),
		actor.Method(credit, (*wallet).credit).Internal(), actor.FailureMethod(refund, (*wallet).refund))
}

func newWallet(ctx context.Context, state actor.State) (*wallet, error) {
	ledger, found, err := actor.Get[Ledger](ctx, state.Storage(), "ledger")
	if !found {
		ledger = Ledger{ID: state.ID().String(), Sent: map[string]int{}, Received: map[string]int{}}
	}
	return &wallet{ledger, state}, err
}

func (w *wallet) save(ctx context.Context) error {
	return actor.Put(ctx, w.state.Storage(), "ledger", w.Ledger)
}

func (w *wallet) notice(format string, args ...any) {
	if w.Problem == "" {
		w.Problem = fmt.Sprintf(format, args...)
	}
}

func (w *wallet) read(context.Context, struct{}) (Ledger, error) { return w.Ledger, nil }

func (w *wallet) pay(ctx context.Context, p Payment) (none struct{}, err error) {
	w.Payments++
	w.Awaited++
	if p.Delay == 0 {
		return w.payNow(ctx, p)
	}
	at := time.Now().Add(time.Duration(p.Delay) * time.Millisecond)
	return none, errors.Join(payNow.Schedule(ctx, w.state.Storage(), rand.Text(), at, p), w.save(ctx))
}

func (w *wallet) payNow(ctx context.Context, p Payment) (none struct{}, err error) {
	w.Awaited--
	for _, amount := range p.Amounts {
		t := transfer{From: w.ID, Amount: amount}
		if w.Balance -= amount; amount%5 == 0 {
			w.Awaited++
		} else {
			w.Sent[p.To]++
			t.Number = w.Sent[p.To]
		}
		if err := credit.OnFailure(refund).Send(ctx, w.state.ObjectByID(ClassName, p.To), t); err != nil {
			w.notice("could not send: %v", err)
		}
	}
	return none, w.save(ctx)
}

func (w *wallet) credit(ctx context.Context, t transfer) (none struct{}, err error) {
	if t.Number == 0 {
		return none, &actor.Error{Status: http.StatusConflict, Code: "declined", Message: "The wallet declines multiples of 5."}
	}
	if last := w.Received[t.From]; t.Number != last+1 {
		w.notice("transfer %d from %s arrived after transfer %d", t.Number, t.From, last)
	}
	w.Received[t.From] = t.Number
	w.Balance += t.Amount
	return none, w.save(ctx)
}

func (w *wallet) refund(ctx context.Context, f actor.Failure[transfer]) error {
	if f.Code != "declined" || f.Unknown {
		w.notice("transfer %d to %s failed: %s (unknown: %t): %s", f.Argument.Number, f.Receiver, f.Code, f.Unknown, f.Message)
	}
	w.Balance += f.Argument.Amount
	w.Awaited--
	return w.save(ctx)
}
