package builtin

import (
	"context"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/history"
)

// counters is the default number of objects, enough to cover several shards.
const counters = 8

type counterWorkload struct{ objects int }

func (counterWorkload) Name() string { return "counter" }

// Guarantee implements workload.GuaranteeDescriber.
func (counterWorkload) Guarantee() string {
	return "Every acknowledged increment is applied exactly once, and no read is stale."
}

func (w counterWorkload) Run(ctx context.Context, c *workload.Client) {
	for c.Pace(ctx) {
		object, err := c.Object(ctx, "Counter", c.Random().IntN(w.objects))
		if err != nil {
			return
		}
		if c.Random().IntN(3) == 0 {
			c.Do(ctx, object, get, "/get", "")
		} else {
			c.Do(ctx, object, post, "/increment", "")
		}
	}
}

func (w counterWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readAll(ctx, c, "Counter", w.objects, "/get")
}

// readAll reads path from each of count objects, with retries.
func readAll(ctx context.Context, c *workload.Client, class string, count int, path string) error {
	for i := range count {
		object, err := c.Object(ctx, class, i)
		if err != nil {
			return err
		}
		if o := c.DoWithRetry(ctx, object, get, path, ""); !o.OK() {
			return opError(o)
		}
	}
	return nil
}

func (counterWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		var ops []history.Op
		left := int64(-1)
		for _, o := range opsOf[object] {
			value := decode[struct{ Value int64 }](o).Value
			ops = append(ops, historyOp(o, "", o.Request == "GET /get", value))
			if o.Final && o.OK() {
				left = value
			}
		}
		if left < 0 {
			found = append(found, unreadable(object))
			continue
		}
		found = append(found, anomalies(object, history.CheckCounter(history.ByObject(ops)[object], left), opsOf[object])...)
	}
	return found
}
