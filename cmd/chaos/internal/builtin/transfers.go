package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

const (
	accounts       = 4
	transferAmount = 100
	// transferTimeout limits the duration of a transfer. The end of the run does not cancel a
	// transfer, because a debit without its credit would change the total.
	transferTimeout = time.Minute
)

// bankTransferWorkload moves money between account objects. The debit and the credit each have an
// idempotency key and are retried until done, so the total must not change.
type bankTransferWorkload struct{}

type debitOrCredit struct {
	Transfer string `json:"transfer"`
	Amount   int    `json:"amount"`
}

func (bankTransferWorkload) Name() string { return "transfers" }

// Guarantee implements workload.GuaranteeDescriber.
func (bankTransferWorkload) Guarantee() string {
	return "A request with an idempotency key takes effect exactly once, however often it is sent."
}

func (bankTransferWorkload) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Pace(ctx); n++ {
		from := c.Random().IntN(accounts)
		to := (from + 1 + c.Random().IntN(accounts-1)) % accounts
		name := fmt.Sprintf("%d-%d", c.Number(), n)
		amount := 1 + c.Random().IntN(transferAmount)
		finishing, cancel := context.WithTimeout(context.WithoutCancel(ctx), transferTimeout)
		err := pay(finishing, c, from, debitOrCredit{name, -amount})
		if err == nil {
			err = pay(finishing, c, to, debitOrCredit{name, amount})
		}
		cancel()
		if err != nil {
			return
		}
	}
}

func pay(ctx context.Context, c *workload.Client, account int, h debitOrCredit) error {
	object, err := c.Object(ctx, classEvents, account)
	if err != nil {
		return err
	}
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	key := fmt.Sprintf("chaos-transfer-%s-%d", h.Transfer, account)
	return opError(c.DoOnce(ctx, key, object, post, "/events", fmt.Sprintf(`{"eventType":"transfer","data":%s}`, data)))
}

func (bankTransferWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readLogs(ctx, c, accounts)
}

func (bankTransferWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	sum := 0
	unfinished := false
	for _, object := range objects {
		log, ok := finalLog(opsOf[object])
		if !ok {
			found = append(found, unreadable(object))
			unfinished = true
			continue
		}
		times := make(map[string]int)
		for _, e := range log {
			var h debitOrCredit
			_ = json.Unmarshal([]byte(e.Token), &h) // encoded by pay
			sum += h.Amount
			times[h.Transfer]++
		}
		halves := make(map[string][]int) // operation numbers by transfer
		done := make(map[string]bool)
		for _, o := range opsOf[object] {
			if o.Final {
				continue
			}
			var body struct{ Data debitOrCredit }
			_ = json.Unmarshal([]byte(o.Body), &body) // encoded by pay
			halves[body.Data.Transfer] = append(halves[body.Data.Transfer], o.Number)
			done[body.Data.Transfer] = done[body.Data.Transfer] || o.OK()
		}
		wrong := func(ops []int, format string, args ...any) {
			found = append(found, workload.Anomaly{Object: object, Ops: ops, Text: fmt.Sprintf(format, args...)})
		}
		for transfer, ops := range halves {
			switch n := times[transfer]; {
			case n > 1:
				wrong(ops, "transfer %s took effect %d times", transfer, n)
			case n == 0 && done[transfer]:
				wrong(ops, "transfer %s was acknowledged and is lost", transfer)
			}
			unfinished = unfinished || !done[transfer]
		}
	}
	if sum != 0 && !unfinished && len(found) == 0 {
		found = append(found, workload.Anomaly{Text: fmt.Sprintf("all transfers are done, and the accounts' sum is %d, not 0", sum)})
	}
	return found
}
