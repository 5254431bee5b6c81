package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/history"
)

const (
	classEvents = "EventStore"
	logs        = 8
	pageOfLog   = 1000 // events that are read at a time
)

// events appends to logs: every event that was acknowledged is there, once, under its number, in order.
type events struct{ objects int }

func (events) Name() string { return "events" }

// Promise implements workload.Promiser.
func (events) Promise() string {
	return "Every acknowledged event is there, once, under its number, in order."
}

func (w events) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Rest(ctx); n++ {
		object, err := c.Object(ctx, classEvents, c.Random().IntN(w.objects))
		if err != nil {
			return
		}
		c.Call(ctx, object, post, "/events", fmt.Sprintf(`{"eventType":"chaos","data":"%d-%d"}`, c.Number(), n))
	}
}

func (w events) Read(ctx context.Context, c *workload.Client) error {
	return readLogs(ctx, c, w.objects)
}

// logged is a page of a log, as the object answers it.
type logged struct {
	Events []struct {
		Data    json.RawMessage
		Version int64
	}
	CurrentVersion int64
}

// readLogs reads whole logs, page by page.
func readLogs(ctx context.Context, c *workload.Client, count int) error {
	for i := range count {
		object, err := c.Object(ctx, classEvents, i)
		if err != nil {
			return err
		}
		for from, more := 1, true; more; from += pageOfLog {
			o := c.Persist(ctx, object, get, fmt.Sprintf("/events?from=%d&to=%d", from, from+pageOfLog-1), "")
			if !o.OK() {
				return failed(o)
			}
			more = answer[logged](o).CurrentVersion >= int64(from+pageOfLog)
		}
	}
	return nil
}

// token is what an event is known by.
func token(data json.RawMessage) string { return strings.Trim(string(data), `"`) }

// left returns the log as it was read in the end; ok is false if it was not read as a whole.
func left(calls []workload.Op) (log []history.Entry, ok bool) {
	var asked int64 // for so many events; a log with holes has fewer
	for _, o := range calls {
		if !o.Final || !o.OK() {
			continue
		}
		page := answer[logged](o)
		for _, e := range page.Events {
			log = append(log, history.Entry{Token: token(e.Data), Number: e.Version})
		}
		asked += pageOfLog
		ok = asked >= page.CurrentVersion
	}
	return log, ok
}

func (events) Check(calls []workload.Op) (found []workload.Anomaly) {
	objects, of := byObject(calls)
	for _, object := range objects {
		var ops []history.Op
		for _, o := range of[object] {
			if !o.Final {
				data := struct{ Data json.RawMessage }{}
				_ = json.Unmarshal([]byte(o.Body), &data) // Run has written it
				ops = append(ops, known(o, token(data.Data), false, answer[struct{ Version int64 }](o).Version))
			}
		}
		log, ok := left(of[object])
		if !ok {
			found = append(found, unreadable(object))
			continue
		}
		found = append(found, anomalies(object, history.CheckLog(history.ByObject(ops)[object], log), of[object])...)
	}
	return found
}
