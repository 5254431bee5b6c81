package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/wallets"
)

// walletWorkload makes wallets pay each other with durable calls and named alarms.
type walletWorkload struct{}

const walletPrefix = wallets.ClassName + "/"

func (walletWorkload) Name() string { return "wallets" }

// Guarantee implements workload.GuaranteeDescriber.
func (walletWorkload) Guarantee() string {
	return "A durable call or named alarm commits with its sender's writes and takes effect exactly once, in order."
}

func (walletWorkload) Run(ctx context.Context, c *workload.Client) {
	for c.Pace(ctx) {
		from, to, payment := wallets.RandomPayment(c.Random())
		sender, err := c.Object(ctx, wallets.ClassName, from)
		if err == nil {
			payment.To, err = c.Object(ctx, wallets.ClassName, to)
		}
		if err != nil {
			return
		}
		payment.To = strings.TrimPrefix(payment.To, walletPrefix)
		body, _ := json.Marshal(payment) //nolint:errchkjson // strings and numbers always marshal
		c.Do(ctx, sender, post, "/"+string(wallets.Pay), string(body))
	}
}

func (walletWorkload) Read(ctx context.Context, c *workload.Client) error {
	ids := c.Objects()
	for i := range ids {
		ids[i] = strings.TrimPrefix(ids[i], walletPrefix)
	}
	_, err := wallets.Collect(ctx, ids, func(id string) (wallets.Ledger, error) {
		o := c.DoWithRetry(ctx, walletPrefix+id, post, "/"+string(wallets.Read), "{}")
		return decode[wallets.Ledger](o), opError(o)
	})
	return err
}

func (walletWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	ledgers, reads := make(wallets.Ledgers), make(map[string][]int)
	for _, object := range objects {
		ops := opsOf[object]
		last, id := ops[len(ops)-1], strings.TrimPrefix(object, walletPrefix)
		if !last.Final || !last.OK() {
			return []workload.Anomaly{unreadable(object)}
		}
		ledgers[id], reads[id] = decode[wallets.Ledger](last), []int{last.Number}
		outcomes := make(map[workload.Outcome]int)
		for _, o := range ops {
			if !o.Final {
				outcomes[o.Outcome]++
			}
		}
		if n, done := ledgers[id].Payments, outcomes[workload.Done]; n < done || n > done+outcomes[workload.Unknown] {
			found = append(found, workload.Anomaly{Object: object, Ops: reads[id], Text: fmt.Sprintf(
				"%d payments took effect, but %d were acknowledged and %d are unknown", n, done, outcomes[workload.Unknown])})
		}
	}
	violations := ledgers.Check()
	for _, id := range slices.Sorted(maps.Keys(violations)) {
		found = append(found, workload.Anomaly{Object: walletPrefix + id, Ops: reads[id], Text: violations[id]})
	}
	return found
}
