package builtin

import (
	"context"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/history"
)

// counters is how many objects each workload spreads its clients over, so that many shards have some.
const counters = 8

// counter increments and reads counters: no number twice, none lost, no read that is stale.
type counter struct{ objects int }

func (counter) Name() string { return "counter" }

// Promise implements workload.Promiser.
func (counter) Promise() string {
	return "Every acknowledged increment is there, once, and no read is stale."
}

func (w counter) Run(ctx context.Context, c *workload.Client) {
	for c.Rest(ctx) {
		object, err := c.Object(ctx, "Counter", c.Random().IntN(w.objects))
		if err != nil {
			return
		}
		if c.Random().IntN(3) == 0 {
			c.Call(ctx, object, get, "/get", "")
		} else {
			c.Call(ctx, object, post, "/increment", "")
		}
	}
}

func (w counter) Read(ctx context.Context, c *workload.Client) error {
	return readAll(ctx, c, "Counter", w.objects, "/get")
}

// readAll reads each object of a class once, under keys, so that the calls are repeated until they are answered.
func readAll(ctx context.Context, c *workload.Client, class string, count int, path string) error {
	for i := range count {
		object, err := c.Object(ctx, class, i)
		if err != nil {
			return err
		}
		if o := c.Persist(ctx, object, get, path, ""); !o.OK() {
			return failed(o)
		}
	}
	return nil
}

func (counter) Check(calls []workload.Op) (found []workload.Anomaly) {
	objects, of := byObject(calls)
	for _, object := range objects {
		var ops []history.Op
		left := int64(-1)
		for _, o := range of[object] {
			value := answer[struct{ Value int64 }](o).Value
			ops = append(ops, known(o, "", o.Call == "GET /get", value))
			if o.Final && o.OK() {
				left = value
			}
		}
		if left < 0 {
			found = append(found, unreadable(object))
			continue
		}
		found = append(found, anomalies(object, history.CheckCounter(history.ByObject(ops)[object], left), of[object])...)
	}
	return found
}
