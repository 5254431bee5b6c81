package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/history"
)

const (
	classEvents = "EventStore"
	logs        = 8
	logPageSize = 1000 // events per read
)

type eventWorkload struct{ objects int }

func (eventWorkload) Name() string { return "events" }

// Guarantee implements workload.GuaranteeDescriber.
func (eventWorkload) Guarantee() string {
	return "Every acknowledged event is stored exactly once, in order, under its version."
}

func (w eventWorkload) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Pace(ctx); n++ {
		object, err := c.Object(ctx, classEvents, c.Random().IntN(w.objects))
		if err != nil {
			return
		}
		c.Do(ctx, object, post, "/events", fmt.Sprintf(`{"eventType":"chaos","data":"%d-%d"}`, c.Number(), n))
	}
}

func (w eventWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readLogs(ctx, c, w.objects)
}

// eventLogPage is the response to GET /events.
type eventLogPage struct {
	Events []struct {
		Data    json.RawMessage
		Version int64
	}
	CurrentVersion int64
}

func readLogs(ctx context.Context, c *workload.Client, count int) error {
	for i := range count {
		object, err := c.Object(ctx, classEvents, i)
		if err != nil {
			return err
		}
		for from, more := 1, true; more; from += logPageSize {
			o := c.DoWithRetry(ctx, object, get, fmt.Sprintf("/events?from=%d&to=%d", from, from+logPageSize-1), "")
			if !o.OK() {
				return opError(o)
			}
			more = decode[eventLogPage](o).CurrentVersion >= int64(from+logPageSize)
		}
	}
	return nil
}

// token returns the unique string that identifies an event.
func token(data json.RawMessage) string { return strings.Trim(string(data), `"`) }

// finalLog assembles the event log from the reads at the end of the run. ok is false if pages are missing.
func finalLog(recorded []workload.Op) (log []history.LogEntry, ok bool) {
	var asked int64 // number of events requested so far; exceeds len(log) if the log has gaps
	for _, o := range recorded {
		if !o.Final || !o.OK() {
			continue
		}
		page := decode[eventLogPage](o)
		for _, e := range page.Events {
			log = append(log, history.LogEntry{Token: token(e.Data), Number: e.Version})
		}
		asked += logPageSize
		ok = asked >= page.CurrentVersion
	}
	return log, ok
}

func (eventWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		var ops []history.Op
		for _, o := range opsOf[object] {
			if !o.Final {
				data := struct{ Data json.RawMessage }{}
				_ = json.Unmarshal([]byte(o.Body), &data) // encoded by Run
				ops = append(ops, historyOp(o, token(data.Data), false, decode[struct{ Version int64 }](o).Version))
			}
		}
		log, ok := finalLog(opsOf[object])
		if !ok {
			found = append(found, unreadable(object))
			continue
		}
		found = append(found, anomalies(object, history.CheckLog(history.ByObject(ops)[object], log), opsOf[object])...)
	}
	return found
}
