package wallets

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

// Count is the number of wallets among which RandomPayment chooses.
const Count = 1000

// RandomPayment returns a payment without its receiver, and the numbers of two different wallets. Half of the
// payments are between a few wallets, so that calls of one pair queue up.
func RandomPayment(r *rand.Rand) (from, to int, p Payment) {
	among := []int{4, Count}[r.IntN(2)]
	from = r.IntN(among)
	for range 1 + r.IntN(4) {
		p.Amounts = append(p.Amounts, 1+r.IntN(100))
	}
	if r.IntN(4) == 0 {
		p.Delay = 1 + r.IntN(1000)
	}
	return from, (from + 1 + r.IntN(3)) % among, p
}

// Ledgers holds the ledgers of wallets by ID.
type Ledgers map[string]Ledger

// settleTime is longer than the longest delay between two attempts of a durable call.
const settleTime = 75 * time.Second

// Collect reads the given wallets and all that they have paid, until they are settled or a call has had time
// for another attempt. No client may be paying. If read fails, so does Collect.
func Collect(ctx context.Context, ids []string, read func(id string) (Ledger, error)) (Ledgers, error) {
	all := make(Ledgers)
	for deadline := time.Now().Add(settleTime); len(ids) > 0 && time.Now().Before(deadline); {
		for _, id := range ids {
			ledger, err := read(id)
			if err != nil {
				return all, err
			}
			all[id] = ledger
		}
		if ids = slices.Sorted(maps.Keys(all.unsettled())); len(ids) > 0 && !retry.Sleep(ctx, time.Second/2) {
			return all, context.Cause(ctx)
		}
	}
	return all, nil
}

// unsettled returns the wallets that still expect something, and what.
func (all Ledgers) unsettled() map[string]string {
	found := make(map[string]string)
	for id, l := range all {
		if l.Awaited > 0 {
			found[id] = fmt.Sprintf("%d alarms and refunds never ran", l.Awaited)
		}
		for to, sent := range l.Sent {
			if received := all[to].Received[id]; received < sent {
				found[to] = fmt.Sprintf("%s sent %d transfers, and %d arrived", id, sent, received)
			}
		}
	}
	return found
}

// Check returns a violation for each wallet that has one. If there is none, a wrong total has the key "".
func (all Ledgers) Check() map[string]string {
	found, total := all.unsettled(), 0
	for id, l := range all {
		total += l.Balance
		for from, received := range l.Received {
			if sent := all[from].Sent[id]; received > sent {
				found[id] = fmt.Sprintf("%s sent %d transfers, and %d arrived", from, sent, received)
			}
		}
		if l.Awaited < 0 {
			found[id] = "an alarm or a refund ran twice"
		}
		if l.Problem != "" {
			found[id] = l.Problem
		}
	}
	if len(found) == 0 && total != 0 {
		found[""] = fmt.Sprintf("the balances add up to %d, want 0", total)
	}
	return found
}
